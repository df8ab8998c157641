import { validTtl } from "./arguments";
import type { Caller } from "./caller";
import { Item, type JsonItem } from "./item";
import { headerOf, type Limits, type Reply, type Request } from "./request";

/** The flag -read of a node may choose a weaker default, which this parameter overrides. */
export const LINEARIZABLE = "&consistency=linearizable";

/** A comparison, or the arguments of an operation. */
export interface Operand {
  key_base64: string;
  value_base64?: string;
  etag?: string;
  exists?: boolean;
  ttl?: number;
  by?: string;
}

export type Operation = Partial<Record<"put" | "delete" | "add" | "get", Operand>>;

export interface Outcome {
  succeeded: boolean;
  index: string;
  results: { get?: JsonItem; add?: { value: string } }[];
}

/** Encodes a key for the query, because proxies rewrite "..", "//" and "%2F" in a path. */
export function parameter(name: string, key: Buffer): string {
  return key.length > 0 ? `&${name}_base64=${key.toString("base64url")}` : "";
}

/** Also accepts a weak tag, which a proxy sends if it compresses the response. */
export function etagOf({ headers: { etag = "" } }: Reply): string {
  return etag.slice(etag.indexOf('"') + 1, -1);
}

/** The requests for the sharded keyspace, or for one explicit group. */
export class Routes {
  constructor(readonly caller: Caller, readonly group?: bigint) {}

  /** Each parameter of `query` begins with "&". */
  request(method: string, route: string, query: string, expects?: Request["expects"]): Request {
    // Nodes forward the requests for a group, because a redirect could lead past a proxy.
    const path = this.group === undefined
      ? `/v1/${route}${query.replace("&", "?")}`
      : `/v1/groups/${this.group}/${route}?forward=1${query}`;
    return { method, path, headers: {}, body: undefined, expects, isWrite: false };
  }

  async get(key: Buffer, query: string, limits: Limits): Promise<Item | null> {
    const request = this.request("GET", "kv", parameter("key", key) + query);
    const reply = await this.caller.call(request, limits);
    if (!reply.body) return null;
    const seconds = headerOf(reply, "multiraft-expires-in");
    const ttl = seconds === undefined ? undefined : validTtl(Number(seconds));
    return new Item(key, reply.body, etagOf(reply), ttl);
  }

  async execute(
    transaction: { compare?: Operand[]; then: Operation[]; else?: Operation[] },
    limits: Limits,
  ): Promise<Outcome> {
    const request = this.request("POST", "txn", "", "json");
    request.headers["Content-Type"] = "application/json";
    request.body = Buffer.from(JSON.stringify(transaction));
    request.isWrite = transaction.then.length > 0;
    return (await this.caller.call(request, limits)).json as Outcome;
  }
}
