import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { type Bytes, type CallOptions, checkInteger, checkOptions, toKey } from "./arguments";
import { CLOSED } from "./caller";
import { invalid, LockTaken, OutcomeUnknown, toError, Unavailable } from "./errors";
import type { Held } from "./held";
import { toItem } from "./item";
import type { Operand } from "./operations";
import type { Limits } from "./request";
import { LINEARIZABLE, type Routes } from "./routes";
import { type Moment, moment, msSince, Tenure } from "./tenure";
import { performance } from "./timers";
import { onAbort, sleep } from "./waiting";
import { Watch } from "./watch";

/** A claim that arrives after its client has given up blocks the lock for at most this time. */
const CLAIM_TTL_MAX = 15;
/** How long the cleanup after a failed claim, or in `Client.close`, may take. */
const CLEANUP_MS = 3000;
/** A watch needs a connection of its own, which would cost more than the rest of a short hold. */
const HOLDER_WATCH_DELAY_MS = 100;

/** The signal limits only the wait for the lock. */
export interface LockOptions extends CallOptions {
  /** If the holder dies, the lock becomes free after this many seconds. The default is 15. */
  ttl?: number;
  /** Fails with `LockTaken` if the lock is still taken after this many seconds. */
  wait?: number;
}

/**
 * A held lock: a key with a time to live, which is renewed in the background. It excludes the locks
 * of all other clients and of `multiraftctl lock`.
 */
