import { MS_PER_TOKEN, TOKENS_MAX, TOKENS_PER_REWARD } from "./policy";
import { clearTimeout, performance, queueMicrotask, setTimeout } from "./timers";

/** The tokens that hedges cost, so that they cannot multiply the load on a slow node. */
export class Budget {
  #tokens = TOKENS_MAX;
  #countedAt = performance.now();
  /** The call that has waited longest is the first. All of them share one timer. */
  readonly #waiting = new Set<() => void>();
  #timer?: NodeJS.Timeout;

  /** Returns false if there is no token. `wake` is then called once, when there is one. */
  take(wake: () => void): boolean {
    if (this.#count() < 1) {
      this.#waiting.add(wake);
      this.#schedule();
      return false;
    }
    this.#tokens--;
    this.withdraw(wake);
    return true;
  }

  withdraw(wake: () => void) {
    this.#waiting.delete(wake);
  }

  /** A hedge has helped, which pays for further ones. */
  reward() {
    this.#tokens += TOKENS_PER_REWARD;
    if (this.#waiting.size > 0) queueMicrotask(this.#wakeCalls);
  }

  #count(): number {
    const now = performance.now();
    this.#tokens = Math.min(TOKENS_MAX, this.#tokens + (now - this.#countedAt) / MS_PER_TOKEN);
    this.#countedAt = now;
    return this.#tokens;
  }

  #schedule() {
    const ms = Math.max(1, Math.ceil((1 - this.#tokens) * MS_PER_TOKEN));
    this.#timer ??= setTimeout(this.#wakeCalls, ms).unref();
  }

  /** A call that no longer needs its token leaves it to the next one. */
  readonly #wakeCalls = () => {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const wake of this.#waiting) {
      if (this.#count() < 1) return this.#schedule();
      this.withdraw(wake);
      wake();
    }
  };
}
