import { randomBytes } from "node:crypto";
import {
  type Bytes, type CallOptions, checkInteger, checkOptions, checkPosition, toBound, toKey, toList,
} from "./arguments";
import type { SpanOptions } from "./bounds";
import {
  Compacted, FeedTakenOver, invalid, InvalidRequest, type MultiraftError, SnapshotExpired,
  toError, Unavailable,
} from "./errors";
import type { Held } from "./held";
import { type AnyFeedEvent, decode, type FeedEvent, type FeedStatus, WatchEvent } from "./item";
import { EventIterator } from "./iterator";
import { TOO_OLD } from "./problems";
import type { Limits } from "./request";
import type { Routes } from "./routes";
import { toSpan } from "./scan";
import { Snapshot } from "./snapshot";
import { type Batches, ChangeStream, persist, replacedError } from "./stream";
import { performance } from "./timers";
import { onAbort, sleep } from "./waiting";
import { StatusReporter } from "./watch";

const ACK_MS = 5000;
const ACK_RETRY_MS = 1000;
const CHECKPOINT_MS = 5000;
const PARTS_MAX = 64;
/** Applications store and acknowledge each `progress`, and that writes to the ranges. */
const PROGRESS_MS = 1000;

/** The signal ends the feed. */
export interface FeedOptions extends CallOptions {
  /** The last stored one. Without one, the feed begins with a put for each key. */
  position?: string | null;
  /** The seconds between two checkpoints while keys change, from 0.1 to 3,600. The default is 5. */
  checkpoint?: number;
  /** Makes you the feed's only consumer. Fails with `FeedInUse` if it has another one. */
  exclusive?: boolean;
  /** Makes you the feed's only consumer, even if it has another one. */
  takeOver?: boolean;
  /** Reads without any effect on the feed or its consumer, and does not allow `ack`. */
  peek?: boolean;
}

export interface CompactFeedOptions extends FeedOptions {
  /** Says that you handle `DeleteSpan`, which a compact feed needs. It also acts as `exclusive`. */
  compact: boolean;
}

export interface StatusFeedOptions extends Partial<CompactFeedOptions> {
  /** Adds the events of `FeedStatus`. */
  status: boolean;
}

export interface PartFeedOptions extends Partial<StatusFeedOptions> {
  /**
   * The number of a part, from 0 up. It acts as `exclusive`. A part has `progress` events, and
   * checkpoints only if you set `checkpoint`.
   */
  part: number;
}

export interface CreateFeedOptions extends SpanOptions, CallOptions {
  /** The feed keeps only the latest change of each key. */
  compact?: boolean;
  /** Up to 63 ascending keys that divide the feed, so that each part can have its own consumer. */
  parts?: readonly Bytes[];
}

/** With any of these, the node sends the first copy. */
const MODES = ["compact", "status", "exclusive", "takeOver", "peek"] as const;

type Options = Partial<PartFeedOptions>;
type Events = AsyncIterable<AnyFeedEvent>;

/** `compact` is missing if the cluster is too old. */
type Description = { compact?: boolean; parts?: unknown[] } & Partial<
  Record<"state" | "lost_detail" | keyof SpanOptions | `${keyof SpanOptions}_base64`, string>
>;

/**
 * The changes that the cluster keeps for one consumer, with checkpoints between them. Leaving a
 * `for await` loop closes the feed. After `Compacted`, discard what it has delivered, and open it
 * again without a position.
 */
export class Feed<E extends AnyFeedEvent = FeedEvent> extends EventIterator<E> {
  /** Resolves once the feed is open. The iteration reports the same errors. */
  readonly ready: Promise<void>;
  readonly #routes: Routes;
  readonly #route: string;
  /** They belong to the cluster that has described the feed. */
  readonly #limits: Limits = { signal: this.ended };
  readonly #options: Options;
  readonly #intervalMs: number;
  #session?: string;
  #snapshot?: Snapshot;
  #failure?: MultiraftError;
  #currentAtMs = -Infinity;
  #isClosed = false;
  /** Ends the retries of the latest acknowledgement. */
  #retries?: AbortController;

