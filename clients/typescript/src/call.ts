import { type Admission, Ticket } from "./admission";
import { Attempt, makeRoom, type Route } from "./attempt";
import { type Cluster, SEARCH_MS, type Visit } from "./cluster";
import { OutcomeUnknown, type Problem, Unavailable, unavailable } from "./errors";
import * as policy from "./policy";
import { noResponse } from "./problems";
import type { Limits, Reply, Request } from "./request";
import { clearTimeout, performance } from "./timers";
import { UPLOAD_BYTES_MIN } from "./uploads";
import { afterIo } from "./waiting";

const VISITS_MAX = 8;
/** Whether a hedge is due depends on what other calls learn, so it is decided again this often. */
const REVIEW_MS = 500;

const QUEUED = unavailable(
  "queued", "the call timed out behind the other calls of this client; make fewer calls at once");
const REPLACED = unavailable(
  "wrong_cluster", "another cluster has replaced the one that was in use; start over");

/** What a node, a TLS handshake or a coding shows explains more than a missing response does. */
const namesCause = ({ requestId, code }: Problem) =>
  !!requestId || code === "tls" || code === "encoded_response";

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
  /** One for each address that has failed or been silent. The latest is the last. */
  #visits: Visit[] = [];
  #era: number;
  /** The end of the pause after a failure. */
  #pausedUntil = -Infinity;
  #failures = 0;
  #hedges = 0;
  /** An attempt of the write has ended, and may have been applied. */
  #isInDoubt: boolean;
  /** The cluster of the attempts that may have been applied. */
  #clusterId?: string;
  /** The best explanation of the failures so far. */
  #reason?: Problem;
  /** The call sends nothing more, and fails with its reason unless an open attempt succeeds. */
  #hasGivenUp = false;
  #lastFailure?: { attempt: Attempt; needsNewConnection: boolean };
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

  #maySend(now: number): boolean {
    return !this.#hasGivenUp && policy.maySend({
      isWrite: !!this.request.isWrite,
      isFirst: this.#failures + this.#open.length === 0,
      mayBeApplied: this.#mayBeApplied,
      hasTime: "Idempotency-Time" in this.request.headers,
      elapsedMs: now - this.began,
      leftMs: this.deadline - now,
    });
  }

  readonly #wake = () => this.#advance(performance.now());

  #advance(now: number) {
    if (this.#hasEnded) return;
    if (this.#era !== this.#cluster.identity.era) {
      if (this.limits.era !== undefined || this.#mayBeApplied) return this.fail(REPLACED);
      this.#era = this.#cluster.identity.era;
    }
    if (now >= this.deadline || (this.#open.length === 0 && !this.#maySend(now))) {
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
    if (reason && (this.#hasGivenUp || namesCause(reason))) return reason;
    const silent = this.#open.at(-1);
    if (silent) return noResponse(silent.address);
    const isUnsafe = this.#isInDoubt && !("Idempotency-Time" in this.request.headers);
    if (!this.#cluster.current && !isUnsafe) return this.#cluster.problem();
    const waitsForTime = this.request.isWrite && this.#cluster.clock.isStale(performance.now());
    return reason ?? (waitsForTime ? this.#cluster.problem() : QUEUED);
  }

  /** Starts an attempt if one is due and possible. Returns when to call this again. */
  #sendIfDue(now: number): number {
    const cluster = this.#cluster;
    if (!this.#maySend(now)) return Infinity;
    const hedge = this.#open.length > 0 ? this.#planHedge(now) : undefined;
    const dueAt = Math.max(this.#pausedUntil, hedge?.at ?? now);
    if (now < dueAt) return hedge ? Math.min(dueAt, now + REVIEW_MS) : dueAt;
    // A hedge uses the ticket of the attempt that it accompanies.
    if (!hedge && this.#ticket?.take() === false) return Infinity;
    const route = hedge ? this.#routeHedge(now) : this.#route(now);
    const { stamp } = this.request;
    if (route && stamp && stamp.cluster !== cluster.identity.id) {
      const detail = `the write was sent to the cluster ${stamp.cluster}; use a client for it`;
      this.fail(unavailable("other_cluster", detail));
      return Infinity;
    }
    if (route) {
      if (hedge?.needsToken && !this.#admission.budget.take(this.#wake)) return Infinity;
      if (hedge) this.#hedges++;
      this.#send(route, now);
      return this.#planHedge(now).at;
    }
    cluster.search(now);
    if (cluster.hasWrongSettings(this.began)) this.fail(cluster.problem());
    return now + SEARCH_MS;
  }

  #hasRoom(now: number): boolean {
    const [oldest, second] = this.#open;
    if (!oldest || !second) return true;
    const { address } = second;
    const wasDown = !!address.problem || address.failedAt > oldest.startedAt;
    return policy.hasRoom({
      open: this.#open.length,
      isWrite: !!this.request.isWrite,
      isInDoubt: this.#isInDoubt,
      isSecondSuspect: wasDown || address.losesRequests(now),
    });
  }

  #planHedge(now: number): { at: number; needsToken: boolean } {
    const { address, mayHaveArrived } = this.#open.at(-1)!;
    let activeAt = 0;
    for (const attempt of this.#open) activeAt = Math.max(activeAt, attempt.activeAt);
    const { afterMs, needsToken } = policy.hedge({
      timeoutMs: this.deadline - this.began,
      hedges: this.#hedges,
      usualMs: address.usualMs,
      heardMs: address.heardAt - activeAt,
      wasSent: mayHaveArrived,
      isProxy: address.isProxy,
      losesRequests: address.losesRequests(now),
      hasStalled: this.#cluster.hasStalled(address, now),
      areAllDown: this.#open.every((attempt) => attempt.address.problem),
      isLongWork: !!this.request.isLongWork,
      isRenewal: !!this.limits.isRenewal,
      bodyBytes: this.#bodyBytes,
      transitMs: this.#isUpload ? this.#admission.uploads.allowanceMs(address.isProxy) : 0,
    });
    return { at: this.#hasRoom(now) ? activeAt + afterMs : Infinity, needsToken };
  }

  get #isUpload(): boolean {
    return this.#bodyBytes >= UPLOAD_BYTES_MIN;
  }

  #route(now: number): Route | undefined {
    const cluster = this.#cluster;
    if (this.request.isWrite && !this.#mayBeApplied && cluster.clock.isStale(now)) return undefined;
    const route = cluster.route(this.#visits, now);
    if (!route?.needsNewConnection || !this.#lastFailure) return route;
    if (!this.#lastFailure.needsNewConnection) return { address: route.address };
    this.#lastFailure.attempt.connection?.closeIfIdle();
    return route;
  }

  #routeHedge(now: number): Route | undefined {
    this.#noteVisit(this.#open.at(-1)!, true, now);
    return this.#cluster.route(this.#visits, now);
  }

  #noteVisit({ address, startedAt }: Attempt, isSilent: boolean, now: number) {
    const others = this.#visits.filter((visit) => visit.address !== address);
    const latest = { address, startedAt, isSilent, waitedMs: now - startedAt };
    this.#visits = [...others, latest].slice(-VISITS_MAX);
  }

  #send(route: Route, now: number) {
    const { request } = this;
    if (request.isWrite) this.#stamp(now);
    const surplus = makeRoom(this.#open, policy.OPEN_ATTEMPTS_MAX);
    if (surplus) this.#abandon(surplus);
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
      if (now - since < policy.PROBE_AFTER_MS) {
        wakeAt = Math.min(wakeAt, since + policy.PROBE_AFTER_MS);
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
    const damage = reply.failure && policy.onFailure(reply.failure, !!this.request.isWrite);
    this.#cluster.noteReply(reply, damage);
    if (this.#isUpload && reply.status) {
      this.#admission.uploads.noteResponse(this.#bodyBytes, now - attempt.startedAt, isServed, now);
    }
    this.#open.splice(this.#open.indexOf(attempt), 1);
    this.#count(-1);
    const reaction = problem && this.#reactTo(reply, problem, attempt, damage);
    if (!reaction || reaction.action === "end" || problem.code === "no_such_key") {
      this.#noteWinner(attempt, now);
      return this.#end(reply, problem?.code === "no_such_key" ? undefined : problem);
    }
    this.#isInDoubt ||= reaction.isInDoubt;
    if (reaction.action === "retry") {
      this.#planRetry(attempt, reply, problem, reaction);
    } else {
      this.#reason = problem;
      this.#hasGivenUp = true;
    }
    this.#advance(now);
  };

  #reactTo(
    { status, outcome }: Reply, problem: Problem, attempt: Attempt, damage?: policy.Damage,
  ): policy.Reaction {
    // This also reads the files again after a TLS error.
    const hasNewCredentials =
      this.#cluster.sender.credentials.haveChanged(attempt.secrets, problem);
    if (status === undefined) {
      const isInDoubt = damage!.isInDoubt;
      return { action: "retry", isInDoubt, needsLane: false, needsNewConnection: true };
    }
    const { isWrite = false } = this.request;
    const { code } = problem;
    return policy.onRefusal({ status, code, outcome, isWrite, hasNewCredentials });
  }

  #noteWinner({ address, startedAt }: Attempt, now: number) {
    const tookMs = now - startedAt;
    if (!this.#isUpload) address.usualMs = policy.usualTimeMs(address.usualMs, tookMs);
    this.#cluster.noteRescue(address, this.#visits, now);
    const [oldest] = this.#open;
    if (!oldest || oldest.startedAt > startedAt) return;
    const lesson = policy.onOvertaking({
      tookMs,
      silentMs: now - oldest.activeAt,
      isSameAddress: oldest.address === address,
      isReused: !!oldest.connection?.isReused,
    });
    if (lesson.earnsTokens) this.#admission.budget.reward();
    if (lesson.losesRequests) address.noteLostRequest(now);
    if (lesson.closesIdle) oldest.address.pool.closeIdle(oldest.startedAt);
  }

  #planRetry(attempt: Attempt, reply: Reply, problem: Problem, reaction: policy.Reaction) {
    const isExplained = this.#reason && namesCause(this.#reason);
    if (!this.#hasGivenUp && (reply.status || !isExplained)) this.#reason = problem;
    this.#lastFailure = { attempt, needsNewConnection: reaction.needsNewConnection };
    this.#noteVisit(attempt, false, reply.endedAt);
    // An open attempt still has its connection, so it keeps the slot.
    if (this.#open.length === 0) {
      if (reaction.needsLane) this.#ticket?.enterLane(reply, reply.endedAt - attempt.startedAt);
      else this.#ticket?.release();
    }
    const retryAfter = (reply.status && reply.headers["retry-after"]) || "";
    this.#pausedUntil = reply.endedAt + policy.pauseMs(this.#failures++, retryAfter, Math.random());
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
