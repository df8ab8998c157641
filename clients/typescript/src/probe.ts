import type { Address } from "./address";
import { Attempt, makeRoom, type Sender } from "./attempt";
import { DOWN_AFTER_MS, PROBE_OPEN_MS, PROBES_PER_ADDRESS } from "./policy";
import { noResponse, TOO_OLD } from "./problems";
import type { Reply, Request } from "./request";
import { clearInterval, performance, setInterval } from "./timers";

const LIVEZ: Request =
  { method: "GET", path: "/livez", headers: {}, isAnonymous: true, isProbe: true };

// A probe counts ticks instead of reading the clock, so that a blocked event loop does not look
// like a silent address.
const TICK_MS = 250;
const FIRST_HEDGE_TICKS = 2;
const OVERDUE_TICKS = DOWN_AFTER_MS / TICK_MS;
const TICKS_MAX = PROBE_OPEN_MS / TICK_MS;

export interface ProbeOwner {
  /** Whether a call is waiting for an address. */
  isSearching(): boolean;
  onOverdue(address: Address): void;
  /** There is no reply if the probe was given up, or has to be repeated. */
  onProbeEnd(address: Address, reply?: Reply): void;
}

/** Finds out whether a node responds at an address. It outlives the call that has caused it. */
export class Probe {
  readonly #startedAt = performance.now();
  readonly #timer = setInterval(() => this.#tick(), TICK_MS).unref();
  readonly #open: Attempt[] = [];
  #ticks = 0;
  #hedgeTicks = FIRST_HEDGE_TICKS;

  constructor(
    private readonly sender: Sender,
    readonly address: Address,
    private readonly owner: ProbeOwner,
  ) {
    address.probedAt = this.#startedAt;
    this.#sendLivez();
  }

  get isOverdue(): boolean {
    return this.#ticks >= OVERDUE_TICKS;
  }

  /** Node.js cannot exit while a socket is connecting, even if the socket is unreferenced. */
  get holdsProcess(): boolean {
    return this.#open.some(({ connection }) => connection?.socket.connecting);
  }

  end(reply?: Reply) {
    clearInterval(this.#timer);
    for (const attempt of this.#open) attempt.close();
    this.owner.onProbeEnd(this.address, reply);
  }

  #tick() {
    const { address, owner } = this;
    this.#ticks++;
    if (this.#ticks >= TICKS_MAX) {
      const problem = noResponse(address);
      const reply = { address, endedAt: performance.now(), headers: {}, problem };
      return this.end(address.heardAt < this.#startedAt ? reply : undefined);
    }
    // A proxy may have passed the probe to a frozen node, and there may be no other address.
    const hasArrived = this.#open.every((attempt) => attempt.mayHaveArrived);
    if (this.#ticks >= this.#hedgeTicks && hasArrived && owner.isSearching()) {
      this.#hedgeTicks = 2 * this.#ticks;
      this.#sendLivez();
    }
    if (this.#ticks !== OVERDUE_TICKS) return;
    if (address.heardAt < this.#startedAt) owner.onOverdue(address);
    else if (!owner.isSearching()) this.end();
  }

  #sendLivez() {
    makeRoom(this.#open, PROBES_PER_ADDRESS)?.close();
    const route = { address: this.address, needsNewConnection: true };
    const now = performance.now();
    const onEnd = (reply: Reply, attempt: Attempt) => this.#onReply(reply, attempt);
    this.#open.push(new Attempt(this.sender, route, LIVEZ, now, now + PROBE_OPEN_MS, onEnd));
  }

  #onReply(reply: Reply, attempt: Attempt) {
    const { address } = this;
    const { headers, problem } = reply;
    if (problem) {
      const isOutdated = this.sender.credentials.haveChanged(attempt.secrets, problem);
      return this.end(isOutdated ? undefined : reply);
    }
    if (address.pool.hasIdle) attempt.connection?.socket.destroy();
    // Such an old node would ignore the headers of a request.
    if (!headers["multiraft-cluster"] && !headers["multiraft-bundles"]) {
      return this.end({ ...reply, problem: TOO_OLD });
    }
    address.noteRoundTrip(reply.endedAt - attempt.startedAt);
    address.replacesIds = (headers["x-request-id"] ?? attempt.id) !== attempt.id;
    this.end(reply);
  }
}