export class Lock {
  /**
   * Is aborted once the lock is lost or released. If renewals fail, that happens while two fifths
   * of the time to live remain. Its `aborted` is right even while the event loop is blocked.
   */
  readonly lost: AbortSignal;
  readonly #tenure: Tenure;
  readonly #value = Buffer.from(
    JSON.stringify({ value: "", host: hostname(), pid: process.pid, id: randomUUID() }),
  );
  readonly #keyOperand: Operand;
  readonly #isOurs: Operand;
  readonly #fifthMs: number;
  #token = 0n;
  #mayHold = false;

  private constructor(
    private readonly routes: Routes,
    private readonly held: Held,
    private readonly key: Buffer,
    private readonly ttl: number,
  ) {
    this.#keyOperand = { key_base64: key.toString("base64") };
    this.#isOurs = { ...this.#keyOperand, value_base64: this.#value.toString("base64") };
    this.#fifthMs = (ttl * 1000) / 5;
    this.#tenure = new Tenure(3 * this.#fifthMs);
    this.lost = this.#tenure.signal;
  }

  /** @internal */
  static async acquire(routes: Routes, held: Held, key: Bytes, options: LockOptions) {
    checkOptions(options, "ttl", "wait", "signal");
    const { ttl = 15, wait = Infinity, signal } = options;
    checkInteger("the ttl of a lock (in seconds)", ttl, 3, 86_400);
    if (!(wait >= 0)) throw invalid("wait must be at least 0 seconds");
    const lock = new Lock(routes, held, toKey(key), ttl);
    try {
      const sent = await lock.#claim(performance.now() + wait * 1000, signal);
      if (held.isClosed) throw toError(CLOSED);
      held.add(lock);
      lock.#keep(sent);
      return lock;
    } catch (error) {
      await lock.cleanUp();
      throw error;
    }
  }

  /** The fencing token, which is higher for each new holder of the lock. */
  get token(): bigint {
    return this.#token;
  }

  /** May be called again, and after a loss. If it fails, the lock expires. */
  release(): Promise<void> {
    return this.#release(this.ttl * 1000);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /**
   * Returns the comparison that holds while the lock does, or undefined in another keyspace.
   * A renewal changes the etag of a lock, but not its value.
   * @internal
   */
  conditionIn({ caller, group }: Routes): Operand | undefined {
    return caller === this.routes.caller && group === this.routes.group ? this.#isOurs : undefined;
  }

  /**
   * Makes the lock lost. Its key stays until it is released or expires.
   * @internal
   */
  surrender() {
    this.#tenure.end("its part goes to another worker");
  }

  /** @internal */
  cleanUp(): Promise<void> {
    return this.#release(CLEANUP_MS).catch(() => {}); // The key expires instead.
  }

  async #release(timeoutMs: number) {
    this.#tenure.end("it was released");
    if (!this.#mayHold) return;
    const deletion = { compare: [this.#isOurs], then: [{ delete: this.#keyOperand }] };
    try {
      await this.routes.execute(deletion, { deadline: performance.now() + timeoutMs });
      this.#mayHold = false;
    } finally {
      this.held.delete(this);
    }
  }

  /** Returns a time before the write that has started the current time to live. */
  async #claim(giveUpAt: number, signal?: AbortSignal): Promise<Moment> {
    for (let isClaimed = false, isWaiting = false; ; ) {
      const condition: Operand = isClaimed ? this.#isOurs : { ...this.#keyOperand, exists: false };
      const ttl: number = isClaimed ? this.ttl : Math.min(this.ttl, CLAIM_TTL_MAX);
      const sent = moment();
      let outcome;
      try {
        const deadline = Math.max(giveUpAt, sent.monotonic + CLEANUP_MS);
        outcome = await this.#putIf(condition, ttl, isWaiting ? { signal, deadline } : { signal });
      } catch (error) {
        this.#mayHold ||= error instanceof OutcomeUnknown;
        const isOutage = error instanceof Unavailable || error instanceof OutcomeUnknown;
        const keepsWaiting = isWaiting && isOutage && performance.now() < giveUpAt;
        if (keepsWaiting && (await sleep(1000, [signal, this.routes.caller.closed]))) continue;
        throw error;
      }
      const holder = toItem(outcome.results[0]?.get ?? {});
      this.#mayHold = isClaimed = outcome.succeeded || holder.value.equals(this.#value);
      // A slow response may describe a key that is about to expire, so a renewal follows it.
      if (outcome.succeeded && ttl === this.ttl && msSince(sent) < 2 * this.#fifthMs) {
        this.#token = BigInt(outcome.index);
        return sent;
      }
      if (isClaimed || holder.etag === "0") continue;
      isWaiting = true;
      const limits = { signal, deadline: giveUpAt };
      if (performance.now() < giveUpAt) await this.#awaitChange(holder.value, limits);
      if (performance.now() >= giveUpAt) {
        throw new LockTaken("lock_taken", "another client holds the lock; wait longer for it");
      }
    }
  }

  /** Starts the background work of a held lock. */
  #keep(sent: Moment) {
    const { caller } = this.routes;
    const limits = { signal: this.lost, era: caller.era, isBackground: true };
    const end = () => this.#tenure.end(caller.era === limits.era
      ? "its key was deleted or overwritten, or may no longer be read"
      : "another cluster has replaced the one that granted it");
    this.#tenure.renew(sent);
    void this.#renew(sent, limits).then(end);
    void this.#awaitChange(this.#value, limits, HOLDER_WATCH_DELAY_MS).then(end);
  }

  /** Writes the key after each fifth of its time to live, for as long as the lock is held. */
  async #renew(renewed: Moment, limits: Limits) {
    while (await sleep(Math.max(20, this.#fifthMs - msSince(renewed)), [this.lost], true)) {
      const sent = moment();
      const deadline = sent.monotonic + this.#tenure.leftMs;
      const outcome = await this.#putIf(this.#isOurs, this.ttl, { ...limits, deadline })
        .catch(() => undefined);
      if (outcome?.succeeded === false || this.routes.caller.era !== limits.era) return;
      if (outcome) this.#tenure.renew((renewed = sent));
    }
  }

  /**
   * Returns when the key no longer has this value or may not be read, or at one of the limits. It
   * also reads the key every second, because a watch takes long to notice a frozen node.
   */
  async #awaitChange(value: Buffer, limits: Limits, watchDelayMs = 0) {
    const { caller } = this.routes;
    const { deadline = Infinity, era = caller.era, isBackground } = limits;
    const ended = new AbortController();
    const { signal } = ended;
    const unsubscribe = onAbort([limits.signal, caller.closed], () => ended.abort());
    const check = async () => {
      try {
        const item = await this.routes.get(this.key, LINEARIZABLE, { ...limits, signal, era });
        if (!item?.value.equals(value)) ended.abort();
      } catch (error) {
        const isOver = performance.now() >= deadline || caller.era !== era;
        if (!(error instanceof Unavailable) || isOver) ended.abort();
      }
    };
    const checkAtEvents = async () => {
      if (watchDelayMs && !(await sleep(watchDelayMs, [signal], isBackground))) return;
      const watch = new Watch(this.routes, { key: this.key, signal }, isBackground);
      await watch.ready;
      do await check();
      while (!(await watch.next()).done);
    };
    checkAtEvents().catch(() => {}); // The regular reads continue without the watch.
    while (await sleep(Math.min(1000, deadline - performance.now()), [signal], isBackground)) {
      await check();
    }
    unsubscribe();
  }

  #putIf(condition: Operand, ttl: number, limits: Limits) {
    const [put, get] = [{ ...this.#isOurs, ttl }, this.#keyOperand];
    limits = { ...limits, isRenewal: condition === this.#isOurs };
    return this.routes.execute({ compare: [condition], then: [{ put }], else: [{ get }] }, limits);
  }
}
