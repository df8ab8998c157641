import { type CallOptions, checkOptions, checkPosition } from "./arguments";
import type { SpanOptions } from "./bounds";
import { Compacted, invalid, SnapshotExpired, Unavailable } from "./errors";
import type { Held } from "./held";
import { decode, type FeedEvent, WatchEvent } from "./item";
import { EventIterator } from "./iterator";
import type { Limits } from "./request";
import type { Routes } from "./routes";
import { toSpan } from "./scan";
import { Snapshot } from "./snapshot";
import { type Batches, ChangeStream, persist, replacedError } from "./stream";
import { onAbort, sleep } from "./waiting";

const ACK_MS = 5000;
const ACK_RETRY_MS = 1000;

/** The signal ends the feed. */
export interface FeedOptions extends CallOptions {
  /** That of the last stored checkpoint. Without one, the feed begins with a put for each key. */
  position?: string | null;
  /** The seconds between two checkpoints while keys change, from 0.1 to 3,600. The default is 5. */
  checkpoint?: number;
}

type Description = Partial<
  Record<"state" | keyof SpanOptions | `${keyof SpanOptions}_base64`, string>
>;

/**
 * The changes that the cluster keeps for one consumer, with checkpoints between them. Leaving a
 * `for await` loop closes the feed. After `Compacted`, discard what it has delivered, and open it
 * again without a position.
 */
export class Feed extends EventIterator<FeedEvent> {
  /** Resolves once the feed is open. The iteration reports the same errors. */
  readonly ready: Promise<void>;
  readonly #routes: Routes;
  readonly #route: string;
  /** They belong to the cluster that has described the feed. */
  readonly #limits: Limits = { signal: this.ended };
  #snapshot?: Snapshot;
  #failure?: Compacted;
  #isClosed = false;
  /** Ends the retries of the latest acknowledgement. */
  #retries?: AbortController;

  /** @internal */
  constructor(routes: Routes, held: Held, name: string, options: FeedOptions) {
    const { position, intervalMs } = checkFeed(name, options);
    routes.checkSharded("a feed");
    super("feed", routes.caller, options.signal);
    this.#routes = routes;
    this.#route = `feeds/${name}`;
    const opening = this.#open(held, intervalMs, position);
    this.ready = this.begin(opening, this.#run(opening));
  }

  override async next(): Promise<IteratorResult<FeedEvent, void>> {
    // Otherwise a consumer that has caught the error would take the feed for finished.
    if (this.#failure && !this.#isClosed) throw this.#failure;
    try {
      return await super.next();
    } catch (error) {
      if (error instanceof Compacted) this.#failure = error;
      throw error;
    }
  }

  /**
   * Lets the cluster forget the changes up to a checkpoint, whose position you must have stored.
   * If the cluster is unavailable, it returns after five seconds and retries in the background.
   */
  async ack(position: string, options: CallOptions = {}): Promise<void> {
    checkOptions(options, "signal");
    checkPosition(position);
    if (this.#isClosed) throw this.closedError();
    this.#retries?.abort();
    const { signal: replaced } = (this.#retries = new AbortController());
    await this.ready;
    try {
      await this.#sendAck(position, options);
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      void this.#retryAck(position, replaced);
      if (options.signal?.aborted) throw error;
    }
  }

  /** Ends the iteration without an error. The feed stays in the cluster. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.end();
    await this.#snapshot?.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #open(held: Held, intervalMs: number, position?: string): Promise<Batches> {
    const [routes, limits] = [this.#routes, this.#limits];
    const request = routes.request("GET", this.#route, "", "json");
    const description = (await routes.callNewRoute(request, undefined, limits)).json as Description;
    limits.era = routes.caller.era;
    const span = spanIn(description);
    const { prefix, start, end } = toSpan("a feed", span);
    const query = `${prefix}${start}${end}&checkpoint=${intervalMs}ms`;
    const stream = new ChangeStream(routes, query, limits, true);
    if (position) {
      if (description.state !== "lost") return await stream.open(position);
      throw new Compacted("compacted", `the feed has lost changes; ${START_OVER}`);
    }
    // In this order, the feed keeps every change after the snapshot.
    await routes.callNewRoute(routes.request("POST", `${this.#route}/restart`, ""), {}, limits);
    const snapshot = await Snapshot.take(routes, held, { ...span, signal: this.ended }, limits.era);
    this.#snapshot = snapshot;
    onAbort([this.ended], () => void snapshot.close());
    return this.#listAndFollow(snapshot, stream);
  }

  async *#listAndFollow(snapshot: Snapshot, stream: ChangeStream): Batches {
    const { position, time } = snapshot;
    const run = <T>(step: () => Promise<T>) => persist(this.#routes.caller, this.#limits, step);
    try {
      for await (const item of snapshot.items({ signal: this.ended }, run)) {
        yield { position, events: [new WatchEvent("put", item, item.ttl)] };
      }
    } catch (error) {
      if (!(error instanceof SnapshotExpired)) throw error;
      const detail = `the snapshot expired before its keys were read; ${START_OVER}`;
      throw new Compacted("compacted", detail, error.requestId, error);
    }
    await snapshot.close();
    yield { position, events: [{ type: "checkpoint", position, time }] };
    yield* await run(() => stream.open(position));
  }

  async *#run(opening: Promise<Batches>): AsyncGenerator<FeedEvent, void> {
    for await (const batch of await opening) {
      for (const event of batch?.events ?? []) yield event;
    }
  }

  async #sendAck(position: string, limits: Limits) {
    const [routes, { era }] = [this.#routes, this.#limits];
    const request = routes.request("POST", `${this.#route}/ack`, "");
    const deadline = performance.now() + ACK_MS;
    try {
      await routes.callNewRoute(request, { position }, { ...limits, era, deadline });
    } catch (error) {
      throw error instanceof Unavailable && era !== routes.caller.era ? replacedError() : error;
    }
  }

  /** An idle feed has no further checkpoint, whose acknowledgement would release the space. */
  async #retryAck(position: string, replaced: AbortSignal) {
    const retries = new AbortController();
    const { signal } = retries;
    const unsubscribe = onAbort([replaced, this.ended], () => retries.abort());
    while (await sleep(ACK_RETRY_MS, [signal], true)) {
      try {
        await this.#sendAck(position, { signal, isBackground: true });
        break;
      } catch (error) {
        if (!(error instanceof Unavailable)) break; // The next ack reports it.
      }
    }
    unsubscribe();
  }
}

const START_OVER = "discard what the feed has delivered, and open it without a position";

function spanIn(feed: Description): SpanOptions {
  const [prefix, start, end] = (["prefix", "start", "end"] as const)
    .map((name) => decode(feed[name], feed[`${name}_base64`]))
    .map((bound) => (bound.length > 0 ? bound : undefined));
  return prefix ? { prefix } : { start, end };
}

function checkFeed(name: string, options: FeedOptions) {
  if (typeof name !== "string" || !/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/.test(name)) {
    throw invalid("the name of a feed must have 1 to 64 letters, digits, dots, underscores or " +
      "hyphens, and begin with a letter or a digit");
  }
  checkOptions(options, "position", "checkpoint", "signal");
  const { checkpoint = 5 } = options;
  if (!(typeof checkpoint === "number" && checkpoint >= 0.1 && checkpoint <= 3600)) {
    throw invalid(`checkpoint must be from 0.1 to 3600 seconds, not ${checkpoint}`);
  }
  const position = options.position ?? undefined;
  if (position !== undefined) checkPosition(position);
  return { position, intervalMs: Math.round(checkpoint * 1000) };
}
