import { createHash, randomBytes } from "node:crypto";
import type { Socket } from "node:net";
import type { Address } from "./address";
import { Attempt, type Sender } from "./attempt";
import { Endpoint, lookUp, nameOf } from "./endpoint";
import { learns } from "./policy";
import { getJson, type Reply } from "./request";
import { type HostAndPort, parseEndpoint } from "./settings";
import { clearTimeout, performance, setTimeout } from "./timers";

const LEARNED_ENDPOINTS_MAX = 8;
export const REFRESH_MS = 60_000;
/** A request of the discovery may take this long, and a failed one is repeated after this time. */
const DISCOVERY_MS = 5000;
const FORBIDDEN_MS = 86_400_000;

type ListedNode = { id?: number; api_address?: string; state?: string; self?: boolean } | null;

function targetOf(node: ListedNode | undefined, source: Address): HostAndPort | undefined {
  const target = parseEndpoint(String(node?.api_address));
  const isUnspecified = target && ["", "0.0.0.0", "::"].includes(target.host);
  return isUnspecified ? { ...target, host: source.endpoint.target.host } : target;
}

/** The endpoints that the application has given, and those that the client has learned. */
export class Directory {
  readonly given: Endpoint[];
  learned: Endpoint[] = [];
  readonly #seed = randomBytes(16);
  /** It stays true, because the nodes at the given addresses may be removed from the cluster. */
  #mayLearn = false;
  /** Counts how often the learned endpoints were forgotten. */
  #resets = 0;
  #refreshAt = 0;
  #discoverAt = 0;
  /** Ends the discovery in progress. */
  #stop?: () => void;

  constructor(
    targets: HostAndPort[],
    private readonly hasDiscovery: boolean,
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

  /** It is random, differs between clients, and never changes. */
  rank(nodeKey: string): number {
    return createHash("sha256").update(this.#seed).update(nodeKey).digest().readUIntBE(0, 6);
  }

  /** Renews what has become old, in the background. */
  refresh(current: Address, now: number) {
    if (now < this.#refreshAt) return;
    this.#refreshAt = now + 1000;
    current.endpoint.refresh(REFRESH_MS, this.onChange);
    if (this.hasDiscovery && now >= this.#discoverAt && !this.#stop) void this.#discover(current);
  }

  forgetLearned() {
    this.#stop?.();
    this.#resets++;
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
    const resets = this.#resets;
    this.#mayLearn ||= await this.#reachesNodes(nodes as ListedNode[], address);
    if (!this.#mayLearn || resets !== this.#resets) return;
    this.#learn(nodes as ListedNode[], address);
    this.onChange();
  }

  #isGiven({ host, port }: HostAndPort): boolean {
    return this.given.some(({ target, addresses }) =>
      target.port === port && (target.host === host || addresses.some(({ ip }) => ip === host)));
  }

  /** Whether the given addresses are those of nodes, and not of proxies. */
  async #reachesNodes(nodes: ListedNode[], source: Address): Promise<boolean> {
    const { ip, isProxy, endpoint: { target: { port } } } = source;
    const own = targetOf(nodes.find((node) => node?.self), source);
    const hasSamePort = own?.port === port;
    const isListed = nodes.flatMap((n) => targetOf(n, source) ?? []).some((t) => this.#isGiven(t));
    const isLoopback = ip === "::1" || ip.startsWith("127.");
    if (learns({ isListed, isLoopback, hasSamePort, isProxy })) return true;
    const found = hasSamePort && await lookUp(own.host);
    return Array.isArray(found) && found.some((host) => this.#isGiven({ host, port }));
  }

  #learn(nodes: ListedNode[], source: Address) {
    const candidates = nodes.flatMap((node) => {
      const target = targetOf(node, source);
      if (!target || this.#isGiven(target)) return [];
      const name = nameOf(target);
      // The client must keep its node. In a large cluster, each client learns other nodes.
      const priority = name === source.name ? 2 : Number(node?.state === "live");
      return [{ name, target, priority, rank: this.rank(String(node?.id)) }];
    }).sort((a, b) => b.priority - a.priority || b.rank - a.rank);
    const targets = new Map(candidates.map(({ name, target }) => [name, target]));
    this.#setLearned([...targets].slice(0, LEARNED_ENDPOINTS_MAX).map(([name, target]) =>
      this.learned.find((e) => e.name === name) ?? new Endpoint(target, this.sockets, true)));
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
