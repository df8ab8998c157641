import { type Address, SURVEY_REQUESTS } from "./address";
import { Attempt, type Sender } from "./attempt";
import {
  ADDRESSES_AT_ONCE, EQUAL_MS, isClearlyNearer, nextSurveyPauseMs, SURVEY_PAUSE_MS_MIN,
} from "./policy";
import type { Reply, Request } from "./request";

const READYZ: Request =
  { method: "GET", path: "/readyz", headers: {}, isAnonymous: true, isProbe: true };
const SURVEY_MS_MAX = 2000;

const isUsable = (address: Address) => address.isUp && address.endpoint.addresses.includes(address);

/** Returns those of the addresses that are equally near. */
export function nearest(addresses: Address[]): Address[] {
  const leastMs = Math.min(...addresses.map(({ distanceMs }) => distanceMs));
  return addresses.filter(({ distanceMs }) => distanceMs <= leastMs + EQUAL_MS);
}

export interface SurveyOwner {
  readonly sender: Sender;
  current?: Address;
  /** The addresses to which the client may move. */
  destinations(): Address[];
  /** Takes note of a successful probe. */
  accept(reply: Reply): void;
}

/**
 * Measures the distances of the addresses, and moves the client to one that is clearly nearer. Its
 * failures mark no address as down.
 */
export class Survey {
  readonly #open = new Set<Attempt>();
  /** Of the complete measurements. */
  readonly #mediansMs = new Map<Address, number>();
  #timer?: NodeJS.Timeout;
  #dueAt?: number;
  #pauseMs = SURVEY_PAUSE_MS_MIN;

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
    const currentMs = owner.current?.distanceMs ?? 0;
    const nearer = nearest([...this.#mediansMs].flatMap(([address, medianMs]) =>
      isUsable(address) && isClearlyNearer(medianMs, currentMs) ? [address] : []));
    this.#mediansMs.clear();
    if (nearer.length === 0) return;
    owner.current = nearer[Math.floor(Math.random() * nearer.length)];
  }
}
