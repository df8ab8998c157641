import { queueMicrotask } from "./timers";

/** A semaphore that serves its claims in order. A claim above the capacity gets it alone. */
export class Slots {
  readonly #waiting = new Set<Claim>();
  #used = 0;

  constructor(public capacity: number) {}

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  /** Returns false if the claim has to wait for its `onGranted`. */
  take(claim: Claim): boolean {
    if (claim.isHeld) return true;
    if (this.hasWaiters || !this.#fits(claim)) this.#waiting.add(claim);
    else this.#hold(claim);
    return claim.isHeld;
  }

  /** Gives back a claim, or withdraws it. */
  release(claim: Claim) {
    if (claim.isHeld) this.#used -= claim.weight;
    else this.#waiting.delete(claim);
    claim.isHeld = false;
    if (!this.hasWaiters) return;
    for (const next of this.#waiting) {
      if (!this.#fits(next)) break;
      this.#waiting.delete(next);
      this.#hold(next);
      queueMicrotask(next.onGranted);
    }
  }

  #fits({ weight }: Claim): boolean {
    return this.#used === 0 || this.#used + weight <= this.capacity;
  }

  #hold(claim: Claim) {
    this.#used += claim.weight;
    claim.isHeld = true;
  }
}

export interface Claim {
  readonly weight: number;
  readonly onGranted: () => void;
  isHeld: boolean;
}
