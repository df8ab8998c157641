import type { Socket } from "node:net";
import type { Address } from "./address";
import { type Route, Sender } from "./attempt";
import { Clock } from "./clock";
import { Departures, type Setback } from "./departures";
import { Directory, REFRESH_MS } from "./directory";
import { type Problem, Unavailable, unavailable } from "./errors";
import { Identity } from "./identity";
import { ADDRESSES_AT_ONCE, type Damage, FRESH_MS, PROBE_AFTER_MS } from "./policy";
import { Probe, type ProbeOwner } from "./probe";
import { noResponse, wrongCluster } from "./problems";
import type { Reply } from "./request";
import type { Settings } from "./settings";
import { nearest, Survey, type SurveyOwner } from "./survey";
import { clearTimeout, performance, queueMicrotask, setTimeout } from "./timers";
import { afterIo } from "./waiting";

/** A call that waits for an address repeats `search` at this interval. */
export const SEARCH_MS = 100;
/** How long the choice of the cluster, and of the address, waits after the first response. */
const VOTE_MS = 250;
const CHOICE_MS = 20;
/** How long a call waits for the probe of a better node than those that are known to be up. */
const ALTERNATIVE_MS = 250;
/** An address whose stream has died is down if nothing else was heard within this time. */
const DEAD_STREAM_MS = 3000;
/** While calls have trouble, the other addresses are probed at these intervals. */
const SPARE_PROBE_MS = 1000;
const DOWN_PROBE_MS = 5000;
const LOOKUP_RETRY_MS = 1000;
/** How long a probe or a survey may go on connecting after the last call has ended. */
const IDLE_MS = 50;

const WRONG_SETTINGS = ["unreachable", "tls", "unknown_host", "upgrade_needed"];

/** The calls of a client, as far as the cluster knows them. */
export interface Calls {
  /** Whether the application waits for no call. */
  isIdle(): boolean;
  /** Tells the calls that the state of an address, or the cluster, has changed. */
  wake(): void;
}

const isFresh = (address: Address, now: number) => address.isUp && now - address.heardAt < FRESH_MS;
const isGiven = ({ endpoint }: Address) => !endpoint.isLearned;

/** Prefers the addresses that the application has given. */
function pickRandom(addresses: Address[]): Address | undefined {
  const preferred = addresses.some(isGiven) ? addresses.filter(isGiven) : addresses;
  return preferred[Math.floor(Math.random() * preferred.length)];
}

/** The last attempt of a call that has failed or been silent at an address. */
export interface Visit extends Setback {
  address: Address;
  startedAt: number;
}

/** Keeps the health of the addresses across calls, and chooses the address for each attempt. */
export class Cluster implements ProbeOwner, SurveyOwner {
  readonly identity: Identity;
  readonly sender: Sender;
  clock = new Clock();
  current?: Address;
  readonly departures = new Departures();
  readonly #sockets = new Set<Socket>();
  readonly #directory: Directory;
  readonly #probes = new Map<Address, Probe>();
  readonly #survey = new Survey(this);
  readonly #suspects = new Set<Address>();
  /** The successful probes that wait for the choice of the cluster. Undefined after that choice. */
  #ballots?: Map<Address, Reply>;
  #searchedAt = -Infinity;
  #usedSince = -Infinity;
  #timer?: NodeJS.Timeout;
  #idleTimer?: NodeJS.Timeout;
  #isUpdatePending = false;
  #wasReached = false;
  #isClosed = false;

