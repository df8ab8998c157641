import type { Socket } from "node:net";
import type { Address } from "./address";
import { Attempt, type Sender } from "./attempt";
import { Endpoint, nameOf } from "./endpoint";
import { getJson, type Reply } from "./request";
import { type HostAndPort, parseEndpoint } from "./settings";

const LEARNED_ENDPOINTS_MAX = 8;
export const REFRESH_MS = 60_000;
/** A request of the discovery may take this long, and a failed one is repeated after this time. */
const DISCOVERY_MS = 5000;
const FORBIDDEN_MS = 86_400_000;

/** The endpoints that the application has given, and those that the client has learned. */
export class Directory {
  readonly given: Endpoint[];
  learned: Endpoint[] = [];
  #refreshAt = 0;
  #discoverAt = 0;
  /** Ends the discovery in progress. */
  #stop?: () => void;

  constructor(
    targets: HostAndPort[],
    private readonly sender: Sender,
    private readonly sockets: Set<Socket>,
    private readonly onChange: () => void,
  ) {
    this.given = targets.map((target) => new Endpoint(target, sockets));
  }

  get endpoints(): Endpoint[] {
    return [...this.given, ...this.learned];
  }

  get addresses(): Address[] {
    return this.endpoints.flatMap(({ addresses }) => addresses);
  }

  /** Renews what has become old, in the background. */
  refresh(current: Address, now: number) {
    if (now < this.#refreshAt) return;
    this.#refreshAt = now + 1000;
    current.endpoint.refresh(REFRESH_MS, this.onChange);
    if (now >= this.#discoverAt && !this.#stop) void this.#discover(current);
  }

  forgetLearned() {
    this.#stop?.();
    this.#setLearned([]);
    this.#refreshAt = this.#discoverAt = 0;
  }

  close() {
    this.forgetLearned();
    for (const endpoint of this.given) endpoint.retire();
  }

  async #discover(address: Address) {
    this.#discoverAt = performance.now() + DISCOVERY_MS;
    const list = await this.#get(address, "/v1/nodes");
    // The user lacks the role monitor, and each refusal adds a line to the audit log.
    if (list?.status === 403) this.#discoverAt += FORBIDDEN_MS;
    const nodes = (list?.json as { nodes?: unknown } | undefined)?.nodes;
    if (!Array.isArray(nodes)) return;
    this.#discoverAt = performance.now() + REFRESH_MS;
    this.#learn(nodes as ({ api_address?: string } | null)[], address.endpoint);
    this.onChange();
  }

  #learn(nodes: ({ api_address?: string } | null)[], source: Endpoint) {
    const targets = new Map<string, HostAndPort>();
    for (const node of nodes) {
      const target = parseEndpoint(String(node?.api_address));
      if (!target) continue;
      if (["", "0.0.0.0", "::"].includes(target.host)) target.host = source.target.host;
      targets.set(nameOf(target), target);
    }
    for (const { name } of this.given) targets.delete(name);
    const kept = this.learned.filter((e) => targets.delete(e.name));
    const added = [...targets.values()].slice(0, LEARNED_ENDPOINTS_MAX - kept.length);
    this.#setLearned([...kept, ...added.map((t) => new Endpoint(t, this.sockets, true))]);
  }

  #setLearned(endpoints: Endpoint[]) {
    for (const endpoint of this.learned) if (!endpoints.includes(endpoint)) endpoint.retire();
    this.learned = endpoints;
  }

  #get(address: Address, path: string): Promise<Reply | undefined> {
    return new Promise((resolve) => {
      const end = (reply?: Reply) => {
        clearTimeout(timer);
        attempt.close();
        this.#stop = undefined;
        resolve(reply);
      };
      const now = performance.now();
      const timer = setTimeout(end, DISCOVERY_MS).unref();
      const deadline = now + DISCOVERY_MS;
      const attempt = new Attempt(this.sender, { address }, getJson(path), now, deadline, end);
      this.#stop = end;
    });
  }
}
