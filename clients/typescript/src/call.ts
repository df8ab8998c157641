import type { Address } from "./address";
import { type Admission, Ticket } from "./admission";
import { Attempt, makeRoom, type Route } from "./attempt";
import { type Cluster, SEARCH_MS, SILENCE_MS } from "./cluster";
import { OutcomeUnknown, type Problem, Unavailable, unavailable } from "./errors";
import { noResponse } from "./problems";
import type { Limits, Reply, Request } from "./request";
import { UPLOAD_BYTES_MIN } from "./uploads";
import { afterIo, backoffMs } from "./waiting";

/** With less time left, the response would probably come after the deadline. */
const ATTEMPT_MS_MIN = 100;
const TRIED_ADDRESSES_MAX = 8;
const OPEN_ATTEMPTS_MAX = 6;
/** Whether a hedge is due depends on what other calls learn, so it is decided again this often. */
const REVIEW_MS = 500;

/**
 * A group stores these refusals under the idempotency key, so they hold for all attempts. Any other
 * refusal describes only the attempt that gets it.
 */
const REMEMBERED = ["precondition_failed", "not_a_number", "overflow"];
const NOT_RETRIED = ["no_space", "idempotency_key_expired", "response_expired"];

const QUEUED = unavailable(
  "queued", "the call timed out behind the other calls of this client; make fewer calls at once");
const REPLACED = unavailable(
  "wrong_cluster", "another cluster has replaced the one that was in use; start over");

export interface CallOwner {
  readonly cluster: Cluster;
  readonly admission: Admission;
}

/**
 * Sends the attempts of one request, and decides whether a write may have been applied. Every event
 * only changes the state and then runs `#advance`, which does whatever is due.
 */
export class Call {
  readonly #cluster: Cluster;
  readonly #admission: Admission;
  readonly #ticket?: Ticket;
  readonly #bodyBytes: number;
  /** The oldest attempt is the first. */
  readonly #open: Attempt[] = [];
  /** The addresses that have failed or been silent. The latest is the last. */
  #tried: Address[] = [];
  #era: number;
  /** When the next attempt is due, unless it is a hedge. */
  #sendAt?: number;
  #failures = 0;
  #hedges = 0;
  #wasQueued = false;
  /** An attempt of the write has ended, and may have been applied. */
  #isInDoubt: boolean;
  /** The cluster of the attempts that may have been applied. */
  #clusterId?: string;
  /** The best explanation of the failures so far. */
  #reason?: Problem;
  /** The call sends nothing more, and fails with its reason unless an open attempt succeeds. */
  #hasGivenUp = false;
  #lastFailure?: { attempt: Attempt; reply: Reply };
  #timer?: NodeJS.Timeout;
  #hasEnded = false;

  constructor(
    { cluster, admission }: CallOwner,
    private readonly request: Request,
    private readonly limits: Limits,
    private readonly began: number,
    private readonly deadline: number,
    private readonly onEnd: (reply?: Reply, problem?: Problem) => void,
  ) {
    this.#cluster = cluster;
    this.#admission = admission;
    this.#bodyBytes = request.body?.length ?? 0;
    this.#era = limits.era ?? cluster.identity.era;
    this.#sendAt = began;
    this.#isInDoubt = !!request.stamp && !request.isNew;
    const needsSlot = !limits.isRenewal && !limits.reservation;
    if (needsSlot) this.#ticket = new Ticket(admission, this.#bodyBytes, this.#wake);
  }

  start() {
    this.#advance(this.began);
  }

