import type { Address } from "./address";
import { Attempt, makeRoom, type Sender } from "./attempt";
import { unavailable } from "./errors";
import { DOWN_AFTER_MS, PROBE_OPEN_MS, PROBES_PER_ADDRESS } from "./policy";
import { noResponse, wrongCluster } from "./problems";
import { getJson, type Reply, type Request } from "./request";

const LIVEZ: Request =
  { method: "GET", path: "/livez", headers: {}, isAnonymous: true, isProbe: true };
const CONFIRMATION: Request = { ...getJson("/v1/cluster"), isProbe: true };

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

  #send(request: Request, onEnd: (reply: Reply, attempt: Attempt) => void) {
    makeRoom(this.#open, PROBES_PER_ADDRESS)?.close();
    const route = { address: this.address, needsNewConnection: request === LIVEZ };
    const now = performance.now();
    const deadline = now + PROBE_OPEN_MS;
    this.#open.push(new Attempt(this.sender, route, request, now, deadline, onEnd));
  }

  #sendLivez() {
    this.#send(LIVEZ, (reply, attempt) => {
      const { address } = this;
      if (reply.problem) {
        const isOutdated = this.sender.credentials.haveChanged(attempt.secrets, reply.problem);
        return this.end(isOutdated ? undefined : reply);
      }
      address.noteRoundTrip(reply.endedAt - attempt.startedAt);
      address.replacesIds = (reply.headers["x-request-id"] ?? attempt.id) !== attempt.id;
      if (address.pool.hasIdle) attempt.connection?.socket.destroy();
      const { identity } = this.sender;
      const mustConfirm = address.endpoint.clusterId !== undefined || identity.isNamed;
      if (mustConfirm && !reply.headers["multiraft-cluster"]) this.#confirm(reply);
      else this.end(reply);
    });
  }

  /** Asks a node of 0.3.0 for its cluster, because it does not name it in a header. */
  #confirm(livez: Reply) {
    const { address } = this;
    const learnedIn = address.endpoint.clusterId;
    const expected = this.sender.identity.id ?? learnedIn!;
    this.#send(CONFIRMATION, (reply) => {
      const found = (reply.json as { id?: string } | undefined)?.id;
      // A user without the role monitor cannot ask, and has to trust the given addresses.
      const isTrusted = !learnedIn && (reply.status === 401 || reply.status === 403);
      if (found === expected || isTrusted) return this.end(livez);
      const detail = `${address.name} has not confirmed its cluster; check that node`;
      const problem =
        found ? wrongCluster(address, found, expected) : unavailable("unreachable", detail);
      this.end({ ...reply, problem });
    });
  }
}
