import { unavailable } from "./errors";
import { type Address, parseAddress } from "./settings";
import type { Attempt, Request } from "./transport";

/** The current endpoint is checked, and the list of nodes is read, again after this time. */
const REFRESH_MS = 60_000;
/** Suspect endpoints are tried again after this many failures in a row. */
const FAILURES_BEFORE_SUSPECTS = 3;
const LEARNED_ENDPOINTS_MAX = 8;

export class Endpoint {
  readonly host: string;
  readonly port: number;
  readonly name: string;
  /** By the wall clock, because the monotonic clock stops during a suspend. 0 after a failure. */
  checkedAt = 0;
  failedAt = 0;
  /** It has timed out or failed its check, so trying it may be slow. */
  isSuspect = false;

  /** `clusterId` is that of the cluster that has named this endpoint, unless the user gave it. */
  constructor({ host, port }: Address, readonly clusterId?: string) {
    this.host = host;
    this.port = port;
    this.name = host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
  }

  get needsCheck(): boolean {
    return Math.abs(Date.now() - this.checkedAt) > REFRESH_MS;
  }
}

/** Sends one attempt to an endpoint that is already chosen. */
type Send = (request: Request) => Promise<Attempt>;

const getJson = (path: string): Request => ({ method: "GET", path, headers: {}, expects: "json" });
const idIn = (attempt: Attempt) => (attempt.json as { id?: string } | undefined)?.id;

/**
 * What a client knows about its cluster: the endpoints and the time. All calls use the same
 * endpoint until it fails, so that only the calls in progress wait for a frozen node.
 */
export class Cluster {
  readonly given: Endpoint[];
  current: Endpoint;
  wasReached = false;
  #learned: Endpoint[] = [];
  #failures = 0;
  #nextDiscovery = 0;
  #clockOffsetMs?: number;

  constructor(addresses: Address[]) {
    this.given = addresses.map((address) => new Endpoint(address));
    this.current = this.given[0]!;
  }

  /** The cluster's time in milliseconds, or undefined below cluster version 4. */
  now(): number | undefined {
    return this.#clockOffsetMs && Math.floor(this.#clockOffsetMs + performance.now());
  }

  get needsDiscovery(): boolean {
    return performance.now() >= this.#nextDiscovery;
  }

  noteResponse(attempt: Attempt) {
    this.#failures = 0;
    this.#learnTime(attempt);
  }

  /** Moves on to the endpoint whose last failure is the oldest. */
  noteFailure(endpoint: Endpoint, hasTimedOut: boolean) {
    if (endpoint !== this.current) return; // Another call has already moved on.
    const hasFailedCheck = endpoint.checkedAt === 0;
    endpoint.checkedAt = 0;
    endpoint.failedAt = performance.now();
    endpoint.isSuspect = hasTimedOut || hasFailedCheck;
    const triesSuspects = ++this.#failures >= FAILURES_BEFORE_SUSPECTS;
    let candidates = [...this.given, ...this.#learned].filter((e) => triesSuspects || !e.isSuspect);
    // If one learned endpoint is out of reach, as behind NAT, the others probably are too.
    if (candidates.length === 0 || (endpoint.clusterId && hasFailedCheck)) candidates = this.given;
    this.current = candidates.reduce((best, e) => (e.failedAt < best.failedAt ? e : best));
  }

  /**
   * Makes sure that a node of our cluster responds at the endpoint, and learns the cluster's time.
   * A write that was sent to a frozen node instead would have an unknown outcome.
   */
  async check(endpoint: Endpoint, send: Send): Promise<Attempt> {
    const probe = await send({ method: "GET", path: "/livez", headers: {}, isAnonymous: true });
    if (probe.problem) return probe;
    if (endpoint.clusterId) {
      // From where the client runs, a private address may lead to another cluster.
      const info = await send(getJson("/v1/cluster"));
      if (info.status && idIn(info) !== endpoint.clusterId) {
        const detail = `${endpoint.name} has not confirmed that it is in this cluster`;
        info.problem = unavailable("unreachable", detail);
      }
      if (info.problem) return info;
    }
    endpoint.checkedAt = Date.now();
    endpoint.isSuspect = false;
    this.wasReached = true;
    this.#learnTime(probe);
    return probe;
  }

  /** Learns the other nodes from the one at the endpoint. */
  async discover(endpoint: Endpoint, send: Send): Promise<Attempt> {
    this.#nextDiscovery = performance.now() + 5000; // This holds if the discovery fails.
    const info = await send(getJson("/v1/cluster"));
    // The user lacks the role monitor, and each refusal adds a line to the audit log.
    if (info.status === 403) this.#nextDiscovery += 86_400_000;
    const id = idIn(info);
    if (!id) return info;
    const list = await send(getJson("/v1/nodes"));
    if (list.problem) return list;
    const { nodes } = list.json as { nodes: { api_address: string; self: boolean }[] };
    const learned = [];
    // The responding node comes last, because it is probably our endpoint under another name.
    for (const node of nodes.sort((a, b) => Number(a.self) - Number(b.self))) {
      const address = parseAddress(node.api_address);
      if (!address) continue;
      if (["", "0.0.0.0", "::"].includes(address.host)) address.host = endpoint.host;
      const found = new Endpoint(address, id);
      if (this.given.some((e) => e.name === found.name)) continue;
      learned.push(this.#learned.find((e) => e.name === found.name && e.clusterId === id) ?? found);
    }
    this.#learned = learned.slice(0, LEARNED_ENDPOINTS_MAX);
    this.#nextDiscovery = performance.now() + REFRESH_MS;
    return list;
  }

  #learnTime({ headers }: Attempt) {
    const time = Number(headers["multiraft-time"]);
    if (time > 0) this.#clockOffsetMs = time - performance.now();
  }
}
