import type { Address } from "./address";
import { type Avoidance, onLeaving, TRIAL_MS } from "./policy";

/** How an address has failed: it is still silent, or has taken this long to fail. */
export interface Setback {
  isSilent: boolean;
  waitedMs: number;
}

interface Departure extends Avoidance {
  until: number;
  returnedAt?: number;
}

const usedMs = (departure: Departure | undefined, now: number) =>
  now - (departure?.returnedAt ?? now);

/** The nodes that the client has left, and why. The other addresses of a node share its fate. */
export class Departures {
  readonly #byNode = new Map<string, Departure>();

  /** Returns the pause for which the node is avoided. */
  add({ nodeKey }: Address, setback: Setback, now: number): number {
    const last = this.#byNode.get(nodeKey);
    const avoidance = onLeaving({
      ...setback,
      lastPauseMs: last?.pauseMs ?? 0,
      isAvoided: !!last && now < last.until,
      usedMs: usedMs(last, now),
    });
    this.#byNode.set(nodeKey, { ...avoidance, until: now + avoidance.pauseMs });
    return avoidance.pauseMs;
  }

  keepOnly(addresses: Address[]) {
    for (const key of this.#byNode.keys()) {
      if (!addresses.some(({ nodeKey }) => nodeKey === key)) this.#byNode.delete(key);
    }
  }

  noteReturn({ nodeKey }: Address, now: number) {
    const departure = this.#byNode.get(nodeKey);
    if (departure) departure.returnedAt ??= now;
  }

  isAvoided({ nodeKey }: Address, now: number): boolean {
    return now < (this.#byNode.get(nodeKey)?.until ?? now);
  }

  /** Whether the node was left for a stall, and has not passed its trial since. */
  hasStalled({ nodeKey }: Address, now: number): boolean {
    const departure = this.#byNode.get(nodeKey);
    return !!departure?.hasStalled && usedMs(departure, now) < TRIAL_MS;
  }
}