  constructor(settings: Settings, private readonly calls: Calls) {
    const { endpoints, credentials, clusterId, discovery } = settings;
    this.identity = new Identity(clusterId);
    this.sender = new Sender(credentials, this.identity);
    this.#directory =
      new Directory(endpoints, discovery, this.sender, this.#sockets, this.#changed);
    if (!this.identity.isNamed) this.#ballots = new Map();
  }

  close() {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    clearTimeout(this.#idleTimer);
    this.#survey.stop();
    this.#directory.close();
    for (const probe of this.#probes.values()) probe.end();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Returns where an attempt should go, unless it has to wait. The latest visit is the last. */
  route(visits: readonly Visit[], now: number): Route | undefined {
    const { current } = this;
    if (!current) return undefined;
    this.#directory.refresh(current, now);
    if (!this.#isClosed) this.#survey.startIfDue(current, now);
    const isNew = ({ nodeKey }: Address) => !visits.some((v) => v.address.nodeKey === nodeKey);
    if (isNew(current)) return { address: current };
    const last = visits.at(-1)!.address;
    const others = this.#directory.addresses.filter((a) => a !== last && isFresh(a, now));
    const isWelcome = (address: Address) => !this.departures.isAvoided(address, now);
    const isBest = (address: Address) => isNew(address) && isWelcome(address);
    const best = pickRandom(others.filter(isBest));
    if (best) return { address: best };
    if (others.length > 0 && now < this.#awaitedUntil(isBest)) return undefined;
    const elsewhere = others.filter(({ nodeKey }) => nodeKey !== last.nodeKey);
    const address = pickRandom(elsewhere.filter(isNew)) ??
      pickRandom(elsewhere.filter(isWelcome)) ?? pickRandom(elsewhere) ?? pickRandom(others);
    return address ? { address } : { address: current, needsNewConnection: true };
  }

  rank({ nodeKey }: Address): number {
    return this.#directory.rank(nodeKey);
  }

  moveTo(addresses: Address[], now: number) {
    const isNotReady = this.current?.distanceMs === Infinity;
    if (isNotReady) this.#avoid(this.current!, { isSilent: false, waitedMs: 0 }, now);
    const [favourite] = nearest(addresses).sort((a, b) => this.rank(b) - this.rank(a));
    this.#use(favourite!, now);
  }

  /** An early hedge helps only if there is another node. */
  hasStalled(address: Address, now: number): boolean {
    return this.departures.hasStalled(address, now) &&
      this.#directory.addresses.some(({ isUp, nodeKey }) => isUp && nodeKey !== address.nodeKey);
  }

  destinations(): Address[] {
    for (const endpoint of this.#directory.endpoints) endpoint.refresh(REFRESH_MS, this.#changed);
    return this.#directory.addresses;
  }

  /** Starts the lookups and probes that a call needs if it lacks an address or the time. */
  search(now: number) {
    this.#searchedAt = now;
    if (this.current) return this.#probeIfDue(this.current, now);
    for (const endpoint of this.#directory.endpoints) {
      endpoint.refresh(this.#wasReached ? LOOKUP_RETRY_MS : SEARCH_MS, this.#changed);
    }
    this.#probeAll(now, (address) => !isFresh(address, now) && !this.#ballots?.has(address));
  }

  isSearching(): boolean {
    return performance.now() - this.#searchedAt < 3 * SEARCH_MS;
  }

  /** Why there is no address. What a node or a TLS handshake has said explains the most. */
  problem(): Problem {
    const { given } = this.#directory;
    const problems = given.flatMap(({ addresses, problem }) =>
      addresses.length > 0 ? addresses.map((a) => a.problem ?? noResponse(a)) : problem ?? []);
    const slowLookup = `the lookup of ${given[0]!.name} has timed out; check the name servers`;
    return problems.find(({ code }) => code !== "unreachable" && code !== "no_response") ??
      problems[0] ?? unavailable("unreachable", slowLookup);
  }

  /** Whether no node was ever reached, and all endpoints have refused the client since `time`. */
  hasWrongSettings(time: number): boolean {
    const refuses = ({ problem, failedAt, failures }: Address) =>
      problem && failedAt >= time && (problem.kind !== Unavailable ||
        WRONG_SETTINGS.includes(problem.code) ||
        // Behind a proxy, only one of several nodes may belong to another cluster.
        (problem.code === "wrong_cluster" && failures >= 5));
    return !this.#wasReached && this.#directory.given.every(({ addresses, lookedUpAt }) =>
      addresses.length > 0 ? addresses.every(refuses) : lookedUpAt >= time);
  }

  /** Takes note of the end of any attempt of a call. */
  noteReply(reply: Reply, damage?: Damage) {
    const { address, problem, status, endedAt } = reply;
    if (status) {
      address.noteResponse(reply);
      this.clock.learn(reply);
      if (!address.isUp) this.#setUp(address);
    } else if (damage?.address === "down") {
      this.#setDown(address, problem!);
    } else if (damage?.address === "probe") {
      this.#probeIfDue(address, endedAt);
    } else {
      this.noteSilence(address, endedAt); // The address still owes a response.
    }
    if (problem?.kind === Unavailable) this.#probeSpares(endedAt);
  }

  /**
   * `address` has served a call after these visits. One from before the choice of the current
   * address does not count, or each call that an election has delayed would move the client again.
   */
  noteRescue(address: Address, visits: readonly Visit[], now: number) {
    if (address === this.current || !address.endpoint.addresses.includes(address)) return;
    const visit = visits.find((v) => v.address === this.current && v.startedAt >= this.#usedSince);
    if (!visit) return;
    if (visit.address.nodeKey !== address.nodeKey) this.#avoid(visit.address, visit, now);
    this.#use(address, now);
  }

  /** A request has been unanswered since `time`. Its call may have ended meanwhile. */
  noteSilence(address: Address, time: number) {
    const now = performance.now();
    if (now - time >= PROBE_AFTER_MS) this.#probeSpares(now);
    if (this.#suspects.has(address)) return;
    this.#suspects.add(address);
    const { heardAt } = address;
    afterIo(Math.max(time, heardAt) + PROBE_AFTER_MS - now, () => {
      this.#suspects.delete(address);
      if (address.heardAt !== heardAt) return;
      this.#probe(address);
      this.#probeSpares(performance.now());
    }).unref();
  }

  /** A watch has been silent for so long that its address must pass a probe before it is used. */
  noteDeadStream(address: Address) {
    address.pool.closeIdle();
    const isSilent = performance.now() - address.heardAt > DEAD_STREAM_MS;
    if (isSilent) this.#setDown(address, noResponse(address));
  }

  /** On a busy machine, a call may end before Node.js reports a connection that started with it. */
  noteIdle() {
    this.#idleTimer ??= setTimeout(() => {
      this.#idleTimer = undefined;
      if (this.calls.isIdle()) this.#letProcessExit();
    }, IDLE_MS).unref();
  }

  /**
   * Gives up the probes that would keep the process from exiting, unless they may still decide
   * something. If one is overdue, all end together, because they could otherwise overlap for ever.
   */
  #letProcessExit() {
    this.#survey.noteIdle();
    if (this.#probes.size === 0) return;
    const connecting = [...this.#probes.values()].filter((probe) => probe.holdsProcess);
    const isHopeless = !this.current && connecting.some((probe) => probe.isOverdue);
    for (const probe of connecting) {
      if (!isHopeless && (!this.current || this.current === probe.address)) continue;
      probe.address.probedAt = performance.now();
      probe.end();
    }
  }

  onOverdue(address: Address) {
    address.pool.closeIdle();
    this.#setDown(address, noResponse(address));
    if (this.calls.isIdle()) this.#letProcessExit();
  }

  onProbeEnd(address: Address, reply?: Reply) {
    this.#probes.delete(address);
    this.#changed();
    if (!reply) return;
    if (reply.problem) return this.#setDown(address, reply.problem);
    const clusterId = reply.headers["multiraft-cluster"];
    if (clusterId) this.identity.noteProbe(address, clusterId, reply.endedAt);
    if (this.#ballots) this.#ballots.set(address, reply);
    else this.accept(reply);
  }

  /** Uses the address of a successful probe, unless it belongs to another cluster. */
  accept(reply: Reply) {
    const { address } = reply;
    const { identity } = this;
    const found = reply.headers["multiraft-cluster"];
    const expected = identity.id;
    if (found && expected && found !== expected) {
      if (!identity.follow(found, this.#directory.given)) {
        address.pool.closeIdle();
        return this.#setDown(address, wrongCluster(address, found, expected));
      }
      this.#directory.forgetLearned();
      this.departures.keepOnly([]);
      this.clock = new Clock();
    }
    if (found) identity.admit(found, reply.endedAt);
    address.noteResponse(reply);
    this.clock.learn(reply, true);
    this.#setUp(address);
  }

  #setUp(address: Address) {
    address.isUp = this.#wasReached = true;
    address.problem = undefined;
    address.failures = 0;
    this.#changed();
  }

  #setDown(address: Address, problem: Problem) {
    address.isUp = false;
    address.problem = problem;
    address.failedAt = performance.now();
    address.failures++;
    if (address === this.current) {
      const setback = { isSilent: problem.code === "no_response", waitedMs: 0 };
      this.#avoid(address, setback, address.failedAt);
      this.#leave();
    }
    this.#changed();
  }

  #use(address: Address, now: number) {
    this.current = address;
    this.#usedSince = now;
    this.departures.noteReturn(address, now);
  }

  #avoid(address: Address, setback: Setback, now: number) {
    this.departures.keepOnly(this.#directory.addresses);
    this.#survey.hasten(this.departures.add(address, setback, now), now);
  }

  /** Until when the open probes of the matching addresses are worth waiting for. */
  #awaitedUntil(matches: (address: Address) => boolean): number {
    const awaited = [...this.#probes.keys()].filter((a) => !a.problem && matches(a));
    return Math.max(...awaited.map(({ probedAt }) => probedAt + ALTERNATIVE_MS));
  }

  /** The search starts now, because the calls may be too short to wait for it. */
  #leave() {
    this.current = undefined;
    this.search(performance.now());
  }

  #probe(address: Address) {
    if (this.#isClosed || this.#probes.has(address)) return;
    this.#probes.set(address, new Probe(this.sender, address, this));
  }

  #probeIfDue(address: Address, now: number) {
    if (now - address.probedAt >= Math.min(25 * 2 ** address.failures, 400)) this.#probe(address);
  }

  /** Begins with the given addresses, and among them with those whose last probe is the oldest. */
  #probeAll(now: number, isNeeded: (address: Address) => boolean) {
    const addresses = this.#directory.addresses.filter(isNeeded).sort((a, b) =>
      Number(isGiven(b)) - Number(isGiven(a)) || a.probedAt - b.probedAt || Math.random() - 0.5);
    for (const address of addresses) {
      if (this.#countAwaitedProbes() < ADDRESSES_AT_ONCE) this.#probeIfDue(address, now);
    }
  }

  /** Makes sure that a hedge or a retry finds another address, if there is one. */
  #probeSpares(now: number) {
    if (this.#isClosed) return;
    for (const endpoint of this.#directory.endpoints) {
      const hasFailed = endpoint.addresses.every(({ problem }) => problem);
      if (hasFailed) endpoint.refresh(DOWN_PROBE_MS, this.#changed);
    }
    this.#probeAll(now, (address) => address !== this.current &&
      now - Math.max(address.probedAt, address.heardAt) >=
        (address.problem ? DOWN_PROBE_MS : SPARE_PROBE_MS));
  }

  #countAwaitedProbes(): number {
    return [...this.#probes.values()].filter((probe) => !probe.isOverdue).length;
  }

  /** The update is deferred, so that a call is never woken while it reports to the cluster. */
  readonly #changed = () => {
    if (this.#isUpdatePending) return;
    this.#isUpdatePending = true;
    queueMicrotask(() => {
      if (!this.#isClosed) this.#update(performance.now());
      this.#isUpdatePending = false;
      this.calls.wake();
    });
  };

  #update(now: number) {
    if (this.current && !this.current.endpoint.addresses.includes(this.current)) this.#leave();
    if (this.current) return;
    this.#probeAll(now, ({ probedAt }) => probedAt === -Infinity);
    if (this.#ballots && !this.#chooseCluster(this.#ballots, now)) return;
    const isWelcome = (address: Address) => !this.departures.isAvoided(address, now);
    const fresh = this.#directory.addresses.filter((address) => isFresh(address, now));
    if (fresh.length === 0) return;
    const hasWelcome = fresh.some(isWelcome);
    if (!hasWelcome && this.#waitUntil(this.#awaitedUntil(isWelcome), now)) return;
    const candidates = hasWelcome ? fresh.filter(isWelcome) : fresh;
    const dueAt = Math.min(...candidates.map(({ heardAt }) => heardAt)) + CHOICE_MS;
    if (this.#countAwaitedProbes() > 0 && this.#waitUntil(dueAt, now)) return;
    this.moveTo(candidates, now);
  }

  /** Returns false if the choice has to wait for more responses. */
  #chooseCluster(ballots: Map<Address, Reply>, now: number): boolean {
    const [first] = ballots.values();
    if (!first) return false;
    const { given, addresses } = this.#directory;
    const { id, votes } = this.identity.favourite(addresses);
    const voters = given.reduce((sum, { addresses }) => sum + Math.max(addresses.length, 1), 0);
    const expectsMore = this.#probes.size > 0 || given.some(({ isLookingUp }) => isLookingUp);
    const isOpen = expectsMore && 2 * votes <= voters;
    if (isOpen && this.#waitUntil(first.endedAt + VOTE_MS, now)) return false;
    this.identity.id = id;
    this.#ballots = undefined;
    for (const reply of ballots.values()) this.accept(reply);
    return true;
  }

  /** Schedules an update. Returns false if that time has already come. */
  #waitUntil(time: number, now: number): boolean {
    clearTimeout(this.#timer);
    if (time > now) this.#timer = afterIo(time - now, this.#changed).unref();
    return time > now;
  }
}
