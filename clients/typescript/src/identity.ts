import type { Address } from "./address";
import type { Endpoint } from "./endpoint";

const REPLACEMENT_PROBES_MIN = 5;
const REPLACEMENT_MS_MIN = 2000;

/** The probes in a row in which an address has reported the same cluster. */
interface Reports {
  id: string;
  count: number;
  firstAt: number;
  lastAt: number;
}

/** Decides which cluster is the client's. */
export class Identity {
  /** Counts how often the client has followed a replacement of its cluster. */
  era = 0;
  readonly isNamed: boolean;
  readonly #reports = new WeakMap<Address, Reports>();
  #confirmedAt = -Infinity;

  /** `id` stays undefined for as long as the nodes have no cluster yet. */
  constructor(public id?: string) {
    this.isNamed = id !== undefined;
  }

  /** Returns whether a response that names this cluster may be used. */
  admit(id: string, now: number): boolean {
    if (id !== (this.id ??= id)) return false;
    this.#confirmedAt = now;
    return true;
  }

  noteProbe(address: Address, id: string, now: number) {
    const known = this.#reports.get(address);
    const earlier = known?.id === id && known.firstAt > this.#confirmedAt ? known : undefined;
    const count = (earlier?.count ?? 0) + 1;
    this.#reports.set(address, { id, count, firstAt: earlier?.firstAt ?? now, lastAt: now });
  }

  /** Returns the cluster that most addresses report, or the first in a tie, with their number. */
  favourite(addresses: Address[]): { id?: string; votes: number } {
    const ids = addresses.flatMap((address) => this.#reports.get(address)?.id ?? []);
    let best: { id?: string; votes: number } = { votes: 0 };
    for (const id of ids) {
      const votes = ids.filter((other) => other === id).length;
      if (votes > best.votes) best = { id, votes };
    }
    return best;
  }

  /** Changes to the cluster `id` if it has replaced the client's at all given endpoints. */
  follow(id: string, given: Endpoint[]): boolean {
    const hasMoved = (address: Address) => {
      const reports = this.#reports.get(address);
      return reports?.id === id && reports.firstAt > this.#confirmedAt &&
        reports.count >= REPLACEMENT_PROBES_MIN &&
        reports.lastAt - reports.firstAt >= REPLACEMENT_MS_MIN;
    };
    // A name such as localhost often has a second address, at which nothing has ever listened.
    const isReplaced = ({ addresses }: Endpoint) =>
      addresses.some(hasMoved) && addresses.every((a) => hasMoved(a) || a.heardAt === -Infinity);
    if (this.isNamed || !given.every(isReplaced)) return false;
    this.id = id;
    this.era++;
    return true;
  }
}
