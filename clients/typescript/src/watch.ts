import { type Bytes, type CallOptions, checkOptions, toKey } from "./arguments";
import type { SpanOptions } from "./bounds";
import { Compacted, invalid, InvalidRequest, toError, Unavailable } from "./errors";
import { EventParser } from "./events";
import type { Item, WatchEvent } from "./item";
import { Mirror } from "./mirror";
import { headerOf, type Limits, type Reply } from "./request";
import { LINEARIZABLE, parameter, type Routes } from "./routes";
import { Pages, type Span, toSpan } from "./scan";
import { afterIo, backoffMs, onAbort, sleep } from "./waiting";

/** A node sends an event at least every 10 seconds. */
const SILENCE_MS = 12_000;
/** A node that offers heartbeats sends one every second. */
const HEARTBEAT_SILENCE_MS = 2500;
/** While a member is down, a node needs over five seconds to find that a position is gone. */
const RESUME_MS_MIN = 15_000;

/** Selects one `key`, a `prefix`, or the keys from `start` to `end`. The default is all keys. */
export interface WatchOptions extends SpanOptions, CallOptions {
  key?: Bytes;
  /**
   * Begins with a put for each existing key. If the cluster later lacks the history that the watch
   * needs, it reads the keys again and reports the differences. For this it keeps all watched keys
   * in memory, without their values.
   */
  initial?: boolean;
}

interface Position {
  id: string;
  /** Nodes of 0.3.0 do not name the history to which an id belongs. */
  history?: string;
}

interface Batch {
  position: Position;
  changes: WatchEvent[];
}

/** The changes of some keys. Leaving a `for await` loop closes the watch. */
export class Watch implements AsyncIterableIterator<WatchEvent> {
  /** Resolves once the watch is open, so that it misses no later write. */
  readonly ready: Promise<void>;
  readonly #routes: Routes;
  readonly #key?: Buffer;
  readonly #span: Span;
  readonly #callerSignal?: AbortSignal;
  readonly #lifetime = new AbortController();
  readonly #signal = this.#lifetime.signal;
  readonly #limits: Limits;
  readonly #events: AsyncGenerator<WatchEvent, void>;
  /** The read that a `poll` has started, and whose result nobody has taken yet. */
  #ahead?: { result: Promise<IteratorResult<WatchEvent, void>>; ended: AbortSignal };
  /** The era of the cluster in which the watch was last opened. */
  #era?: number;

