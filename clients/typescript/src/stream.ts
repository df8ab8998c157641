import type { Caller } from "./caller";
import { Compacted, Unavailable } from "./errors";
import { EventParser } from "./events";
import type { AnyFeedEvent } from "./item";
import type { Limits, Reply } from "./request";
import type { Routes } from "./routes";
import { clearTimeout, performance } from "./timers";
import { afterIo, backoffMs, onAbort, sleep } from "./waiting";

/** A node sends an event at least every 10 seconds. */
const SILENCE_MS = 12_000;
/** A node that offers heartbeats sends one every second. */
const HEARTBEAT_SILENCE_MS = 2500;
/** While a member is down, a node needs over five seconds to find that a position is gone. */
const RESUME_MS_MIN = 15_000;
/** A watch sends a longer position in the body of a POST. */
const HEADER_BYTES_MAX = 14 << 10;

export interface Batch {
  /** Covers exactly the changes of this batch and the earlier ones. */
  position: string;
  events: AnyFeedEvent[];
}

/** Each connection begins with a batch, which may be empty, and null marks its end. */
export type Batches = AsyncIterable<Batch | null>;

/** The route that streams a feed, and its body without the position. */
export interface FeedReading {
  route: string;
  fields: object;
}

/** The changes of some keys in one cluster, across any number of connections. */
export class ChangeStream {
  /** Once the stream is open, `era` is that of its cluster. */
  readonly limits: Limits;

  /** The stream of a feed also has checkpoints, and the times to live of its keys. */
  constructor(
    private readonly routes: Routes,
    private readonly query: string,
    limits: Limits,
    private readonly reading?: FeedReading,
  ) {
    this.limits = { ...limits };
  }

  /** Returns once a node has accepted `position`, or else has sent a first one. */
  async open(position?: string): Promise<Batches> {
    const deadline = position ? undefined : performance.now() + this.routes.caller.timeoutMs;
    for (; ; await this.#pause()) {
      const connection = await this.#connect(position, deadline);
      const { era } = this.routes.caller;
      const batches = this.#read(connection, position, deadline);
      const first = await batches.next();
      if (first.done) continue;
      this.limits.era ??= era;
      return this.#follow(first.value, batches);
    }
  }

  async *#follow(first: Batch, batches: AsyncIterable<Batch>) {
    let { position } = first;
    yield first;
    for (;;) {
      for await (const batch of batches) {
        position = batch.position;
        yield batch;
      }
      yield null;
      await this.#pause();
      const connect = () => this.#connect(position);
      batches = this.#read(await persist(this.routes.caller, this.limits, connect), position);
    }
  }

  #pause() {
    return sleep(backoffMs(2), [this.limits.signal], this.limits.isBackground);
  }

  #connect(position?: string, deadline?: number): Promise<Reply> {
    const { routes, reading } = this;
    const request = reading
      ? routes.request("POST", reading.route, "", "stream")
      : routes.request("GET", "watch", this.query, "stream");
    request.headers["Multiraft-Heartbeat"] = "true";
    const limits = { ...this.limits, deadline, timeoutMsMin: position ? RESUME_MS_MIN : 0 };
    if (reading) return routes.callJson(request, { ...reading.fields, position }, limits);
    if (!position) return routes.caller.call(request, limits);
    if (position.length > HEADER_BYTES_MAX) {
      return routes.callJson({ ...request, method: "POST" }, { position }, limits);
    }
    request.headers["Last-Event-ID"] = position;
    return routes.caller.call(request, limits);
  }

  /** Reads one connection to its end. The deadline is for its first data. */
  async *#read(connection: Reply, from?: string, deadline = Infinity): AsyncGenerator<Batch, void> {
    const { signal, isBackground } = this.limits;
    const history = connection.headers["multiraft-history"];
    const hasHeartbeats = connection.headers["multiraft-heartbeat"] === "true";
    const silenceMs = hasHeartbeats ? HEARTBEAT_SILENCE_MS : SILENCE_MS;
    const stream = connection.stream!.setEncoding("utf8");
    const parser = new EventParser(this.reading ? this.routes : undefined);
    const unsubscribe = onAbort([signal], () => stream.destroy());
    // The socket does not keep the process alive, but this timer does while an event is awaited.
    let timer: NodeJS.Timeout | undefined;
    const expectData = (ms: number) => {
      const started = (timer = afterIo(ms, () => {
        if (timer !== started) return;
        if (ms === silenceMs) this.routes.caller.cluster.noteDeadStream(connection.address);
        stream.destroy();
      }));
      if (isBackground) started.unref();
    };
    try {
      if (from) yield { position: from, events: [] };
      expectData(Math.min(silenceMs, deadline - performance.now()));
      for await (const text of stream) {
        clearTimeout(timer); // The time that the application takes is not the node's silence.
        timer = undefined;
        const events = parser.feed(text as string);
        const id = parser.position;
        if (id) yield { position: join(history, id), events };
        expectData(silenceMs);
      }
    } catch (error) {
      if (error instanceof Compacted) throw error;
    } finally {
      clearTimeout(timer);
      unsubscribe();
    }
  }
}

function join(history: string | undefined, id: string): string {
  return history && !id.includes(":") ? `${history}:${id}` : id;
}

export function replacedError(): Compacted {
  const detail = "another cluster has replaced the watched one; read the keys again";
  return new Compacted("compacted", detail);
}

/** Retries a step for as long as the cluster is unavailable. */
export async function persist<T>(caller: Caller, limits: Limits, step: () => Promise<T>) {
  for (;;) {
    try {
      return await step();
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      if (limits.era !== undefined && limits.era !== caller.era) throw replacedError();
      if (!(await sleep(20, [limits.signal], limits.isBackground))) throw error;
    }
  }
}
