import {
  type Bytes, type CallOptions, checkInteger, checkOptions, toBound, toKey,
} from "./arguments";
import { type Bounds, contains, isEmpty, nameOf, type SpanOptions, toBounds } from "./bounds";
import { CLOSED } from "./caller";
import { invalid, InvalidRequest, SnapshotExpired, toError, Unavailable } from "./errors";
import type { Held } from "./held";
import type { Item } from "./item";
import type { Limits } from "./request";
import type { Routes } from "./routes";
import { checkScan, countKeys, Pages, type ScanOptions, spanOf, toSpan } from "./scan";
import { performance } from "./timers";
import { sleep } from "./waiting";

const RELEASE_MS = 5000;
const RENEWAL_RETRY_MS = 500;

/** Selects a `prefix`, or the keys from `start` to `end`. The signal limits only the creation. */
export interface SnapshotOptions extends SpanOptions, CallOptions {
  /** If the process dies, the snapshot expires after this many seconds. The default is 60. */
  ttl?: number;
}

/** Without a `ttl`, the snapshot keeps the time at which it expires. */
export type OpenSnapshotOptions = Pick<SnapshotOptions, "ttl" | "signal">;

/** Only the process that has taken a snapshot knows its position and time. */
export type OpenedSnapshot = Omit<Snapshot, "position" | "time">;

type Created = Record<"id" | "position" | "time", string>;

/**
 * The state that some keys had at one instant. It is renewed in the background until it is closed,
 * which does not keep the process alive. Reads fail with `SnapshotExpired` if the cluster has
 * dropped it.
 */
export class Snapshot {
  /** Names the snapshot for `openSnapshot`, HTTP and multiraftctl. */
  readonly id: string;
  /** A watch of the same keys that begins here reports exactly the later changes. */
  declare readonly position: string;
  declare readonly time: Date;
  readonly #routes: Routes;
  readonly #held: Held;
  readonly #bounds: Bounds;
  /** It is encoded for a URL. */
  readonly #id: string;
  readonly #era: number;
  readonly #lifetime = new AbortController();
  #release?: Promise<void>;

  private constructor(routes: Routes, held: Held, bounds: Bounds, id: string) {
    this.id = id;
    this.#routes = routes;
    this.#held = held;
    this.#bounds = bounds;
    this.#id = encodeURIComponent(id);
    this.#era = routes.caller.era;
  }

  /** @internal */
  static async take(routes: Routes, held: Held, options: SnapshotOptions, era?: number) {
    checkOptions(options, "prefix", "start", "end", "ttl", "signal");
    const { ttl = 60, signal } = options;
    check(routes, ttl);
    toSpan("a snapshot", options);
    const bounds = toBounds(options);
    const body: Record<string, string | number> = { ttl };
    for (const name of ["prefix", "start", "end"] as const) {
      const bound = toBound(name, options[name]);
      if (bound.length > 0) body[`${name}_base64`] = bound.toString("base64");
    }
    const request = routes.request("POST", "snapshots", "", "json");
    request.isLongWork = true;
    const { json } = await routes.callJson(request, body, { signal, era });
    const { id, position, time } = json as Created;
    const snapshot = new Snapshot(routes, held, bounds, id);
    Object.assign(snapshot, { position, time: new Date(time) });
    if (held.isClosed) {
      await snapshot.close();
      throw toError(CLOSED);
    }
    held.add(snapshot);
    void snapshot.#renew(ttl);
    return snapshot;
  }

  /**
   * The result has no bounds of its own, so the nodes fill them in and check them.
   * @internal
   */
  static async open(routes: Routes, held: Held, id: string, options: OpenSnapshotOptions) {
    checkOptions(options, "ttl", "signal");
    const { ttl = 60, signal } = options;
    check(routes, ttl);
    const renewal = options.ttl === undefined ? undefined : { ttl };
    if (typeof id !== "string" || !/^[\w-]{1,12000}$/.test(id)) {
      throw invalid("the id of a snapshot must be the unchanged string of its id");
    }
    const request = routes.request(renewal ? "PATCH" : "GET", `snapshots/${id}`, "");
    await routes.callJson(request, renewal, { signal });
    return new Snapshot(routes, held, toBounds({}), id);
  }

