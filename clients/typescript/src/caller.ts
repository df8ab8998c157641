import { randomUUID } from "node:crypto";
import { Admission } from "./admission";
import { Call } from "./call";
import { Cluster } from "./cluster";
import { ContestedKeys } from "./contested";
import { InvalidRequest, OutcomeUnknown, type Problem, toError, unavailable } from "./errors";
import { tooOldIfUnknown } from "./problems";
import type { Limits, Reply, Request } from "./request";
import type { Settings } from "./settings";
import { performance } from "./timers";
import { onAbort } from "./waiting";

export const CLOSED = { kind: InvalidRequest, code: "closed", detail: "the client is closed" };
const LATE = unavailable("cancelled", "the timeout has passed");

/** Every request passes through here. It owns the calls in progress and what they share. */
export class Caller {
  readonly cluster: Cluster;
  readonly admission = new Admission();
  readonly contested = new ContestedKeys();
  readonly timeoutMs: number;
  readonly #calls = new Set<Call>();
  #awaitedCalls = 0;
  readonly #lifetime = new AbortController();
  readonly closed: AbortSignal = this.#lifetime.signal;

  constructor(settings: Settings) {
    this.timeoutMs = settings.timeoutMs;
    this.cluster = new Cluster(settings, {
      isIdle: () => this.#awaitedCalls === 0,
      wake: () => this.#calls.forEach((call) => call.noteChange()),
    });
  }

  /** Changes when the client follows a replacement of its cluster. */
  get era(): number {
    return this.cluster.identity.era;
  }

  close() {
    this.#lifetime.abort();
    this.cluster.close();
    for (const call of this.#calls) call.fail(CLOSED);
  }

  /** Returns a problem if the client is closed or the signal is aborted. */
  interruption(signal?: AbortSignal): Problem | undefined {
    if (this.closed.aborted) return CLOSED;
    if (signal?.aborted) return unavailable("cancelled", "the call was aborted", signal.reason);
    return undefined;
  }

  /** Returns the reply of the attempt that has succeeded, or that has found no key. */
  async call(request: Request, limits: Limits): Promise<Reply> {
    const { signal, isBackground } = limits;
    const began = performance.now();
    const timeoutMs = Math.max(this.timeoutMs, limits.timeoutMsMin ?? 0);
    const deadline = Math.min(limits.deadline ?? Infinity, began + timeoutMs);
    let problem = this.interruption(signal) ?? (deadline <= began ? LATE : undefined);
    const isInDoubt = request.stamp && !request.isNew;
    if (problem) throw toError(isInDoubt ? { ...problem, kind: OutcomeUnknown } : problem);
    if (request.isWrite) request.headers["Idempotency-Key"] = request.stamp?.key ?? randomUUID();
    if (request.stamp) request.headers["Idempotency-Time"] = request.stamp.time;
    const reply = await new Promise<Reply | undefined>((resolve) => {
      let unsubscribe: (() => void) | undefined;
      const call = new Call(this, request, limits, began, deadline, (result, failure) => {
        unsubscribe?.();
        this.#calls.delete(call);
        if (!isBackground && --this.#awaitedCalls === 0) this.cluster.noteIdle();
        problem = failure;
        resolve(result);
      });
      this.#calls.add(call);
      if (!isBackground) this.#awaitedCalls++;
      if (signal) unsubscribe = onAbort([signal], () => call.fail(this.interruption(signal)!));
      call.start();
    });
    // The error is created here, so that its stack trace leads to the application.
    if (problem) throw toError(tooOldIfUnknown(problem));
    return reply!;
  }
}
