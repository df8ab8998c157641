import type { Endpoint } from "./endpoint";
import type { Problem } from "./errors";
import { LOSS_MEMORY_MS } from "./policy";
import type { Pool } from "./pool";
import type { Reply } from "./request";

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
  /** Its usual response time, or 0 until it has served an attempt. */
  usualMs = 0;
  #node?: string;
  #losesRequestsUntil = 0;

  constructor(readonly endpoint: Endpoint, readonly ip: string, readonly pool: Pool) {}

  get name(): string {
    return this.endpoint.name;
  }

  /** The same for all addresses of a node. A proxy counts as a node of its own. */
  get nodeKey(): string {
    return (!this.isProxy && this.#node) || `${this.name} at ${this.ip}`;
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

  noteLostRequest(now: number) {
    this.#losesRequestsUntil = now + LOSS_MEMORY_MS;
  }

  losesRequests(now: number): boolean {
    return now < this.#losesRequestsUntil;
  }
}