  /** A call that waits for a slot or for its next retry has no interest in addresses. */
  noteChange() {
    if (this.#open.length > 0 || this.#ticket?.isHeld !== false) this.#wake();
  }

  /** Ends the call. The silence of its attempts still counts against their addresses. */
  fail(problem: Problem) {
    for (const { address, activeAt } of this.#open) this.#cluster.noteSilence(address, activeAt);
    if (!this.#mayBeApplied) return this.#end(undefined, problem);
    const { "Idempotency-Key": key, "Idempotency-Time": time } = this.request.headers;
    const cluster = this.#clusterId;
    if (key && time && cluster) this.request.stamp = { key, time, cluster };
    this.#end(undefined, { ...problem, kind: OutcomeUnknown });
  }

  get #mayBeApplied(): boolean {
    return this.#isInDoubt || (!!this.request.isWrite && this.#open.some((a) => a.mayHaveArrived));
  }

  /** Without a time, a second attempt would be applied again if the group had forgotten its key. */
  get #maySend(): boolean {
    return !this.#hasGivenUp && (!this.#mayBeApplied || "Idempotency-Time" in this.request.headers);
  }

  readonly #wake = () => this.#advance(performance.now());

  #advance(now: number) {
    if (this.#hasEnded) return;
    if (this.#era !== this.#cluster.identity.era) {
      if (this.limits.era !== undefined || this.#mayBeApplied) return this.fail(REPLACED);
      this.#era = this.#cluster.identity.era;
    }
    if (now >= this.deadline || (this.#open.length === 0 && !this.#maySend)) {
      return this.fail(this.#explain());
    }
    const sendAt = this.#sendIfDue(now);
    if (this.#hasEnded) return;
    const wakeAt = Math.min(this.deadline, sendAt, this.#noteSilence(now));
    clearTimeout(this.#timer);
    this.#timer = afterIo(wakeAt - now, this.#wake);
    if (this.limits.isBackground) this.#timer.unref();
  }

  #explain(): Problem {
    const reason = this.#reason;
    if (reason && (this.#hasGivenUp || reason.requestId || reason.code === "tls")) return reason;
    const silent = this.#open.at(-1);
    if (silent) return noResponse(silent.address);
    if (!this.#cluster.current && this.#maySend) return this.#cluster.problem();
    const waitsForTime = this.request.isWrite && this.#cluster.clock.isStale(performance.now());
    return reason ?? (waitsForTime ? this.#cluster.problem() : QUEUED);
  }

  /** Starts an attempt if one is due and possible. Returns when to call this again. */
  #sendIfDue(now: number): number {
    const cluster = this.#cluster;
    if (!this.#maySend) return Infinity;
    const isHedge = this.#sendAt === undefined;
    const dueAt = this.#sendAt ?? this.#hedgeAt(now);
    if (now < dueAt) return isHedge ? Math.min(dueAt, now + REVIEW_MS) : dueAt;
    if (this.deadline - now < this.#neededMs) {
      this.#ticket?.release();
      return Infinity;
    }
    if (!(isHedge ? this.#takeToken() : this.#takeSlot())) return Infinity;
    const route = isHedge ? this.#routeHedge(now) : this.#route(now);
    const { stamp } = this.request;
    if (route && stamp && stamp.cluster !== cluster.identity.id) {
      const detail = `the write was sent to the cluster ${stamp.cluster}; use a client for it`;
      this.fail(unavailable("other_cluster", detail));
      return Infinity;
    }
    if (route) {
      if (isHedge) this.#hedges++;
      this.#send(route, now);
      return this.#hedgeAt(now);
    }
    cluster.search(now);
    if (cluster.hasWrongSettings(this.began)) this.fail(cluster.problem());
    return now + SEARCH_MS;
  }

  /** The time that must be left for an attempt. A call with a very short timeout also gets one. */
  get #neededMs(): number {
    const isFirst = this.#tried.length + this.#open.length === 0;
    if (!isFirst || (this.request.isWrite && this.#wasQueued)) return ATTEMPT_MS_MIN;
    return Math.min(ATTEMPT_MS_MIN, (this.deadline - this.began) / 2);
  }

  #takeSlot(): boolean {
    if (this.#ticket?.take() !== false) return true;
    this.#wasQueued = true;
    return false;
  }

  #takeToken(): boolean {
    return this.limits.isRenewal || this.#isStranded || this.#admission.budget.take(this.#wake);
  }

  /** All open attempts are at addresses that are down, and there is another address. */
  get #isStranded(): boolean {
    return !!this.#cluster.current && this.#open.every(({ address }) => address.problem);
  }

  /** A write keeps an attempt whose rejection may still show that it was not applied. */
  #hasRoom(now: number): boolean {
    if (this.#open.length < OPEN_ATTEMPTS_MAX || !this.request.isWrite) return true;
    const { address } = this.#open[1]!;
    const wasDown = !!address.problem || address.failedAt > this.#open[0]!.startedAt;
    return this.#isInDoubt || wasDown || address.losesRequests(now);
  }

  #hedgeAt(now: number): number {
    if (this.#isStranded) return now;
    if (!this.#hasRoom(now)) return Infinity;
    const { address, mayHaveArrived } = this.#open.at(-1)!;
    let activeAt = 0;
    for (const attempt of this.#open) activeAt = Math.max(activeAt, attempt.activeAt);
    const silenceMs = address.hedgeMs(this.#bodyBytes, now) * 2 ** this.#hedges;
    const uploadMs = this.#isUpload ? this.#admission.uploads.allowanceMs(address.isProxy) : 0;
    const overdueMs = this.limits.isRenewal ? 0 : address.overdueMs;
    const thirdMs = (this.deadline - this.began) / 3;
    const dueAt = activeAt + Math.min(Math.max(silenceMs, overdueMs), thirdMs) + uploadMs;
    if (!mayHaveArrived) return dueAt;
    return Math.max(dueAt, address.trustedUntil(activeAt, thirdMs, now, this.request.isLongWork));
  }

  get #isUpload(): boolean {
    return this.#bodyBytes >= UPLOAD_BYTES_MIN;
  }

  #route(now: number): Route | undefined {
    const cluster = this.#cluster;
    if (this.request.isWrite && !this.#mayBeApplied && cluster.clock.isStale(now)) return undefined;
    const route = cluster.route(this.#tried, now);
    if (!route?.needsNewConnection || !this.#lastFailure) return route;
    // More connections would only add to an overload.
    if (this.#lastFailure.reply.status === 429) return { address: route.address };
    this.#lastFailure.attempt.connection.closeIfIdle();
    return route;
  }

  /** A hedge may go to an address that is down, because a proxy there may have other nodes. */
  #routeHedge(now: number): Route {
    const { address } = this.#open.at(-1)!;
    this.#noteTried(address);
    const staysHere = address.isUp && address.losesRequests(now);
    const route = staysHere ? undefined : this.#cluster.route(this.#tried, now);
    return route ?? { address, needsNewConnection: true };
  }

  #noteTried(address: Address) {
    const others = this.#tried.filter((tried) => tried !== address);
    this.#tried = [...others, address].slice(-TRIED_ADDRESSES_MAX);
  }

  #send(route: Route, now: number) {
    const { request } = this;
    if (request.isWrite) this.#stamp(now);
    const surplus = makeRoom(this.#open, OPEN_ATTEMPTS_MAX);
    if (surplus) this.#abandon(surplus);
    this.#sendAt = undefined;
    const { sender } = this.#cluster;
    this.#open.push(new Attempt(sender, route, request, now, this.deadline, this.#onReply));
    this.#count(1);
  }

  /**
   * The time stays the same from the first attempt that may have been applied. Until then it is
   * renewed, so that a long outage does not make the request too old for its group.
   */
  #stamp(now: number) {
    const { headers } = this.request;
    // A hedge does not get this header, because it would turn a rejection into an unknown outcome.
    if (this.#isInDoubt) headers["Idempotency-Retry"] = "true";
    if (this.#mayBeApplied) return;
    // These attempts are still connecting. They must not arrive later with another time, or none.
    for (const attempt of this.#open.splice(0)) this.#abandon(attempt);
    const time = this.request.stamp?.time ?? this.#cluster.clock.timeAt(now);
    if (time) headers["Idempotency-Time"] = String(time);
    this.#clusterId = this.#cluster.identity.id;
  }

  #abandon(attempt: Attempt) {
    if (this.request.isWrite && attempt.mayHaveArrived) this.#isInDoubt = true;
    attempt.close();
    this.#count(-1);
  }

  #count(attempts: number) {
    if (this.#open.length === 0) this.#ticket?.releaseSpareSlot();
    if (this.#isUpload) this.#admission.uploads.openBytes += attempts * this.#bodyBytes;
  }

  /** Reports silent attempts, and gives their slot back. Returns when to call this again. */
  #noteSilence(now: number): number {
    const [oldest] = this.#open;
    if (!oldest) return Infinity;
    let wakeAt = this.#ticket?.expire(oldest, now) ?? Infinity;
    for (const attempt of this.#open) {
      const { address, activeAt } = attempt;
      // A node is probed again and again, because its responses keep the call from hedging.
      const isWatched = attempt.suspectedSince > -Infinity && !address.isProxy;
      const since = isWatched ? Math.max(activeAt, address.heardAt) : activeAt;
      if (since <= attempt.suspectedSince) continue;
      if (now - since < SILENCE_MS) {
        wakeAt = Math.min(wakeAt, since + SILENCE_MS);
      } else {
        attempt.suspectedSince = since;
        this.#cluster.noteSilence(address, since);
      }
    }
    return wakeAt;
  }

  readonly #onReply = (reply: Reply, attempt: Attempt) => {
    const { problem, endedAt: now } = reply;
    const isServed = problem?.kind !== Unavailable;
    this.#cluster.noteReply(reply);
    if (this.#isUpload && reply.status) {
      this.#admission.uploads.noteResponse(this.#bodyBytes, now - attempt.startedAt, isServed, now);
    }
    this.#open.splice(this.#open.indexOf(attempt), 1);
    this.#count(-1);
    if (!problem || problem.code === "no_such_key" || REMEMBERED.includes(problem.code)) {
      this.#noteWinner(attempt, now);
      return this.#end(reply, problem?.code === "no_such_key" ? undefined : problem);
    }
    if (this.request.isWrite && reply.isInDoubt) this.#isInDoubt = true;
    if (this.#cluster.sender.credentials.haveChanged(attempt.secrets, problem)) {
      this.#reason ??= problem;
      this.#sendAt = now;
    } else if (isServed || this.#isFinal(problem)) {
      // Only a write has to wait for its other attempts.
      if (!this.request.isWrite) return this.#end(undefined, problem);
      this.#reason = problem;
      this.#hasGivenUp = true;
    } else {
      this.#planRetry(attempt, reply, problem);
    }
    this.#advance(now);
  };

  #isFinal({ code }: Problem): boolean {
    return NOT_RETRIED.includes(code) || (!!this.request.isOptional && code === "upgrade_needed");
  }

  #noteWinner(winner: Attempt, now: number) {
    const { address, startedAt } = winner;
    if (!this.#isUpload) address.noteResponseTime(now - startedAt);
    this.#cluster.noteRescue(address, this.#tried);
    const overtaken = this.#open.filter((a) => now - startedAt < (startedAt - a.activeAt) / 2);
    if (overtaken.length > 0) this.#admission.budget.reward();
    for (const lost of overtaken) {
      if (lost.address !== address) continue;
      address.noteLostRequest(now);
      // Behind a TCP load balancer, the other old connections may lead to the same node.
      if (lost.connection.isReused) address.pool.closeIdle(lost.startedAt);
    }
  }

  #planRetry(attempt: Attempt, reply: Reply, problem: Problem) {
    // What a node or a TLS handshake has said explains more than a missing response does.
    const isExplained = this.#reason?.requestId || this.#reason?.code === "tls";
    if (!this.#hasGivenUp && (reply.status || !isExplained)) this.#reason = problem;
    this.#lastFailure = { attempt, reply };
    this.#noteTried(reply.address);
    const ticket = this.#ticket;
    if (ticket && (this.#open.length === 0 || ticket.takeSpareSlot())) {
      const needsLane = reply.status === 503 || reply.status === 504;
      if (needsLane) ticket.enterLane(reply, reply.endedAt - attempt.startedAt);
      else ticket.release();
    }
    const retryAfterMs = (Number(reply.headers["retry-after"]) || 0) * 1000;
    this.#sendAt = reply.endedAt + retryAfterMs + backoffMs(this.#failures++);
  }

  #end(reply?: Reply, problem?: Problem) {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    clearTimeout(this.#timer);
    while (this.#open.length > 0) this.#abandon(this.#open.pop()!);
    this.#ticket?.close();
    this.#admission.budget.withdraw(this.#wake);
    this.onEnd(reply, problem);
  }
}
