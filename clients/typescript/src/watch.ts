import { type Bytes, type CallOptions, checkOptions, checkPosition, toKey } from "./arguments";
import type { SpanOptions } from "./bounds";
import { Compacted, invalid } from "./errors";
import type { Item, WatchEvent } from "./item";
import { EventIterator } from "./iterator";
import { Mirror } from "./mirror";
import type { Limits } from "./request";
import { LINEARIZABLE, parameter, type Routes } from "./routes";
import { Pages, type Span, toSpan } from "./scan";
import { type Batches, ChangeStream, persist } from "./stream";

/** Selects one `key`, a `prefix`, or the keys from `start` to `end`. The default is all keys. */
export interface WatchOptions extends SpanOptions, CallOptions {
  key?: Bytes;
  /**
   * Begins with a put for each existing key. If the cluster later lacks the history that the watch
   * needs, it reads the keys again and reports the differences. For this it keeps all watched keys
   * in memory, without their values.
   */
  initial?: boolean;
  /**
   * Begins after the position of a `progress` event, or of a snapshot of the same keys. It cannot
   * be combined with `initial`.
   */
  position?: string;
}

export interface StatusWatchOptions extends WatchOptions {
  /** Adds the events of `WatchStatus`. */
  status: boolean;
}

/**
 * `synced` follows each listing of a watch with `initial`. `connected` and `disconnected`
 * alternate. The position of `progress` covers the changes before it, so that another watch can
 * resume there.
 */
export type WatchStatus =
  | { readonly type: "synced" }
  | { readonly type: "connected" }
  | { readonly type: "disconnected" }
  | { readonly type: "progress"; readonly position: string };

interface Opened {
  /** They belong to the cluster of the stream. */
  limits: Limits;
  batches: Batches;
}

/** The changes of some keys. Leaving a `for await` loop closes the watch. */
export class Watch<E extends WatchEvent | WatchStatus = WatchEvent> extends EventIterator<E> {
  /** Resolves once the watch is open, so that it misses no later write. */
  readonly ready: Promise<void>;
  readonly #routes: Routes;
  readonly #key?: Buffer;
  readonly #span: Span;
  readonly #limits: Limits;

  /** @internal */
  constructor(routes: Routes, options: Partial<StatusWatchOptions>, isBackground = false) {
    const { key, span } = checkWatch(options);
    super("watch", routes.caller, options.signal);
    this.#routes = routes;
    this.#key = key;
    this.#span = span;
    this.#limits = { signal: this.ended, isBackground };
    const opening = this.#open(options.position);
    const events = this.#run(opening, !!options.status, options.initial ? new Mirror() : undefined);
    this.ready = this.begin(opening, events as AsyncGenerator<E, void>);
  }

  /** Ends the iteration without an error, and closes the connection. */
  close(): void {
    this.end();
  }

  async *#run(opening: Promise<Opened>, hasStatus: boolean, mirror?: Mirror) {
    const reopen = () => persist(this.#routes.caller, this.#limits, () => this.#open());
    for (; ; opening = reopen()) {
      const status = hasStatus ? new StatusReporter() : undefined;
      try {
        const { limits, batches } = await opening;
        // The watch is open by now, so no change falls between it and the scan.
        if (mirror) yield* mirror.differences(this.#items(limits));
        if (mirror && status) yield { type: "synced" };
        for await (const batch of batches) {
          if (status) yield* status.connection(!!batch);
          if (!batch) continue;
          for (const change of batch.events as WatchEvent[]) {
            if (!mirror || mirror.apply(change)) yield change;
          }
          if (status) yield* status.progress(batch.position);
        }
      } catch (error) {
        if (!mirror || !(error instanceof Compacted)) throw error;
        if (status) yield* status.connection(false);
      }
    }
  }

  async #open(position?: string): Promise<Opened> {
    const { prefix, start, end } = this.#span;
    const query = this.#key ? parameter("key", this.#key) : prefix + start + end;
    const stream = new ChangeStream(this.#routes, query, this.#limits);
    return { batches: await stream.open(position), limits: stream.limits };
  }

  async *#items(limits: Limits): AsyncGenerator<Item> {
    const [routes, key] = [this.#routes, this.#key];
    if (key) {
      const get = () => routes.get(key, LINEARIZABLE, limits);
      const item = await persist(routes.caller, limits, get);
      if (item) yield item;
      return;
    }
    const pages = new Pages(routes, this.#span, {}, limits, LINEARIZABLE);
    while (pages.hasMore) yield* await persist(routes.caller, limits, () => pages.next());
  }
}

/** Yields an event only for what has changed since it was last reported. */
export class StatusReporter {
  #isConnected = false;
  #position?: string;

  *connection(isConnected: boolean): Iterable<WatchStatus> {
    if (isConnected === this.#isConnected) return;
    this.#isConnected = isConnected;
    yield { type: isConnected ? "connected" : "disconnected" };
  }

  *progress(position: string): Iterable<WatchStatus> {
    if (position === this.#position) return;
    this.#position = position;
    yield { type: "progress", position };
  }
}

function checkWatch(options: Partial<StatusWatchOptions>) {
  checkOptions(options, "key", "prefix", "start", "end", "initial", "position", "status", "signal");
  const key = options.key === undefined ? undefined : toKey(options.key);
  const span = toSpan("a watch", options);
  if (key && Object.values(span).some(Boolean)) {
    throw invalid("a key cannot be combined with prefix, start or end");
  }
  if (options.position !== undefined) {
    checkPosition(options.position);
    if (options.initial) throw invalid("position and initial cannot be combined");
  }
  return { key, span };
}
