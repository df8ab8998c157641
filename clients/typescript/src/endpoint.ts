import { lookup } from "node:dns";
import { isIP, type Socket } from "node:net";
import { Address } from "./address";
import { type Problem, unavailable } from "./errors";
import { Pool } from "./pool";
import type { HostAndPort } from "./settings";
import { performance } from "./timers";

const ADDRESSES_MAX = 16;

/** All clients share these lookups, because each one occupies one of the few threads of libuv. */
const lookups = new Map<string, Promise<string[] | Error>>();

export function lookUp(host: string): Promise<string[] | Error> {
  const result = lookups.get(host) ?? new Promise<string[] | Error>((resolve) => {
    lookup(host, { all: true }, (error, found) => resolve(error ?? found.map((f) => f.address)));
  }).finally(() => lookups.delete(host));
  lookups.set(host, result);
  return result;
}

export const nameOf = ({ host, port }: HostAndPort) =>
  host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

/** A host and port, with the addresses that the last successful lookup has found. */
export class Endpoint {
  readonly name: string;
  addresses: Address[] = [];
  /** Why the last lookup has failed. */
  problem?: Problem;
  lookedUpAt = -Infinity;
  isLookingUp = false;

  constructor(
    readonly target: HostAndPort,
    private readonly sockets: Set<Socket>,
    readonly isLearned = false,
  ) {
    this.name = nameOf(target);
    if (isIP(target.host)) this.#setAddresses([target.host]);
  }

  /** Starts a lookup, unless one is in progress or has ended within `ageMsMax`. */
  refresh(ageMsMax: number, onEnd: () => void) {
    const { host } = this.target;
    if (this.isLookingUp || performance.now() - this.lookedUpAt < ageMsMax || isIP(host)) return;
    this.isLookingUp = true;
    void lookUp(host).then((found) => {
      this.isLookingUp = false;
      this.lookedUpAt = performance.now();
      this.problem = undefined;
      if (Array.isArray(found)) {
        this.#setAddresses(found);
      } else {
        const advice = "cannot resolve the name; check the address and the name servers";
        this.problem = unavailable("unreachable", `${this.name}: ${advice}: ${found.message}`);
      }
      onEnd();
    });
  }

  retire() {
    this.#setAddresses([]);
  }

  #setAddresses(ips: string[]) {
    const known = this.addresses;
    const kept = known.filter(({ ip }) => ips.includes(ip));
    const added = [...new Set(ips)].filter((ip) => !known.some((address) => address.ip === ip))
      .map((ip) => new Address(this, ip, new Pool(this.target, ip, this.sockets)));
    this.addresses = [...kept, ...added].slice(0, ADDRESSES_MAX);
    for (const address of known) if (!kept.includes(address)) address.pool.retire();
  }
}
