import { type Address, SURVEY_REQUESTS } from "./address";
import { Attempt, type Sender } from "./attempt";
import type { Departures } from "./departures";
import {
  ADDRESSES_AT_ONCE, EQUAL_MS, isClearlyNearer, nextSurveyPauseMs, spreads, SURVEY_PAUSE_MS_MIN,
} from "./policy";
import type { Reply, Request } from "./request";
import { clearTimeout, performance, queueMicrotask, setTimeout } from "./timers";

const READYZ: Request =
  { method: "GET", path: "/readyz", headers: {}, isAnonymous: true, isProbe: true };
const SURVEY_MS_MAX = 2000;

const isUsable = (address: Address) => address.isUp && address.endpoint.addresses.includes(address);

const leastMsOf = (addresses: Address[]) => Math.min(...addresses.map((a) => a.distanceMs));

/** Returns those of the addresses that are equally near. */
export function nearest(addresses: Address[]): Address[] {
  const leastMs = leastMsOf(addresses);
  return addresses.filter(({ distanceMs }) => distanceMs <= leastMs + EQUAL_MS);
}

export interface SurveyOwner {
  readonly sender: Sender;
  readonly current?: Address;
  readonly departures: Departures;
  rank(address: Address): number;
  /** Moves the client to the nearest of these addresses. */
  moveTo(addresses: Address[], now: number): void;
  /** The addresses to which the client may move. */
  destinations(): Address[];
  /** Takes note of a successful probe. */
  accept(reply: Reply): void;
}

/**
 * Measures the distances of the addresses, and moves the client to a nearer or preferred node. Its
 * failures mark no address as down.
 */
export class Survey {
  readonly #open = new Set<Attempt>();
  /** Of the complete measurements. */
  readonly #mediansMs = new Map<Address, number>();
  #timer?: NodeJS.Timeout;
  #dueAt?: number;
  #pauseMs = SURVEY_PAUSE_MS_MIN;
  #count = 0;

  constructor(private readonly owner: SurveyOwner) {}

  startIfDue(current: Address, now: number) {
    this.#dueAt ??= now + this.#pauseMs;
    if (now < this.#dueAt || this.#open.size > 0) return;
    const others = this.owner.destinations().filter((address) => address !== current);
    if (others.length === 0 || !this.owner.sender.identity.id) return this.#conclude();
    this.#timer = setTimeout(() => this.stop(), SURVEY_MS_MAX).unref();
    // The idle connection to the current address is for the call that is about to start.
    this.#measure(current, [], true);
    while (others.length > 0 && this.#open.size < ADDRESSES_AT_ONCE) {
      this.#measure(others.splice(Math.floor(Math.random() * others.length), 1)[0]!, []);
    }
  }

  /** Lets the client return soon after the pause for which it avoids a node. */
  hasten(pauseMs: number, now: number) {
    this.#pauseMs = Math.min(this.#pauseMs, pauseMs);
    this.#dueAt &&= Math.min(this.#dueAt, now + pauseMs);
  }

  /** Node.js cannot exit while a socket is connecting. */
  noteIdle() {
    for (const each of this.#open) if (each.connection?.socket.connecting) this.#drop(each);
  }

  stop() {
    for (const attempt of this.#open) this.#drop(attempt);
  }

  #drop(attempt: Attempt) {
    attempt.close();
    this.#open.delete(attempt);
    if (this.#open.size === 0) this.#conclude();
  }

  #measure(address: Address, timesMs: number[], needsNewConnection = false) {
    const now = performance.now();
    const route = { address, needsNewConnection };
    // The connection returns to its pool only after this callback.
    const onEnd = (reply: Reply, attempt: Attempt) =>
      queueMicrotask(() => this.#onReply(reply, attempt, timesMs));
    this.#open.add(new Attempt(this.owner.sender, route, READYZ, now, now + SURVEY_MS_MAX, onEnd));
  }

  #onReply(reply: Reply, attempt: Attempt, timesMs: number[]) {
    if (!this.#open.has(attempt)) return;
    const { address, headers, status } = reply;
    if (status === 503) address.roundTripsMs = [];
    if (!reply.problem && headers["multiraft-cluster"] === this.owner.sender.identity.id) {
      const ms = reply.endedAt - attempt.startedAt;
      address.noteRoundTrip(ms);
      if (timesMs.push(ms) < SURVEY_REQUESTS) {
        this.#measure(address, timesMs);
      } else {
        address.replacesIds = (headers["x-request-id"] ?? attempt.id) !== attempt.id;
        this.owner.accept(reply);
        this.#mediansMs.set(address, timesMs.sort((a, b) => a - b)[SURVEY_REQUESTS >> 1]!);
      }
    }
    this.#drop(attempt);
  }

  #conclude() {
    const { owner } = this;
    const now = performance.now();
    clearTimeout(this.#timer);
    this.#pauseMs = nextSurveyPauseMs(this.#pauseMs);
    this.#dueAt = now + this.#pauseMs;
    const better = owner.current ? this.#betterThan(owner.current, now) : [];
    this.#mediansMs.clear();
    this.#count++;
    if (better.length > 0) owner.moveTo(better, now);
  }

  #betterThan(current: Address, now: number): Address[] {
    const { owner } = this;
    const usable = [...this.#mediansMs.keys()]
      .filter((address) => isUsable(address) && !owner.departures.isAvoided(address, now));
    const nearer =
      usable.filter((a) => isClearlyNearer(this.#mediansMs.get(a)!, current.distanceMs));
    if (nearer.length > 0) return nearer;
    return usable.filter((address) => spreads({
      surveys: this.#count,
      distanceMs: address.distanceMs,
      leastMs: leastMsOf([current, ...usable]),
      outranks: owner.rank(address) > owner.rank(current),
    }));
  }
}
