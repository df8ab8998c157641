import { randomUUID } from "node:crypto";
import { Cluster } from "./cluster";
import {
  InvalidRequest, OutcomeUnknown, type Problem, toError, Unavailable, unavailable,
} from "./errors";
import type { Settings } from "./settings";
import { Slots } from "./slots";
import { type Attempt, type Limits, type Request, Transport } from "./transport";
import { backoffMs, sleep } from "./waiting";

const SILENCE_MIN_MS = 250;
const SILENCE_MAX_MS = 2000;
/** Without this limit, a burst of calls would open more connections than a node accepts. */
const ATTEMPTS_AT_ONCE_MAX = 128;
const QUEUED = unavailable("queued", "the call timed out behind the other calls of this client");

/**
 * A group stores these refusals under the idempotency key, so they hold for all attempts. Any other
 * refusal describes only the attempt that gets it.
 */
const REMEMBERED = ["precondition_failed", "not_a_number", "overflow"];
const NOT_RETRIED = ["no_space", "idempotency_key_expired", "response_expired"];
const WRONG_SETTINGS = ["unreachable", "tls", "unknown_host"];

export const CLOSED = { kind: InvalidRequest, code: "closed", detail: "the client is closed" };

/** The state of one request across its attempts. */
interface Call extends Limits {
  request: Request;
  deadline: number;
  silenceMs: number;
  /** An attempt of the write may have been applied. */
  isInDoubt: boolean;
}

/** Has the retry loop through which every request passes. */
export class Caller {
  readonly cluster: Cluster;
  readonly timeoutMs: number;
  readonly #transport: Transport;
  readonly #slots = new Slots(ATTEMPTS_AT_ONCE_MAX);
  readonly #renewalSlots = new Slots(ATTEMPTS_AT_ONCE_MAX);
  readonly #lifetime = new AbortController();
  readonly closed: AbortSignal = this.#lifetime.signal;

  constructor(settings: Settings) {
    this.cluster = new Cluster(settings.addresses);
    this.timeoutMs = settings.timeoutMs;
    this.#transport = new Transport(settings);
  }

  close() {
    this.#lifetime.abort();
    this.#transport.close();
  }

  /** Returns a problem if the client is closed or the signal is aborted. */
  interruption(signal?: AbortSignal): Problem | undefined {
    if (this.closed.aborted) return CLOSED;
    if (signal?.aborted) return unavailable("cancelled", "the call was aborted", signal.reason);
    return undefined;
  }

  /** Returns the attempt that has succeeded, or that has found no key. */
  async call(request: Request, limits: Limits): Promise<Attempt> {
    const { signal } = limits;
    const slots = limits.isRenewal ? this.#renewalSlots : this.#slots;
    const began = performance.now();
    const deadline = Math.min(limits.deadline ?? Infinity, began + this.timeoutMs);
    const silenceMs = Math.max(SILENCE_MIN_MS, Math.min(SILENCE_MAX_MS, (deadline - began) / 3));
    const call: Call = { request, signal, deadline, silenceMs, isInDoubt: false };
    if (request.isWrite) request.headers["Idempotency-Key"] = randomUUID();
    const error = (problem: Problem) =>
      toError(call.isInDoubt ? { ...problem, kind: OutcomeUnknown } : problem);
    if (deadline <= began) throw error(unavailable("cancelled", "the timeout has passed"));

    let reason: Problem | undefined;
    for (let failures = 0, timeouts = 0, refusals = 0; ; failures++) {
      if (!slots.tryTake() && !(await slots.take(deadline, signal, this.closed))) {
        throw error(this.interruption(signal) ?? reason ?? QUEUED);
      }
      const triedAt = performance.now();
      let attempt;
      try {
        attempt = await this.#try(call);
      } finally {
        slots.release();
      }
      const { problem } = attempt;
      if (problem?.kind !== Unavailable || NOT_RETRIED.includes(problem.code)) {
        this.cluster.noteResponse(attempt);
        if (problem && problem.code !== "no_such_key") throw error(problem);
        return attempt;
      }
      const hasTimedOut = problem.code === "no_response";
      // A caller that always aborts early must also get past a frozen node.
      if (problem.code !== "cancelled" && (!signal?.aborted || isTimeout(signal))) {
        this.cluster.noteFailure(attempt.endpoint, hasTimedOut);
      }
      // Behind a TCP load balancer, only a new connection can lead to another node.
      const wasSilent = hasTimedOut && performance.now() - triedAt >= SILENCE_MIN_MS;
      if (wasSilent || ((attempt.status ?? 0) >= 500 && failures > 0)) this.#transport.closeIdle();
      // What a node or a TLS handshake has said explains more than a missing response does.
      if (!reason || attempt.status || !(reason.requestId || reason.code === "tls")) {
        reason = problem;
      }
      // One timeout suggests a frozen node. Several suggest that the request needs longer.
      if (hasTimedOut && ++timeouts > 1) call.silenceMs *= 2;
      if (WRONG_SETTINGS.includes(problem.code) && ++refusals > failures) {
        if (refusals >= this.cluster.given.length && !this.cluster.wasReached) throw error(reason);
      }
      // Without a time, a retry would be applied again if the group had forgotten its key.
      if (call.isInDoubt && !request.headers["Idempotency-Time"]) throw error(reason);
      const pauseMs = (Number(attempt.headers["retry-after"]) || 0) * 1000 + backoffMs(failures);
      const leftMs = deadline - performance.now();
      const hasSlept = await sleep(Math.min(pauseMs, leftMs), signal, this.closed);
      if (!hasSlept || pauseMs >= leftMs) throw error(this.interruption(signal) ?? reason);
    }
  }

  /** Sends the request to the current endpoint. */
  async #try(call: Call): Promise<Attempt> {
    const endpoint = this.cluster.current;
    const send = (request: Request): Promise<Attempt> => {
      const problem = this.interruption(call.signal);
      if (problem) return Promise.resolve({ endpoint, headers: {}, problem });
      const uploadMs = (request.body?.length ?? 0) >> 10; // About one second per MiB.
      return this.#transport.send(endpoint, request, call.silenceMs + uploadMs, call);
    };
    if (endpoint.needsCheck) {
      const attempt = await this.cluster.check(endpoint, send);
      if (attempt.problem) return attempt;
    }
    if (this.cluster.needsDiscovery) {
      const attempt = await this.cluster.discover(endpoint, send);
      if (attempt.problem?.code === "no_response") return attempt;
    }
    const { request } = call;
    if (!request.isWrite) return await send(request);
    // The time stays the same from the first attempt that may have been applied. Until then it is
    // renewed, so that a long outage does not make the request too old for its group.
    const now = this.cluster.now();
    if (call.isInDoubt) request.headers["Idempotency-Retry"] = "true";
    else if (now) request.headers["Idempotency-Time"] = String(now);
    const attempt = await send(request);
    if (attempt.isInDoubt) call.isInDoubt = true;
    if (attempt.problem && REMEMBERED.includes(attempt.problem.code)) call.isInDoubt = false;
    return attempt;
  }
}

const isTimeout = (signal: AbortSignal) => (signal.reason as Error | null)?.name === "TimeoutError";
