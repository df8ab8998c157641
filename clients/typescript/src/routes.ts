import { randomUUID } from "node:crypto";
import { validTtl } from "./arguments";
import { keyOf, type Name } from "./bounds";
import type { Caller } from "./caller";
import { invalid, OutcomeUnknown, Unavailable } from "./errors";
import { decode, Item, type JsonItem, toItem } from "./item";
import {
  hasWrites, ITEMS_MAX, operationsOf, tooManyItems, type TxnBody, type TxnResult,
} from "./operations";
import type { Limits, Reply, Request, Stamp } from "./request";
import { deletesMany, formatRetry, isPlain, type TxnCall, type Write } from "./retry_text";
import { performance, wallClock } from "./timers";

/** The flag -read of a node may choose a weaker default, which this parameter overrides. */
export const LINEARIZABLE = "&consistency=linearizable";
export const LOCAL = "&consistency=local";

/** After these, a further retry by the same client would end in the same way. */
const HOPELESS = ["idempotency_key_expired", "response_expired", "other_cluster"];

/** The other calls have a single key, so their home is no choice. */
const MARKED_CALLS: TxnCall[] = ["txn", "batch", "transact"];

export interface Outcome {
  succeeded: boolean;
  index: string;
  results: {
    get?: JsonItem; put?: { etag: string }; delete?: { deleted: boolean }; add?: { value?: string };
    append?: JsonItem;
  }[];
}

/** Encodes a key for the query, because proxies rewrite "..", "//" and "%2F" in a path. */
export function parameter(name: string, key: Buffer): string {
  return key.length > 0 ? `&${name}_base64=${key.toString("base64url")}` : "";
}

/** Also accepts a weak tag, which a proxy sends if it compresses the response. */
export function etagOf({ headers: { etag = "" } }: Reply): string {
  return etag.slice(etag.indexOf('"') + 1, -1);
}

/** Gets the retry text of a write before that is sent. It may return a promise. */
export type RetryHook = (text: string) => unknown;

/** The requests for the sharded keyspace, or for one explicit group. */
export class Routes {
  constructor(readonly caller: Caller, readonly group?: bigint, readonly hook?: RetryHook) {}

  withHook(hook: RetryHook): Routes {
    return new Routes(this.caller, this.group, hook);
  }

  get clusterTimeMs(): number {
    return this.caller.cluster.clock.timeAt(performance.now()) ?? wallClock.now();
  }

  /** Each parameter of `query` begins with "&". */
  request(method: string, route: string, query: string, expects?: Request["expects"]): Request {
    // Nodes forward the requests for a group, because a redirect could lead past a proxy.
    const path = this.group === undefined
      ? `/v1/${route}${query.replace("&", "?")}`
      : `/v1/groups/${this.group}/${route}?forward=1${query}`;
    return {
      method, path, headers: {}, body: undefined, expects, isWrite: false, mayBeBundled: false,
    };
  }

  checkSharded(subject: string) {
    if (this.group === undefined) return;
    throw invalid(`${subject} needs the sharded keyspace, not an explicit group`);
  }

  /** Sends the body, if there is one, as JSON. The request must be safe to repeat. */
  callJson(request: Request, body: object | undefined, limits: Limits): Promise<Reply> {
    if (body) {
      request.headers["Content-Type"] = "application/json";
      request.body = Buffer.from(JSON.stringify(body));
    }
    return this.caller.call(request, limits);
  }

  async get(key: Buffer, query: string, limits: Limits): Promise<Item | null> {
    const request = this.request("GET", "kv", parameter("key", key) + query);
    request.mayBeBundled = true;
    const reply = await this.caller.call(request, limits);
    if (!reply.body) return null;
    const seconds = reply.headers["multiraft-expires-in"];
    const ttl = seconds === undefined ? undefined : validTtl(Number(seconds));
    return new Item(key, reply.body, etagOf(reply), ttl);
  }

  async getMany(names: Name[], limits: Limits): Promise<Map<Name, Item | null>> {
    const distinct = [...new Set(names)];
    const then = distinct.map((name) => ({ get: { key_base64: keyOf(name).toString("base64") } }));
    const { results } = await this.txn("txn", { then }, limits);
    return new Map(distinct.map((name, i) => [name, results[i] as Item | null]));
  }

  /** A write of a lock. It has no retry text, because nobody would renew such a lock. */
  async execute(transaction: TxnBody, limits: Limits): Promise<Outcome> {
    const request = this.#txnRequest(Buffer.from(JSON.stringify(transaction)), limits);
    request.isWrite = true;
    return (await this.caller.call(request, limits)).json as Outcome;
  }

