import type { Caller } from "./caller";
import { invalid, InvalidRequest, toError } from "./errors";
import { performance } from "./timers";
import { onAbort, sleep } from "./waiting";

/** Hands the events of a watch or a feed to the application. */
export abstract class EventIterator<E> implements AsyncIterableIterator<E> {
  readonly #kind: string;
  readonly #caller: Caller;
  readonly #callerSignal?: AbortSignal;
  readonly #lifetime = new AbortController();
  /**
   * Is aborted when the iteration ends, for whatever reason.
   * @internal
   */
  protected readonly ended = this.#lifetime.signal;
  readonly #unsubscribe: () => void;
  #events!: AsyncGenerator<E, void>;
  /** The read that a `poll` has started, and whose result nobody has taken yet. */
  #ahead?: { result: Promise<IteratorResult<E, void>>; ended: AbortSignal };

  /** @internal */
  constructor(kind: "watch" | "feed", caller: Caller, signal?: AbortSignal) {
    this.#kind = kind;
    this.#caller = caller;
    this.#callerSignal = signal;
    this.#unsubscribe = onAbort([signal, caller.closed], () => this.end());
    onAbort([this.ended], this.#unsubscribe);
  }

  async next(): Promise<IteratorResult<E, void>> {
    const ahead = this.#ahead?.result;
    this.#ahead = undefined;
    try {
      if (!this.ended.aborted) return await (ahead ?? this.#events.next());
    } catch (error) {
      const wasOpen = !this.ended.aborted;
      this.end();
      if (wasOpen) throw error;
    }
    const interruption = this.#caller.interruption(this.#callerSignal);
    if (interruption && this.#callerSignal?.aborted) throw toError(interruption);
    return { done: true, value: undefined };
  }

  /**
   * Returns the next event, or null if none arrives within `wait` seconds. The iteration then stays
   * open, and loses no event. Fails with `InvalidRequest` if it is closed.
   */
  async poll(wait: number): Promise<E | null> {
    if (!(typeof wait === "number" && wait >= 0)) throw invalid("wait must be at least 0 seconds");
    const deadline = performance.now() + wait * 1000;
    while (!this.ended.aborted) {
      const ahead = (this.#ahead ??= this.#readAhead());
      const hasSlept = await sleep(deadline - performance.now(), [ahead.ended, this.ended]);
      if (!hasSlept && ahead === this.#ahead) break;
      if (performance.now() >= deadline) return null;
    }
    const result = await this.next();
    if (result.done) throw this.closedError();
    return result.value;
  }

  async return(): Promise<IteratorResult<E, void>> {
    await this.close();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  abstract close(): void | Promise<void>;

  /**
   * A constructor must call this. `events` must report a failure of `opening`.
   * @internal
   */
  protected begin(opening: Promise<unknown>, events: AsyncGenerator<E, void>): Promise<void> {
    this.#events = events;
    const ready = opening.then(() => {});
    ready.catch(this.#unsubscribe);
    return ready;
  }

  /** @internal */
  protected end() {
    this.#lifetime.abort();
  }

  /** @internal */
  protected closedError(): InvalidRequest {
    return new InvalidRequest("closed", `the ${this.#kind} is closed; start a new one`);
  }

  #readAhead() {
    const result = this.#events.next();
    const controller = new AbortController();
    const end = () => controller.abort(null);
    result.then(end, end);
    return { result, ended: controller.signal };
  }
}
