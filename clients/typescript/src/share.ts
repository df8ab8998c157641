// Divides numbered parts among the workers that use one prefix. clients/README.md has the rule.
import { randomBytes, randomInt } from "node:crypto";
import { type Bytes, type CallOptions, checkInteger, checkOptions, toBuffer } from "./arguments";
import { keyOf, type Name, nameOf, toBounds } from "./bounds";
import { LockTaken, OutcomeUnknown, Unavailable } from "./errors";
import type { Held } from "./held";
import { Lock } from "./lock";
import { LINEARIZABLE, type Routes } from "./routes";
import { Pages, spanOf } from "./scan";
import { performance } from "./timers";
import { sleep } from "./waiting";

const PARTS_MAX = 1024;
/** The key of a worker is 40 bytes longer. */
const PREFIX_BYTES_MAX = 4096 - 40;
const ROUND_MS = 1000;
const LEAVE_MS = 3000;

/** The signal ends the iteration, without an error. */
export interface ShareOptions extends CallOptions {
  /** If a worker dies, its parts become free after this many seconds. The default is 15. */
  ttl?: number;
}

/** A part that this worker has got. When `lock.lost` is aborted, stop, and release the lock. */
export interface SharedPart {
  readonly part: number;
  readonly lock: Lock;
}

/** The quotas of all workers add up to the number of parts, and differ by at most one. */
export const quotaOf = (parts: number, workers: number, rank: number) =>
  Math.floor(parts / workers) + Number(rank < parts % workers);

export class Worker {
  readonly #prefix: Name;
  readonly #name: Name;
  readonly #ttl: number;
  readonly #signal?: AbortSignal;
  /** The newest is the last. */
  #locks: Lock[] = [];
  #free: number[] = [];
  #quota = 0;
  #announceAt = -Infinity;
  #mayBeListed = false;

  constructor(
    private readonly routes: Routes,
    private readonly held: Held,
    prefix: Bytes,
    private readonly parts: number,
    options: ShareOptions,
  ) {
    checkOptions(options, "ttl", "signal");
    checkInteger("parts", parts ?? NaN, 1, PARTS_MAX);
    checkInteger("the ttl of a share (in seconds)", options.ttl, 3, 86_400);
    this.#prefix = nameOf(toBuffer("the prefix of a share", prefix, 1, PREFIX_BYTES_MAX));
    this.#name = `${this.#prefix}workers/${randomBytes(16).toString("hex")}`;
    this.#ttl = options.ttl ?? 15;
    this.#signal = options.signal;
  }

  async *run(): AsyncGenerator<SharedPart, void, undefined> {
    const signals = [this.#signal, this.routes.caller.closed];
    const hasEnded = () => this.held.isClosed || this.#signal?.aborted;
    let hasJoined = false;
    try {
      while (!hasEnded()) {
        try {
          await this.#lookAround();
          hasJoined = true;
          for (let claimed; (claimed = await this.#claim()); ) yield claimed;
        } catch (error) {
          if (hasEnded()) return;
          // A failure of the first round is reported, so that no wrong endpoint is waited for.
          const isOutage = error instanceof Unavailable || error instanceof OutcomeUnknown;
          if (!(hasJoined && isOutage)) throw error;
        }
        await sleep(ROUND_MS, signals);
      }
    } finally {
      await this.cleanUp();
    }
  }

  async cleanUp(): Promise<void> {
    this.#keepAtMost(0);
    this.held.delete(this);
    if (!this.#mayBeListed) return;
    this.#mayBeListed = false;
    const then = [{ delete: { key_base64: keyOf(this.#name).toString("base64") } }];
    const limits = { deadline: performance.now() + LEAVE_MS };
    await this.routes.execute({ then }, limits).catch(() => {}); // The key expires instead.
  }

  async #lookAround() {
    const [limits, beganAt] = [{ signal: this.#signal }, performance.now()];
    if (beganAt >= this.#announceAt) {
      this.#mayBeListed = true;
      this.held.add(this);
      const key_base64 = keyOf(this.#name).toString("base64");
      const put = { key_base64, value_base64: "", ttl: this.#ttl };
      await this.routes.execute({ then: [{ put }] }, limits);
      this.#announceAt = beganAt + (this.#ttl * 1000) / 5;
    }
    const span = spanOf(toBounds({ prefix: keyOf(this.#prefix) }));
    const pages = new Pages(this.routes, span, { keysOnly: true }, limits, LINEARIZABLE);
    const found = new Set([this.#name]);
    while (pages.hasMore) for (const { key } of await pages.next()) found.add(nameOf(key));
    const workers = [...found].filter((name) => name.startsWith(`${this.#prefix}workers/`));
    const rank = workers.filter((name) => name < this.#name).length;
    this.#quota = quotaOf(this.parts, workers.length, rank);
    this.#locks = this.#locks.filter(({ lost }) => !lost.aborted);
    this.#keepAtMost(this.#quota);
    this.#free = [...Array(this.parts).keys()].filter((part) => !found.has(this.#lockName(part)));
  }

  async #claim(): Promise<SharedPart | undefined> {
    const options = { ttl: this.#ttl, wait: 0, signal: this.#signal };
    while (this.#free.length > 0 && this.#locks.length < this.#quota) {
      // Workers that look at once should try different parts.
      const part = this.#free.splice(randomInt(this.#free.length), 1)[0]!;
      try {
        const key = keyOf(this.#lockName(part));
        const lock = await Lock.acquire(this.routes, this.held, key, options);
        this.#locks.push(lock);
        return { part, lock };
      } catch (error) {
        if (!(error instanceof LockTaken)) throw error;
      }
    }
    return undefined;
  }

  #lockName(part: number): Name {
    return `${this.#prefix}parts/${part}`;
  }

  /** The application releases each lock, so that no other worker starts before it stops. */
  #keepAtMost(count: number) {
    for (const lock of this.#locks.splice(count)) lock.surrender();
  }
}
