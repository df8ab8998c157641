import type { Endpoint } from "./endpoint";
import type { Problem } from "./errors";
import type { Pool } from "./pool";
import type { Reply } from "./request";

const NODE_HEDGE_MS = 2000;
const PROXY_HEDGE_MS = 500;
/** A node that answers probes is working on the request, unless the connection has died. */
const LIVE_NODE_HEDGE_MS = 10_000;
const LOSSY_HEDGE_MS_MIN = 10;
const LOSSY_BODY_BYTES_MAX = 64 << 10;
const LOSSY_FOR_MS = 30_000;
export const SURVEY_REQUESTS = 5;
const ROUND_TRIPS_MAX = 4 * SURVEY_REQUESTS;

/** One IP address of an endpoint, and what the client has heard from it. */
export class Address {
  /** A node of the client's cluster has responded, and nothing has gone wrong since. */
  isUp = false;
  /** Why the address is down. It is neither up nor down before its first probe. */
  problem?: Problem;
  failedAt = -Infinity;
  /** The number of failures since it was last up. */
  failures = 0;
  heardAt = -Infinity;
  probedAt = -Infinity;
  /** A proxy at this address replaces the id of every request. */
  replacesIds = false;
  isProxy = false;
  /** Of its last probes. */
  roundTripsMs: number[] = [];
  #node?: string;
  #usualMs?: number;
  #losesRequestsUntil = 0;

  constructor(readonly endpoint: Endpoint, readonly ip: string, readonly pool: Pool) {}

  get name(): string {
    return this.endpoint.name;
  }

  get distanceMs(): number {
    return Math.min(...this.roundTripsMs);
  }

  noteRoundTrip(ms: number) {
    if (this.roundTripsMs.push(ms) > ROUND_TRIPS_MAX) this.roundTripsMs.shift();
  }

  /** Takes note of the response of a node. */
  noteResponse(reply: Reply) {
    const node = reply.headers["multiraft-served-by"];
    this.#node ??= node;
    this.isProxy ||= node !== this.#node || "server" in reply.headers || "via" in reply.headers;
  }

  /** An attempt that has been silent for less time is probably just waiting for its turn. */
  get overdueMs(): number {
    return 3 * (this.#usualMs ?? 0);
  }

  noteResponseTime(ms: number) {
    this.#usualMs = this.#usualMs === undefined ? ms : this.#usualMs + (ms - this.#usualMs) / 8;
  }

  noteLostRequest(now: number) {
    this.#losesRequestsUntil = now + LOSSY_FOR_MS;
  }

  losesRequests(now: number): boolean {
    return now < this.#losesRequestsUntil;
  }

  /** While a node is heard from, a copy of a request would only repeat its work. */
  trustedUntil(silentSince: number, longestMs: number, now: number, isLongWork = false): number {
    if (this.isProxy || this.problem || this.losesRequests(now)) return -Infinity;
    const until = this.heardAt + Math.min(NODE_HEDGE_MS, longestMs);
    if (isLongWork) return until;
    return Math.min(until, silentSince + Math.min(LIVE_NODE_HEDGE_MS, longestMs));
  }

  /** The silence after which a call sends its first hedge. */
  hedgeMs(bodyBytes: number, now: number): number {
    if (this.losesRequests(now) && bodyBytes <= LOSSY_BODY_BYTES_MAX) {
      return Math.max(LOSSY_HEDGE_MS_MIN, Math.min(this.overdueMs, PROXY_HEDGE_MS));
    }
    return this.isProxy ? PROXY_HEDGE_MS : NODE_HEDGE_MS;
  }
}
