import { type Bytes, type CallOptions, checkInteger, checkOptions, toBound } from "./arguments";
import { invalid } from "./errors";
import { type Item, type JsonItem, toItem } from "./item";
import { parameter, type Routes } from "./routes";

const PAGE_ITEMS_MAX = 1000;

/** Selects keys by `prefix`, or by `start` and `end`. The default is all keys. */
export interface ScanOptions extends CallOptions {
  prefix?: Bytes;
  start?: Bytes;
  /** This key is not included. */
  end?: Bytes;
  /** The largest number of items. */
  limit?: number;
  reverse?: boolean;
}

export class Pages {
  readonly #query: string;
  /** The first bound, and later the page token. Three long keys would not fit into a request. */
  #from: string;
  #itemsLeft: number;

  constructor(private readonly routes: Routes, private readonly options: ScanOptions, query = "") {
    checkOptions(options, "prefix", "start", "end", "limit", "reverse", "signal");
    checkInteger("limit", options.limit, 0, Number.MAX_SAFE_INTEGER);
    const prefix = toBound("prefix", options.prefix);
    const start = toBound("start", options.start);
    const end = toBound("end", options.end);
    if (prefix.length > 0 && start.length + end.length > 0) {
      throw invalid("a prefix cannot be combined with start or end");
    }
    if (options.end !== undefined && end.compare(start) <= 0) {
      throw invalid("end must be greater than start, also in a reverse scan");
    }
    const [low, high] = [parameter("start", start), parameter("end", end)];
    query += options.reverse ? `&order=desc${low}` : high;
    this.#query = query + parameter("prefix", prefix);
    this.#from = options.reverse ? high : low;
    this.#itemsLeft = options.limit ?? Infinity;
  }

  get hasMore(): boolean {
    return this.#itemsLeft > 0;
  }

  /** A page may be empty. After an error, the next call asks for the same page. */
  async next(): Promise<Iterable<Item>> {
    const query = `${this.#query}${this.#from}&limit=${Math.min(this.#itemsLeft, PAGE_ITEMS_MAX)}`;
    const request = this.routes.request("GET", "kv", query, "json");
    const { json } = await this.routes.caller.call(request, this.options);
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
