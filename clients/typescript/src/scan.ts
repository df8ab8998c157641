import { type Bytes, type CallOptions, toBound } from "./arguments";
import { invalid } from "./errors";
import { type Item, type JsonItem, toItem } from "./item";
import type { Limits } from "./request";
import { parameter, type Routes } from "./routes";

const PAGE_ITEMS_MAX = 1000;

/** Selects keys by `prefix`, or by `start` and `end`. The default is all keys. */
export interface SpanOptions {
  prefix?: Bytes;
  start?: Bytes;
  /** This key is not included. */
  end?: Bytes;
}

/** The query parameters of a span. Those that were not given are empty. */
export type Span = Record<keyof SpanOptions, string>;

export function toSpan(options: SpanOptions): Span {
  const prefix = toBound("prefix", options.prefix);
  const start = toBound("start", options.start);
  const end = toBound("end", options.end);
  if (prefix.length > 0 && start.length + end.length > 0) {
    throw invalid("a prefix cannot be combined with start or end");
  }
  if (options.end !== undefined && end.compare(start) <= 0) {
    throw invalid("end must be greater than start, also in a reverse scan");
  }
  return {
    prefix: parameter("prefix", prefix),
    start: parameter("start", start),
    end: parameter("end", end),
  };
}

export interface ScanOptions extends SpanOptions, CallOptions {
  /** The largest number of items. */
  limit?: number;
  reverse?: boolean;
}

export class Pages {
  readonly #query: string;
  /** The first bound, and later the page token. Three long keys would not fit into a request. */
  #from: string;
  #itemsLeft: number;

  constructor(
    private readonly routes: Routes,
    { prefix, start, end }: Span,
    { limit = Infinity, reverse }: Pick<ScanOptions, "limit" | "reverse">,
    private limits: Limits,
    query = "",
  ) {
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
    return decode(page.items);
  }
}

/** Decodes one item at a time, so that its buffers are short-lived and cheap to collect. */
function* decode(items: JsonItem[]): Iterable<Item> {
  for (const item of items) yield toItem(item);
}