  /** Returns the item that had this key, or null if there was none. */
  async get(key: Bytes, options: CallOptions = {}): Promise<Item | null> {
    checkOptions(options, "signal");
    const bytes = toKey(key);
    if (!contains(this.#bounds, nameOf(bytes))) throw outside();
    return await this.#read(() => this.#routes.get(bytes, this.#query, this.#limits(options)));
  }

  /** Returns the number of keys that `scan` would list. */
  async count(options: SpanOptions & CallOptions = {}): Promise<number> {
    checkOptions(options, "prefix", "start", "end", "signal");
    const [bounds, limits] = [this.#narrow(options), this.#limits(options)];
    return await this.#read(() => countKeys(this.#routes, bounds, limits, this.#query));
  }

  /** Lists items in key order, by default all of the snapshot. It holds one page at a time. */
  scan(options: ScanOptions = {}): AsyncGenerator<Item, void, undefined> {
    return this.items(options, (fetchPage) => fetchPage());
  }

  /**
   * `run` may fetch a page again after an error.
   * @internal
   */
  async *items(
    options: ScanOptions,
    run: <T>(fetchPage: () => Promise<T>) => Promise<T>,
  ): AsyncGenerator<Item, void, undefined> {
    checkScan(options);
    const span = spanOf(this.#narrow(options));
    const pages = new Pages(this.#routes, span, options, this.#limits(options), this.#query);
    while (pages.hasMore) yield* await run(() => this.#read(() => pages.next()));
  }

  /** Releases the snapshot. It never fails, because the snapshot otherwise expires. */
  close(): Promise<void> {
    this.#lifetime.abort();
    this.#release ??= this.#send("DELETE", undefined, { deadline: performance.now() + RELEASE_MS })
      .catch(() => {})
      .then(() => void this.#held.delete(this));
    return this.#release;
  }

  /** Closes this object, but leaves the snapshot for `openSnapshot` until its ttl ends. */
  detach(): void {
    this.#lifetime.abort();
    if (!this.#release) this.#held.delete(this);
    this.#release ??= Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** @internal */
  cleanUp(): Promise<void> {
    return this.close();
  }

  get #query(): string {
    return `&snapshot=${this.#id}`;
  }

  #limits({ signal }: CallOptions): Limits {
    return { signal, era: this.#era };
  }

  #narrow(options: SpanOptions): Bounds {
    const [bounds, own] = [toBounds(options), this.#bounds];
    if (!options.prefix?.length) {
      if (!options.start?.length) bounds.start = own.start;
      if (!options.end?.length) bounds.end = own.end;
    }
    if (bounds.start < own.start || bounds.end > own.end || isEmpty(bounds)) throw outside();
    // A node fills in the snapshot's own bounds. Long ones would not fit beside its id.
    const { start, end } = bounds;
    return { start: start === own.start ? "" : start, end: end === own.end ? "" : end };
  }

  async #read<T>(read: () => Promise<T>): Promise<T> {
    try {
      if (!this.#release) return await read();
    } catch (error) {
      if (error instanceof Unavailable && this.#era !== this.#routes.caller.era) {
        const detail = "another cluster has replaced the one of this snapshot; take a new snapshot";
        throw new SnapshotExpired("snapshot_expired", detail);
      }
      // A read that the release has overtaken finds the snapshot gone.
      if (!(this.#release && error instanceof SnapshotExpired)) throw error;
    }
    throw new InvalidRequest("closed", "the snapshot or its client is closed");
  }

  async #renew(ttl: number) {
    const { signal } = this.#lifetime;
    const quarterMs = (ttl * 1000) / 4;
    const limits = { signal, isRenewal: true, isBackground: true };
    for (let pauseMs = quarterMs; await sleep(pauseMs, [signal], true); ) {
      const deadline = performance.now() + quarterMs;
      try {
        await this.#send("PATCH", { ttl }, { ...limits, deadline });
        pauseMs = deadline - performance.now();
      } catch (error) {
        if (!(error instanceof Unavailable) || this.#era !== this.#routes.caller.era) return;
        pauseMs = RENEWAL_RETRY_MS;
      }
    }
  }

  #send(method: string, body: object | undefined, limits: Limits) {
    const request = this.#routes.request(method, `snapshots/${this.#id}`, "");
    return this.#routes.callJson(request, body, { ...limits, era: this.#era });
  }
}

function check(routes: Routes, ttl: number) {
  checkInteger("the ttl of a snapshot (in seconds)", ttl, 3, 86_400);
  routes.checkSharded("a snapshot");
}

const outside = () => invalid("the keys are outside of the snapshot; take one that covers them");