  /** @internal */
  constructor(routes: Routes, held: Held, name: string, options: Options) {
    const route = routeOf(routes, name);
    const { position, intervalMs } = checkFeed(options);
    super("feed", routes.caller, options.signal);
    this.#routes = routes;
    this.#route = route;
    this.#options = { ...options };
    if (options.part !== undefined) this.#options.exclusive = !options.peek;
    this.#intervalMs = intervalMs;
    const opening = this.#open(held, position);
    this.ready = this.begin(opening, this.#run(opening) as AsyncGenerator<E, void>);
  }

  /** The seconds since the last `checkpoint` or `idle` was current, or else infinity. */
  get staleness(): number {
    return Math.max(0, this.#routes.clusterTimeMs - this.#currentAtMs) / 1000;
  }

  override async next(): Promise<IteratorResult<E, void>> {
    // Otherwise a consumer that has caught the error would take the feed for finished.
    if (this.#failure && !this.#isClosed) throw this.#failure;
    try {
      const result = await super.next();
      const event: AnyFeedEvent | void = result.value;
      if (event && "time" in event) this.#currentAtMs = event.time.getTime();
      return result;
    } catch (error) {
      if (isFinal(error)) this.#failure = error;
      throw error;
    }
  }

  /**
   * Lets the cluster forget the changes up to a position, which you must have stored.
   * If the cluster is unavailable, it returns after five seconds and retries in the background.
   */
  async ack(position: string, options: CallOptions = {}): Promise<void> {
    checkOptions(options, "signal");
    checkPosition(position);
    if (this.#isClosed) throw this.closedError();
    if (this.#options.peek) throw invalid("a feed that was opened with peek allows no ack");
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

  async #open(held: Held, position?: string): Promise<Events> {
    const [routes, limits, options] = [this.#routes, this.#limits, this.#options];
    const request = routes.request("GET", this.#route, "", "json");
    const description = (await routes.callJson(request, undefined, limits)).json as Description;
    limits.era = routes.caller.era;
    await this.#prepare(description, position);
    const { part } = options;
    const hasCheckpoints = part === undefined || options.checkpoint !== undefined;
    const checkpoint = hasCheckpoints ? `${this.#intervalMs}ms` : undefined;
    const fields = { part, session: this.#session, checkpoint, idle: !!options.status };
    const stream = new ChangeStream(routes, "", limits, { route: `${this.#route}/read`, fields });
    // The node's own first copy is unsorted and has deletions, so a program has to ask for it.
    if (position || MODES.some((mode) => options[mode])) {
      return this.#follow(await stream.open(position), position);
    }
    const span = spanIn(description);
    const snapshot = await Snapshot.take(routes, held, { ...span, signal: this.ended }, limits.era);
    this.#snapshot = snapshot;
    onAbort([this.ended], () => void snapshot.close());
    return this.#listAndFollow(snapshot, stream);
  }

  /** Makes sure that the feed keeps the changes after the position, or else from now on. */
  async #prepare(feed: Description, position?: string) {
    const [routes, limits] = [this.#routes, this.#limits];
    const { compact, exclusive, takeOver = false, peek, part } = this.#options;
    if (feed.compact === undefined) throw toError(TOO_OLD);
    if (feed.compact && !compact) throw unexpectedlyCompact();
    if (feed.parts?.length && part === undefined && !peek) {
      // A restart would otherwise disturb the consumers of all parts.
      throw invalid("the feed has parts; choose one with the option part, or use peek");
    }
    if ((compact || exclusive || takeOver) && !peek) {
      // The instance lets the cluster recognize a late attempt, which must not fence us.
      const instance = randomBytes(8).toString("hex");
      const body = { part, instance, take_over: takeOver, position };
      const request = routes.request("POST", `${this.#route}/open`, "", "json");
      const { json } = await routes.callJson(request, body, limits);
      this.#session = (json as { session: string }).session;
    } else if (!position && !peek) {
      await routes.callJson(routes.request("POST", `${this.#route}/restart`, ""), {}, limits);
    } else if (feed.state === "lost") {
      const reason = feed.lost_detail?.replace(/\.$/, "") ?? "the feed has lost changes";
      throw new Compacted("compacted", `${reason}; ${START_OVER}`);
    }
  }

  async *#listAndFollow(snapshot: Snapshot, stream: ChangeStream): Events {
    const { position, time } = snapshot;
    const run = <T>(step: () => Promise<T>) => persist(this.#routes.caller, this.#limits, step);
    try {
      for await (const item of snapshot.items({ signal: this.ended }, run)) {
        yield new WatchEvent("put", item, item.ttl);
      }
    } catch (error) {
      if (!(error instanceof SnapshotExpired)) throw error;
      const detail = `the snapshot expired before its keys were read; ${START_OVER}`;
      throw new Compacted("compacted", detail, error.requestId, error);
    }
    await snapshot.close();
    yield { type: "checkpoint", position, time };
    yield* this.#follow(await run(() => stream.open(position)), position);
  }

  async *#follow(batches: Batches, position?: string): Events {
    const status = this.#options.status ? new StatusReporter() : undefined;
    const hasProgress = !!status || this.#options.part !== undefined;
    const progressMs = Math.min(this.#intervalMs, PROGRESS_MS);
    let reported = { position, at: performance.now() };
    for await (const batch of batches) {
      if (status) yield* status.connection(!!batch) as Iterable<FeedStatus>;
      if (!batch) continue;
      for (const event of batch.events) {
        // The feed may have been converted since we have opened it.
        if (event.type === "delete_span" && !this.#options.compact) throw unexpectedlyCompact();
        if (event.type === "checkpoint") {
          reported = { position: event.position, at: performance.now() };
        }
        yield event;
      }
      const isDue = performance.now() >= reported.at + progressMs;
      if (hasProgress && isDue && batch.position !== reported.position) {
        reported = { position: batch.position, at: performance.now() };
        yield { type: "progress", position: batch.position };
      }
    }
  }

  async *#run(opening: Promise<Events>): AsyncGenerator<AnyFeedEvent, void> {
    yield* await opening;
  }

  async #sendAck(position: string, limits: Limits) {
    const [routes, { era }] = [this.#routes, this.#limits];
    const request = routes.request("POST", `${this.#route}/ack`, "");
    const body = { part: this.#options.part, position, session: this.#session };
    const deadline = performance.now() + ACK_MS;
    try {
      await routes.callJson(request, body, { ...limits, era, deadline });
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

export async function createFeed(routes: Routes, name: string, options: CreateFeedOptions) {
  const request = routes.request("PUT", routeOf(routes, name), "", "json");
  checkOptions(options, "prefix", "start", "end", "compact", "parts", "signal");
  toSpan("a feed", options); // This checks how they are combined.
  const [prefix_base64, start_base64, end_base64] = (["prefix", "start", "end"] as const)
    .map((bound) => toBound(bound, options[bound]).toString("base64") || undefined);
  const parts = toList("parts", options.parts ?? []).map((key) => toKey(key).toString("base64"));
  const body = {
    prefix_base64, start_base64, end_base64, compact: options.compact ? true : undefined,
    parts_base64: parts.length > 0 ? parts : undefined,
  };
  await routes.callJson(request, body, { signal: options.signal });
}

export async function deleteFeed(routes: Routes, name: string, options: CallOptions) {
  const request = routes.request("DELETE", routeOf(routes, name), "");
  checkOptions(options, "signal");
  try {
    await routes.callJson(request, undefined, options);
  } catch (error) {
    // An earlier attempt may have deleted it.
    if (!(error instanceof InvalidRequest && error.code === "no_such_feed")) throw error;
  }
}

const START_OVER = "discard what the feed has delivered, and open it without a position";

function unexpectedlyCompact(): InvalidRequest {
  const detail = "the feed is compact; handle the event delete_span, and set the option compact";
  return new InvalidRequest("compact_feed", detail);
}

function isFinal(error: unknown): error is MultiraftError {
  if (error instanceof InvalidRequest) return ["no_such_feed", "compact_feed"].includes(error.code);
  return error instanceof Compacted || error instanceof FeedTakenOver;
}

function spanIn(feed: Description): SpanOptions {
  const [prefix, start, end] = (["prefix", "start", "end"] as const)
    .map((name) => decode(feed[name], feed[`${name}_base64`]))
    .map((bound) => (bound.length > 0 ? bound : undefined));
  return prefix ? { prefix } : { start, end };
}

function routeOf(routes: Routes, name: string): string {
  if (typeof name !== "string" || !/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/.test(name)) {
    throw invalid("the name of a feed must have 1 to 64 letters, digits, dots, underscores or " +
      "hyphens, and begin with a letter or a digit");
  }
  routes.checkSharded("a feed");
  return `feeds/${name}`;
}

function checkFeed(options: Options) {
  checkOptions(options, "position", "part", "checkpoint", ...MODES, "signal");
  checkInteger("part", options.part, 0, PARTS_MAX - 1);
  if (MODES.some((mode) => !["boolean", "undefined"].includes(typeof options[mode]))) {
    throw invalid(`these options must be true or false: ${MODES.join(", ")}`);
  }
  if (options.peek && (options.exclusive || options.takeOver)) {
    throw invalid("peek cannot be combined with exclusive or takeOver");
  }
  const { checkpoint = CHECKPOINT_MS / 1000 } = options;
  if (!(typeof checkpoint === "number" && checkpoint >= 0.1 && checkpoint <= 3600)) {
    throw invalid(`checkpoint must be from 0.1 to 3600 seconds, not ${checkpoint}`);
  }
  const position = options.position ?? undefined;
  if (position !== undefined) checkPosition(position);
  return { position, intervalMs: Math.round(checkpoint * 1000) };
}