  /** @internal */
  constructor(routes: Routes, options: WatchOptions, isBackground = false) {
    checkOptions(options, "key", "prefix", "start", "end", "initial", "signal");
    this.#routes = routes;
    this.#key = options.key === undefined ? undefined : toKey(options.key);
    this.#span = toSpan(options);
    if (this.#key && Object.values(this.#span).some(Boolean)) {
      throw invalid("a key cannot be combined with prefix, start or end");
    }
    this.#limits = { signal: this.#signal, isBackground };
    this.#callerSignal = options.signal;
    const unsubscribe = onAbort([options.signal, routes.caller.closed], () => this.close());
    onAbort([this.#signal], unsubscribe);
    const opening = this.#open();
    this.ready = opening.then(() => {});
    this.ready.catch(unsubscribe); // The iteration reports the error too.
    this.#events = this.#run(opening, options.initial ? new Mirror() : undefined);
  }

  async next(): Promise<IteratorResult<WatchEvent, void>> {
    const ahead = this.#ahead?.result;
    this.#ahead = undefined;
    try {
      if (!this.#signal.aborted) return await (ahead ?? this.#events.next());
    } catch (error) {
      const wasOpen = !this.#signal.aborted;
      this.close();
      if (wasOpen) throw error;
    }
    const interruption = this.#routes.caller.interruption(this.#callerSignal);
    if (interruption && this.#callerSignal?.aborted) throw toError(interruption);
    return { done: true, value: undefined };
  }

  /**
   * Returns the next event, or null if none arrives within `wait` seconds. The watch then stays
   * open, and loses no event. Fails with `InvalidRequest` if the watch is closed.
   */
  async poll(wait: number): Promise<WatchEvent | null> {
    if (!(typeof wait === "number" && wait >= 0)) throw invalid("wait must be at least 0 seconds");
    const deadline = performance.now() + wait * 1000;
    while (!this.#signal.aborted) {
      const ahead = (this.#ahead ??= this.#readAhead());
      const hasSlept = await sleep(deadline - performance.now(), [ahead.ended, this.#signal]);
      if (!hasSlept && ahead === this.#ahead) break;
      if (performance.now() >= deadline) return null;
    }
    const result = await this.next();
    if (result.done) throw new InvalidRequest("closed", "the watch is closed; start a new one");
    return result.value;
  }

  return(): Promise<IteratorResult<WatchEvent, void>> {
    this.close();
    return Promise.resolve({ done: true, value: undefined });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Ends the iteration without an error, and closes the connection. */
  close(): void {
    this.#lifetime.abort();
  }

  #readAhead() {
    const result = this.#events.next();
    const controller = new AbortController();
    const end = () => controller.abort(null);
    result.then(end, end);
    return { result, ended: controller.signal };
  }

  async *#run(opening: Promise<AsyncIterable<WatchEvent>>, mirror?: Mirror) {
    for (; ; opening = this.#persist(() => this.#open())) {
      try {
        const changes = await opening;
        // The watch is open by now, so no change falls between it and the scan.
        if (mirror) yield* mirror.differences(this.#items());
        for await (const change of changes) {
          if (!mirror || mirror.apply(change)) yield change;
        }
      } catch (error) {
        if (!mirror || !(error instanceof Compacted)) throw error;
      }
    }
  }

  /** Waits for a first position, and returns the changes from there on. */
  async #open(): Promise<AsyncIterable<WatchEvent>> {
    const deadline = performance.now() + this.#routes.caller.timeoutMs;
    for (;;) {
      this.#era = undefined;
      const connection = await this.#connect(undefined, deadline);
      const { era } = this.#routes.caller;
      const batches = this.#read(connection, deadline);
      const first = await batches.next();
      if (first.done) continue;
      this.#era = era;
      return this.#follow(first.value, batches);
    }
  }

  async *#follow({ position, changes }: Batch, batches: AsyncIterable<Batch>) {
    yield* changes;
    for (;;) {
      for await (const batch of batches) {
        position = batch.position;
        yield* batch.changes;
      }
      batches = this.#read(await this.#persist(() => this.#connect(position)));
    }
  }

  #connect(position?: Position, deadline?: number): Promise<Reply> {
    const { prefix, start, end } = this.#span;
    const query = this.#key ? parameter("key", this.#key) : prefix + start + end;
    const request = this.#routes.request("GET", "watch", query, "stream");
    request.headers["Multiraft-Heartbeat"] = "true";
    if (position) request.headers["Last-Event-ID"] = position.id;
    if (position?.history) request.headers["Multiraft-History"] = position.history;
    const timeoutMsMin = position && RESUME_MS_MIN;
    const limits = { ...this.#limits, era: this.#era, deadline, timeoutMsMin };
    return this.#routes.caller.call(request, limits);
  }

  /** Reads one connection to its end. The deadline is for its first data. */
  async *#read(connection: Reply, deadline = Infinity): AsyncGenerator<Batch, void> {
    const { isBackground } = this.#limits;
    const history = headerOf(connection, "multiraft-history");
    const hasHeartbeats = headerOf(connection, "multiraft-heartbeat") === "true";
    const silenceMs = hasHeartbeats ? HEARTBEAT_SILENCE_MS : SILENCE_MS;
    const stream = connection.stream!.setEncoding("utf8");
    const parser = new EventParser();
    const unsubscribe = onAbort([this.#signal], () => stream.destroy());
    // The socket does not keep the process alive, but this timer does while an event is awaited.
    let timer: NodeJS.Timeout | undefined;
    const expectData = (ms: number) => {
      const started = (timer = afterIo(ms, () => {
        if (timer !== started) return;
        if (ms === silenceMs) this.#routes.caller.cluster.noteDeadStream(connection.address);
        stream.destroy();
      }));
      if (isBackground) started.unref();
    };
    expectData(Math.min(silenceMs, deadline - performance.now()));
    try {
      for await (const text of stream) {
        clearTimeout(timer); // The time that the application takes is not the node's silence.
        timer = undefined;
        const changes = parser.feed(text as string);
        if (parser.position) yield { position: { id: parser.position, history }, changes };
        expectData(silenceMs);
      }
    } catch (error) {
      if (error instanceof Compacted) throw error;
    } finally {
      clearTimeout(timer);
      unsubscribe();
    }
    await sleep(backoffMs(2), [this.#signal], isBackground);
  }

  async *#items(): AsyncGenerator<Item> {
    const [key, limits] = [this.#key, { ...this.#limits, era: this.#era }];
    if (key) {
      const item = await this.#persist(() => this.#routes.get(key, LINEARIZABLE, limits));
      if (item) yield item;
      return;
    }
    const pages = new Pages(this.#routes, this.#span, {}, limits, LINEARIZABLE);
    while (pages.hasMore) yield* await this.#persist(() => pages.next());
  }

  /** Retries a step for as long as the cluster is unavailable. */
  async #persist<T>(step: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await step();
      } catch (error) {
        if (!(error instanceof Unavailable)) throw error;
        if (this.#era !== undefined && this.#era !== this.#routes.caller.era) {
          const detail = "another cluster has replaced the watched one; read the keys again";
          throw new Compacted("compacted", detail);
        }
        if (!(await sleep(20, [this.#signal], this.#limits.isBackground))) throw error;
      }
    }
  }
}
