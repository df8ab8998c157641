// The current state of what a transaction has read, from which its next run starts.
import { randomBytes } from "node:crypto";
import { type Bounds, contains, firstKeyFrom, type Name, nameOf } from "./bounds";
import { MultiraftError } from "./errors";
import { type Selector, toFields, Use } from "./footprint";
import { Item, type JsonItem, toItem } from "./item";
import type { Limits } from "./request";
import type { Routes } from "./routes";
import { performance } from "./timers";

const RELEASE_MS = 250;

interface Response {
  results?: { items: JsonItem[] }[];
  consistent: boolean;
  reserved: boolean;
}

export class Reservation {
  readonly id = String((randomBytes(8).readBigUInt64BE() >> 1n) | 1n);

  constructor(readonly selectors: Selector[]) {}

  async release(routes: Routes, era: number) {
    const body = { id: this.id, keys: this.selectors.map(toFields) };
    const limits = { era, deadline: performance.now() + RELEASE_MS, reservation: this.id };
    try {
      await routes.callJson(routes.request("POST", "txn/release", ""), body, limits);
    } catch (error) {
      if (!(error instanceof MultiraftError)) throw error; // Otherwise the reservation expires.
    }
  }
}

/** The result of a refresh. It is empty for a run that follows none. */
export class Refreshed {
  readonly #items = new Map<Name, Item | null>();
  readonly #spans: { known: Selector; items: Map<Name, Item> }[] = [];

  constructor(readonly isConsistent = false, readonly isReserved = false) {}

  add(known: Selector, found: Item[]) {
    const items = new Map(found.map((item) => [nameOf(item.key), item]));
    if (!known.isKey) this.#spans.push({ known, items });
    else if (items.size === 0) this.#items.set(known.start, null);
    if (known.use & Use.value) items.forEach((item, name) => this.#items.set(name, item));
  }

  /** Returns null for a missing key, and undefined for one that has to be fetched. */
  item(name: Name): Item | null | undefined {
    const span = this.#spans.find(({ known }) => contains(known, name));
    return span && !span.items.has(name) ? null : this.#items.get(name);
  }

  /** Returns the first items of a scan, and the part of its span that is left to fetch. */
  scan(bounds: Bounds, reverse = false, keysOnly = false): [Item[], Bounds] {
    const { start, end } = bounds;
    for (const { known, items } of this.#spans) {
      const hasFirst = reverse ? known.start < end && end <= known.end : contains(known, start);
      if (!hasFirst || !(keysOnly || known.use & Use.value)) continue;
      const found = [...items].filter(([name]) => contains(bounds, name)).map(([, item]) =>
        keysOnly ? new Item(item.key, Buffer.alloc(0), item.etag, item.ttl) : item);
      if (reverse) return [found.reverse(), { start, end: known.start }];
      return [found, { start: firstKeyFrom(known.end), end }];
    }
    return [[], bounds];
  }
}

/** Returns undefined if it has failed, unless the cluster needs an upgrade. */
export async function refresh(
  routes: Routes,
  selectors: Selector[],
  limits: Limits,
  consistent: boolean,
  reserve?: object,
): Promise<Refreshed | undefined> {
  const body = { keys: selectors.map(toFields), consistent, reserve };
  const request = routes.request("POST", "txn/refresh", "", "json");
  let response: Response;
  try {
    response = (await routes.callJson(request, body, limits)).json as Response;
  } catch (error) {
    if (error instanceof MultiraftError && error.code !== "upgrade_needed") return undefined;
    throw error;
  }
  const refreshed = new Refreshed(!!response.results && response.consistent, response.reserved);
  const nowMs = routes.clusterTimeMs;
  response.results?.forEach(({ items }, i) =>
    refreshed.add(selectors[i]!, items.map((item) => toItem(item, nowMs))));
  return refreshed;
}
