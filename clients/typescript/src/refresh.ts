// The current state of what a transaction has read, from which its next run starts.
import { randomBytes } from "node:crypto";
import { type Bounds, contains, firstKeyFrom, type Name, nameOf } from "./bounds";
import { MultiraftError } from "./errors";
import { type Selector, toFields, Use } from "./footprint";
import { Item, type JsonItem, toItem } from "./item";
import type { Limits } from "./request";
import type { Routes } from "./routes";

const VERSION_CHECK_INTERVAL_MS = 5000;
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
    await send(routes, "txn/release", body, limits);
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

/** Whether the cluster is known to have version 6, which a successful refresh proves. */
export const canRefresh = ({ group, caller }: Routes) =>
  group === undefined && caller.refreshedEra === caller.era;

/** Returns undefined if it has failed, or if the cluster was recently found to be too old. */
export async function refresh(
  routes: Routes,
  selectors: Selector[],
  limits: Limits,
  consistent = false,
  reserve?: object,
): Promise<Refreshed | undefined> {
  const { caller } = routes;
  if (!canRefresh(routes)) {
    const now = performance.now();
    if (routes.group !== undefined || now < caller.nextVersionCheckAt) return undefined;
    caller.nextVersionCheckAt = now + VERSION_CHECK_INTERVAL_MS;
  }
  const body = { keys: selectors.map(toFields), consistent, reserve };
  const response = await send(routes, "txn/refresh", body, limits, "json") as Response | undefined;
  if (!response) return undefined;
  caller.refreshedEra = limits.era;
  caller.nextVersionCheckAt = -Infinity;
  const refreshed = new Refreshed(!!response.results && response.consistent, response.reserved);
  const nowMs = routes.clusterTimeMs;
  response.results?.forEach(({ items }, i) =>
    refreshed.add(selectors[i]!, items.map((item) => toItem(item, nowMs))));
  return refreshed;
}

/** These requests serve only progress, so a transaction continues if one fails. */
async function send(routes: Routes, route: string, body: object, limits: Limits, expects?: "json") {
  const request = routes.request("POST", route, "", expects);
  request.isOptional = true;
  try {
    return (await routes.callNewRoute(request, body, limits)).json;
  } catch (error) {
    if (error instanceof MultiraftError) return undefined;
    throw error;
  }
}
