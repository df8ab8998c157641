import {
  type Bytes, type CallOptions, checkInteger, checkOptions, checkTtl, toInt64, toKey, toValue,
} from "./arguments";
import { invalid } from "./errors";
import type { Item } from "./item";
import { type HeldLocks, Lock, type LockOptions } from "./lock";
import { etagOf, parameter, type Routes } from "./routes";
import { Pages, type ScanOptions, toSpan } from "./scan";
import { Transaction } from "./transaction";
import { Watch, type WatchOptions } from "./watch";

export interface DeleteOptions extends CallOptions {
  /** Fails with `ConditionFailed` unless the key has this etag. */
  ifMatch?: string;
}

export interface PutOptions extends DeleteOptions {
  /** Fails with `ConditionFailed` if the key exists. */
  ifAbsent?: boolean;
  /** The cluster deletes the key after this many seconds. */
  ttl?: number;
}

/** The sharded keyspace, or an explicit group. */
export class Keyspace {
  readonly #routes: Routes;
  readonly #locks: HeldLocks;

  /** @internal */
  constructor(routes: Routes, locks: HeldLocks) {
    this.#routes = routes;
    this.#locks = locks;
  }

  /** Returns the item with this key, or null if there is none. */
  async get(key: Bytes, options: CallOptions = {}): Promise<Item | null> {
    checkOptions(options, "signal");
    return await this.#routes.get(toKey(key), "", options);
  }

  /** Writes a key and returns its new etag. */
  async put(key: Bytes, value: Bytes, options: PutOptions = {}): Promise<string> {
    checkOptions(options, "ttl", "ifMatch", "ifAbsent", "signal");
    return etagOf(await this.#write("PUT", key, options, toValue(value)));
  }

  /** Removes a key and returns whether it existed. */
  async delete(key: Bytes, options: DeleteOptions = {}): Promise<boolean> {
    checkOptions(options, "ifMatch", "signal");
    return (await this.#write("DELETE", key, options)).headers["multiraft-deleted"] === "1";
  }

  /**
   * Atomically adds to the decimal number in a key, and returns the sum. A missing key counts as 0.
   * Fails with `InvalidRequest` if the value is not a number or the sum overflows 64 bits.
   * `ttl` applies only if the call creates the key.
   */
  async add(
    key: Bytes,
    by: number | bigint = 1,
    options: CallOptions & { ttl?: number } = {},
  ): Promise<bigint> {
    checkOptions(options, "ttl", "signal");
    checkTtl(options.ttl);
    const key_base64 = toKey(key).toString("base64");
    const add = { key_base64, by: String(toInt64("the amount", by)), ttl: options.ttl };
    const { results } = await this.#routes.execute({ then: [{ add }] }, options);
    return BigInt(results[0]!.add!.value);
  }

  /**
   * Lists items in key order, and holds one page at a time. Each page is a consistent state, but
   * different pages may show different states. The client's timeout applies to each page.
   */
  async *scan(options: ScanOptions = {}): AsyncGenerator<Item, void, undefined> {
    checkOptions(options, "prefix", "start", "end", "limit", "reverse", "signal");
    checkInteger("limit", options.limit, 0, Number.MAX_SAFE_INTEGER);
    const pages = new Pages(this.#routes, toSpan(options), options, { signal: options.signal });
    while (pages.hasMore) yield* await pages.next();
  }

  /** Starts a watch, which reports each key's changes once and in order, through any outage. */
  watch(options: WatchOptions = {}): Watch {
    return new Watch(this.#routes, options);
  }

  /**
   * Runs `body` as a serializable transaction, and returns its result. If another client changes a
   * key that it has read, it runs again, so it should have no effects outside of `txn`. The
   * client's timeout applies to all runs together.
   *
   * If `body` throws, nothing is written. The error reaches the caller only after the reads have
   * been confirmed as one consistent state.
   */
  transact<T>(body: (txn: Transaction) => T | Promise<T>, options: CallOptions = {}): Promise<T> {
    return Transaction.run(this.#routes, body, options);
  }

  /** Waits until it holds the lock with this key. A held lock does not keep the process alive. */
  lock(key: Bytes, options: LockOptions = {}): Promise<Lock> {
    return Lock.acquire(this.#routes, this.#locks, key, options);
  }

  #write(method: string, key: Bytes, options: PutOptions, body?: Buffer) {
    const { ttl, ifMatch, ifAbsent } = options;
    checkTtl(ttl);
    const query = parameter("key", toKey(key)) + (ttl ? `&ttl=${ttl}` : "");
    const request = this.#routes.request(method, "kv", query);
    request.body = body;
    request.isWrite = true;
    if (ifMatch !== undefined) {
      if (ifAbsent) throw invalid("ifMatch and ifAbsent cannot be combined");
      if (!/^[1-9]\d{0,19}$/.test(ifMatch)) throw invalid("ifMatch must be the etag of an item");
      request.headers["If-Match"] = `"${ifMatch}"`;
    }
    if (ifAbsent) request.headers["If-None-Match"] = "*";
    return this.#routes.caller.call(request, options);
  }
}