  /** `call` names the application's call, whose result a retry has to return. */
  async txn(call: TxnCall, transaction: TxnBody, limits: Limits): Promise<TxnResult> {
    const items = (transaction.compare?.length ?? 0) + operationsOf(transaction).length;
    if (items > ITEMS_MAX) throw tooManyItems();
    if (items === 0) return { succeeded: true, results: [] };
    const { contested, era } = this.caller;
    const isSharded = this.group === undefined;
    // The marks choose the range that stores the idempotency key, so they must not differ between
    // attempts. They are set only here, and retries and retry texts have these bytes.
    if (isSharded && MARKED_CALLS.includes(call)) {
      transaction = contested.marked(transaction, era, performance.now());
    }
    const body = Buffer.from(JSON.stringify(transaction));
    const reply = hasWrites(transaction)
      ? await this.write({ call, body }, limits)
      : await this.caller.call(this.#txnRequest(body, limits), limits);
    const index = Number(reply.headers["multiraft-contested"] ?? NaN);
    if (isSharded) contested.learn(transaction, index, era, performance.now());
    return this.resultOf(transaction, reply);
  }

  resultOf(transaction: TxnBody, reply: Reply): TxnResult {
    const outcome = reply.json as Outcome;
    const operations = outcome.succeeded ? transaction.then : transaction.else;
    const results = outcome.results.map(({ get, put, add, append, delete: deletion }, i) => {
      if (append) return decode(append.key, append.key_base64);
      if (add) return add.value === undefined ? null : BigInt(add.value);
      if (!get) return put?.etag ?? deletion?.deleted ?? null; // A max has no result.
      return get.etag ? toItem({ ...operations![i]!.get, ...get }, this.clusterTimeMs) : null;
    });
    return { succeeded: outcome.succeeded, results };
  }

  async write(write: Write, limits: Limits, stamp?: Stamp): Promise<Reply> {
    const request = isPlain(write)
      ? this.#plainRequest(write)
      : this.#txnRequest(write.body, limits);
    request.isWrite = true;
    // The values that a transaction reads may be large.
    request.mayBeBundled = isPlain(write) ? !request.isLongWork : !write.body?.includes('"get"');
    request.stamp = stamp;
    const { hook } = this;
    if (hook) {
      limits = { ...limits };
      limits.deadline ??= performance.now() + this.caller.timeoutMs;
      request.stamp = await this.#newStamp(limits);
      request.isNew = true;
      limits.era ??= this.caller.era;
      await hook(this.#retryText(write, request.stamp));
    }
    try {
      return await this.caller.call(request, limits);
    } catch (error) {
      if (error instanceof OutcomeUnknown && request.stamp && !HOPELESS.includes(error.code)) {
        Object.defineProperty(error, "retryText", { value: this.#retryText(write, request.stamp) });
      }
      throw error;
    }
  }

  #retryText(write: Write, stamp: Stamp): string {
    const credentialsId = this.caller.cluster.sender.credentials.id();
    return formatRetry({ write, group: this.group, stamp, credentialsId });
  }

  /** Fixes the identity of a write before its first attempt. */
  async #newStamp(limits: Limits): Promise<Stamp> {
    const { cluster } = this.caller;
    const now = performance.now();
    if (!cluster.identity.id || !cluster.clock.timeAt(now) || cluster.clock.isStale(now)) {
      await this.caller.call({ method: "GET", path: "/livez", headers: {} }, limits);
    }
    const [time, id] = [cluster.clock.timeAt(performance.now()), cluster.identity.id];
    if (time && id) return { key: randomUUID(), time: String(time), cluster: id };
    const detail = "a retry hook needs the id and the time of the cluster, so nothing was sent; " +
      "wait until the nodes have started";
    throw new Unavailable("unavailable", detail);
  }

  #plainRequest(write: Write): Request {
    const { call, key, ttl, condition, body } = write;
    const keys = call === "delete_span"
      ? parameter("start", key!) + parameter("end", body!)
      : parameter(call === "delete_prefix" ? "prefix" : "key", key!);
    const query = ttl ? `${keys}&ttl=${ttl}` : keys;
    const request = this.request(call === "put" ? "PUT" : "DELETE", "kv", query);
    request.isLongWork = deletesMany(write);
    if (call === "put") request.body = body;
    if (condition === "absent") request.headers["If-None-Match"] = "*";
    else if (condition) request.headers["If-Match"] = `"${condition}"`;
    return request;
  }

  #txnRequest(body: Buffer | undefined, { reservation, mayRerun }: Limits): Request {
    const request = this.request("POST", "txn", "", "json");
    if (reservation) request.headers["Multiraft-Reservation"] = reservation;
    else if (mayRerun) request.headers["Multiraft-Rerun"] = "true";
    request.headers["Content-Type"] = "application/json";
    request.body = body;
    return request;
  }
}
