import { LockLost } from "./errors";
import { clearTimeout, performance, setTimeout, wallClock } from "./timers";

/** Timers stop while the machine is suspended, so the wall clock is read at this interval. */
const CHECK_MS = 1000;

/** A time by both clocks. The monotonic one stops during a suspend, and the other can go back. */
export interface Moment {
  monotonic: number;
  wall: number;
}

export const moment = (): Moment => ({ monotonic: performance.now(), wall: wallClock.now() });

export const msSince = ({ monotonic, wall }: Moment) =>
  Math.max(performance.now() - monotonic, wallClock.now() - wall);

/** The time for which a lock is held. It ends by the clock, and depends on no I/O. */
export class Tenure {
  readonly #controller = new AbortController();
  readonly signal: AbortSignal = this.#controller.signal;
  #renewed?: Moment;
  #timer?: NodeJS.Timeout;
  #hasEnded = false;

  constructor(private readonly lengthMs: number) {
    // The timer cannot run while the event loop is blocked, so the signal also reads the clock.
    for (const name of ["aborted", "reason", "throwIfAborted"]) {
      const get = (): unknown => {
        this.#check();
        return Reflect.get(AbortSignal.prototype, name, this.signal);
      };
      Object.defineProperty(this.signal, name, { get, configurable: true });
    }
  }

  get leftMs(): number {
    return this.#renewed ? this.lengthMs - msSince(this.#renewed) : Infinity;
  }

  /** Starts or extends the tenure from when a successful write was sent, unless it has ended. */
  renew(sent: Moment) {
    this.#check();
    this.#renewed = sent;
    this.#watchClock();
  }

  end(reason: string) {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    clearTimeout(this.#timer);
    const detail = `the lock is not held, because ${reason}`;
    this.#controller.abort(new LockLost("lock_lost", detail));
  }

  #check() {
    if (this.leftMs <= 0) this.end("it was not renewed in time");
  }

  #watchClock() {
    clearTimeout(this.#timer);
    this.#check();
    if (this.#hasEnded) return;
    const ms = Math.ceil(Math.min(this.leftMs, CHECK_MS));
    this.#timer = setTimeout(() => this.#watchClock(), ms).unref();
  }
}
