import type { Reply } from "./request";
import { performance, wallClock } from "./timers";

const AGE_MS_MAX = 60_000;
const JUMP_MS_MAX = 1000;

/** The cluster's time, which a write needs for its `Idempotency-Time`. */
export class Clock {
  #offsetMs?: number;
  #checkedAt = -Infinity;
  #wallOffsetMs = 0;

  /** Returns milliseconds since 1970, or undefined until a node has told the time. */
  timeAt(now: number): number | undefined {
    return this.#offsetMs && Math.floor(this.#offsetMs + now);
  }

  /** The monotonic clock stops during a suspend, which shows as a jump of the wall clock. */
  isStale(now: number): boolean {
    const jumpMs = Math.abs(wallClock.now() - now - this.#wallOffsetMs);
    return now - this.#checkedAt > AGE_MS_MAX || jumpMs > JUMP_MS_MAX;
  }

  /** A probe without a time also counts, because it shows that the cluster has none. */
  learn(reply: Reply, isProbe = false) {
    const time = Number(reply.headers["multiraft-time"]);
    if (time > 0) this.#offsetMs = time - reply.endedAt;
    else if (!isProbe) return;
    this.#checkedAt = reply.endedAt;
    this.#wallOffsetMs = wallClock.now() - performance.now();
  }
}
