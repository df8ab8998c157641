import { type Signals, sleep } from "./waiting";

/** A semaphore that serves its waiters in order. */
export class Slots {
  readonly #waiters = new Set<AbortController>();

  constructor(private free: number) {}

  tryTake(): boolean {
    if (this.free === 0) return false;
    this.free--;
    return true;
  }

  /** Waits for a slot after `tryTake` has failed. Returns false at the deadline or a signal. */
  async take(deadline: number, ...signals: Signals): Promise<boolean> {
    const turn = new AbortController();
    this.#waiters.add(turn);
    await sleep(deadline - performance.now(), turn.signal, ...signals);
    this.#waiters.delete(turn);
    return turn.signal.aborted;
  }

  release() {
    const [next] = this.#waiters;
    if (next) {
      this.#waiters.delete(next);
      next.abort(null);
    } else {
      this.free++;
    }
  }
}
