// What a transaction does between a conflict and its next run. clients/README.md has the rule.
import type { Bounds } from "./bounds";
import { Cover, Footprint, type Selector } from "./footprint";
import { refresh, Refreshed, Reservation } from "./refresh";
import type { Limits } from "./request";
import type { Routes } from "./routes";
import { performance } from "./timers";

const RESERVE_FROM_CONFLICT = 2;
const RESERVE_ALL_FROM_CONFLICT = 16;
const RESERVE_PART_FROM_STREAK = 3;
const RESERVATION_MARGIN_MS = 50;
const RESERVATION_MS_MAX = 2000;

/** How long a run has waited for one request, and what that request has read. */
export interface Wait {
  ms: number;
  spans: Bounds[];
}

/** A run that has ended in a conflict. */
export interface LostRun {
  used: Footprint;
  hasWrites: boolean;
  /** The time of its function and of the retry hook. */
  ms: number;
  waits: Wait[];
}

/** The conflicts of one call of `transact` with one cluster. */
export class Contention {
  readonly era: number;
  /** For the next run. */
  refreshed = new Refreshed();
  /** It may be held, so it has to be ended. */
  reservation?: Reservation;
  #conflicts = 0;
  #reservedConflicts = 0;
  /** So many of the latest runs have had stable keys. */
  #streak = 0;
  #previous = new Footprint();
  #history = new Footprint();

  constructor(private readonly routes: Routes, private readonly beganAt: number) {
    this.era = routes.caller.era;
  }

  /** Prepares the next run, and returns whether it can start without a pause. */
  async afterConflict(run: LostRun, limits: Limits): Promise<boolean> {
    if (this.routes.group !== undefined) return false; // Only the sharded keyspace has refreshes.
    this.#conflicts++;
    if (this.refreshed.isReserved) this.#reservedConflicts++;
    this.refreshed = new Refreshed();
    await this.release();
    const shouldReserve = this.#conflicts >= RESERVE_FROM_CONFLICT;
    const selectors = this.#select(run, shouldReserve);
    if (selectors.length === 0) return false;
    if (shouldReserve) this.reservation = new Reservation(selectors);
    const reserve = this.reservation && {
      id: this.reservation.id,
      ms: this.#reservationMs(selectors, run),
      age_ms: Math.floor(performance.now() - this.beganAt),
    };
    const refreshed = await refresh(this.routes, selectors, limits, !run.hasWrites, reserve);
    if (!refreshed) {
      await this.release();
      return false;
    }
    if (!refreshed.isReserved) this.reservation = undefined;
    const isReady = refreshed.isReserved || this.#conflicts < RESERVE_FROM_CONFLICT;
    // A consistent result ends a run without writes, however much it has aged in the pause.
    if (isReady || (refreshed.isConsistent && !run.hasWrites)) this.refreshed = refreshed;
    return isReady;
  }

  /** A commit has ended the reservation in the ranges that it has reached. */
  afterWrite(named: Footprint) {
    const cover = named.cover();
    if (this.reservation?.selectors.every((s) => cover.contains(s))) this.reservation = undefined;
  }

  async release() {
    const { reservation } = this;
    this.reservation = undefined;
    await reservation?.release(this.routes, this.era);
  }

  #select({ used, hasWrites }: LostRun, shouldReserve: boolean): Selector[] {
    const previous = this.#previous;
    const all = this.#history.joined(used);
    this.#previous = used;
    this.#history = all.fitsARefresh ? all : used;
    if (!shouldReserve) return used.reads().selectors();
    if (!hasWrites) return this.#history.reads().selectors();
    if (this.#conflicts >= RESERVE_ALL_FROM_CONFLICT) return this.#history.selectors();
    const stable = used.sharedWith(previous);
    const selectors = stable.selectors(this.#history);
    this.#streak = selectors.length > 0 ? this.#streak + 1 : 0;
    // A function that picks its keys at random repeats some by chance, which is no pattern.
    const isSame = stable.reads().selectors().length === used.reads().selectors().length;
    return isSame || this.#streak >= RESERVE_PART_FROM_STREAK ? selectors : [];
  }

  #reservationMs(selectors: Selector[], { ms, waits }: LostRun): number {
    const supplied = new Cover(selectors);
    for (const wait of waits) {
      if (wait.spans.every((span) => supplied.contains(span))) ms -= wait.ms;
    }
    const neededMs = Math.floor(2 * Math.max(ms, 0)) + RESERVATION_MARGIN_MS;
    return Math.min(neededMs * 2 ** this.#reservedConflicts, RESERVATION_MS_MAX);
  }
}
