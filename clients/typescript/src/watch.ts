import { type Bytes, type CallOptions, checkOptions, toBound, toKey } from "./arguments";
import { Compacted, invalid, toError, Unavailable } from "./errors";
import { EventParser } from "./events";
import type { Item, WatchEvent } from "./item";
import { Mirror } from "./mirror";
import { LINEARIZABLE, parameter, type Routes } from "./routes";
import { Pages } from "./scan";
import type { Attempt } from "./transport";
import { backoffMs, onAbort, sleep } from "./waiting";

/** A node sends an event at least every 10 seconds. */
const SILENCE_MS = 12_000;

/** Selects one `key`, or the keys with a `prefix`. The default is all keys. */
export interface WatchOptions extends CallOptions {
  key?: Bytes;
  prefix?: Bytes;
  /**
   * Begins with a put for each existing key. If the cluster later lacks the history that the watch
   * needs, it reads the keys again and reports the differences. For this it keeps all watched keys
   * in memory, without their values.
   */
  initial?: boolean;
}

interface Batch {
  position: string;
  changes: WatchEvent[];
}

/** The changes of some keys. Leaving a `for await` loop closes the watch. */
export class Watch implements AsyncIterableIterator<WatchEvent> {
  /** Resolves once the watch is open, so that it misses no later write. */
  readonly ready: Promise<void>;
  readonly #routes: Routes;
  readonly #key?: Buffer;
  readonly #prefix: Buffer;
  readonly #callerSignal?: AbortSignal;
  readonly #lifetime = new AbortController();
  readonly #signal = this.#lifetime.signal;
  readonly #events: AsyncGenerator<WatchEvent, void>;

  /** @internal */
  constructor(routes: Routes, options: WatchOptions) {
    checkOptions(options, "key", "prefix", "initial", "signal");
    this.#routes = routes;
    this.#key = options.key === undefined ? undefined : toKey(options.key);
    this.#prefix = toBound("prefix", options.prefix);
    if (this.#key && this.#prefix.length > 0) throw invalid("watch a key or a prefix, not both");
    this.#callerSignal = options.signal;
    const unsubscribe = onAbort([options.signal, routes.caller.closed], () => this.close());
    onAbort([this.#signal], unsubscribe);
    const opening = this.#open();
    this.ready = opening.then(() => {});
    this.ready.catch(unsubscribe); // The iteration reports the error too.
    this.#events = this.#run(opening, options.initial ? new Mirror() : undefined);
  }

  async next(): Promise<IteratorResult<WatchEvent, void>> {
    try {
      if (!this.#signal.aborted) return await this.#events.next();
    } catch (error) {
      const wasOpen = !this.#signal.aborted;
      this.close();
      if (wasOpen) throw error;
    }
    const interruption = this.#routes.caller.interruption(this.#callerSignal);
    if (interruption && this.#callerSignal?.aborted) throw toError(interruption);
    return { done: true, value: undefined };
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
      const batches = this.#read(await this.#connect(undefined, deadline), deadline);
      const first = await batches.next();
      if (!first.done) return this.#follow(first.value, batches);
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

  #connect(position?: string, deadline?: number): Promise<Attempt> {
    const query = this.#key ? parameter("key", this.#key) : parameter("prefix", this.#prefix);
    const request = this.#routes.request("GET", "watch", query, "stream");
    if (position) request.headers["Last-Event-ID"] = position;
    return this.#routes.caller.call(request, { signal: this.#signal, deadline });
  }

  /** Reads one connection to its end. The deadline is for its first data. */
  async *#read(connection: Attempt, deadline = Infinity): AsyncGenerator<Batch, void> {
    const stream = connection.stream!.setEncoding("utf8");
    const parser = new EventParser();
    const unsubscribe = onAbort([this.#signal], () => stream.destroy());
    let hasTimedOut = false;
    const onSilence = () => {
      hasTimedOut = true;
      stream.destroy();
    };
    let timer = setTimeout(onSilence, Math.min(SILENCE_MS, deadline - performance.now()));
    try {
      for await (const text of stream) {
        clearTimeout(timer); // The time that the application takes is not the node's silence.
        const changes = parser.feed(text as string);
        if (parser.position) yield { position: parser.position, changes };
        timer = setTimeout(onSilence, SILENCE_MS);
      }
    } catch (error) {
      if (error instanceof Compacted) throw error;
      const { cluster } = this.#routes.caller;
      if (!this.#signal.aborted) cluster.noteFailure(connection.endpoint, hasTimedOut);
    } finally {
      clearTimeout(timer);
      unsubscribe();
    }
    await sleep(backoffMs(2), this.#signal);
  }

  async *#items(): AsyncGenerator<Item> {
    const [key, signal] = [this.#key, this.#signal];
    if (key) {
      const item = await this.#persist(() => this.#routes.get(key, LINEARIZABLE, { signal }));
      if (item) yield item;
      return;
    }
    const pages = new Pages(this.#routes, { prefix: this.#prefix, signal }, LINEARIZABLE);
    while (pages.hasMore) yield* await this.#persist(() => pages.next());
  }

  /** Retries a step for as long as the cluster is unavailable. */
  async #persist<T>(step: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await step();
      } catch (error) {
        if (!(error instanceof Unavailable && (await sleep(20, this.#signal)))) throw error;
      }
    }
  }
}
