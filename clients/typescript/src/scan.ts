import { type CallOptions, checkInteger, checkOptions, toBound } from "./arguments";
import { type Bounds, endKeyOf, keyOf, type SpanOptions, toBounds } from "./bounds";
import { invalid } from "./errors";
import { type Item, type JsonItem, toItem } from "./item";
import type { Limits } from "./request";
import { parameter, type Routes } from "./routes";

const PAGE_ITEMS_MAX = 1000;

/** The query parameters of a span. Those that were not given are empty. */
export type Span = Record<keyof SpanOptions, string>;

export function spanOf(bounds: Bounds): Span {
  const start = parameter("start", keyOf(bounds.start));
  return { prefix: "", start, end: parameter("end", endKeyOf(bounds)) };
}

/** Keeps the prefix, because the watch of an explicit group takes no bounds. */
export function toSpan(subject: string, options: SpanOptions): Span {
  const prefix = parameter("prefix", toBound("prefix", options.prefix));
  const start = parameter("start", toBound("start", options.start));
  const end = parameter("end", toBound("end", options.end));
  if (prefix && start + end) throw invalid(`${subject} cannot combine a prefix with start or end`);
  toBounds(options); // This checks their order.
  return { prefix, start, end };
}

export interface ScanOptions extends SpanOptions, CallOptions {
  /** The largest number of items. */
  limit?: number;
  reverse?: boolean;
  /** The values of the items are empty. */
  keysOnly?: boolean;
}

export function checkScan<T extends ScanOptions>(options: T, ...further: (keyof T & string)[]) {
  const names = ["prefix", "start", "end", "limit", "reverse", "keysOnly", "signal"] as const;
  checkOptions(options, ...names, ...further);
  checkInteger("limit", options.limit, 0, Number.MAX_SAFE_INTEGER);
}

export async function countKeys(routes: Routes, bounds: Bounds, limits: Limits, query = "") {
  const { start, end } = spanOf(bounds);
  const request = routes.request("GET", "kv", `${query}${start}${end}&count_only=true`, "json");
  request.isLongWork = true;
  return ((await routes.caller.call(request, limits)).json as { count: number }).count;
}

export class Pages {
  readonly #query: string;
  /** The first bound, and later the page token. Three long keys would not fit into a request. */
  #from: string;
  #itemsLeft: number;

  constructor(
    private readonly routes: Routes,
    { prefix, start, end }: Span,
    { limit = Infinity, reverse, keysOnly }: Pick<ScanOptions, "limit" | "reverse" | "keysOnly">,
    private limits: Limits,
    query = "",
  ) {
    if (keysOnly) query += "&keys_only=true";
    this.#query = query + (reverse ? `&order=desc${start}` : end) + prefix;
    this.#from = reverse ? end : start;
    this.#itemsLeft = limit;
  }

  get hasMore(): boolean {
    return this.#itemsLeft > 0;
  }

  /** A page may be empty. After an error, the next call asks for the same page. */
  async next(): Promise<Iterable<Item>> {
    const query = `${this.#query}${this.#from}&limit=${Math.min(this.#itemsLeft, PAGE_ITEMS_MAX)}`;
    const request = this.routes.request("GET", "kv", query, "json");
    const { json } = await this.routes.caller.call(request, this.limits);
    this.limits = { ...this.limits, era: this.routes.caller.era };
    const page = json as { items: JsonItem[]; next_page_token?: string };
    this.#from = `&page_token=${page.next_page_token}`;
    this.#itemsLeft = page.next_page_token ? this.#itemsLeft - page.items.length : 0;
    return decode(page.items, this.routes.clusterTimeMs);
  }
}

/** Decodes one item at a time, so that its buffers are short-lived and cheap to collect. */
function* decode(items: JsonItem[], nowMs: number): Iterable<Item> {
  for (const item of items) yield toItem(item, nowMs);
}
