import {
  type Bytes, type CallOptions, checkEtag, checkOptions, checkTtl, type ReadOptions, toBound,
  toKey, toList, toValue,
} from "./arguments";
import { isEmpty, nameOf, type SpanOptions, toBounds } from "./bounds";
import { ConditionFailed, invalid, OutcomeUnknown } from "./errors";
import {
  type CompactFeedOptions, createFeed, type CreateFeedOptions, deleteFeed, Feed, type FeedOptions,
  type PartFeedOptions, type StatusFeedOptions,
} from "./feed";
import type { Held } from "./held";
import type { AnyFeedEvent, DeleteSpan, FeedEvent, Item, WatchEvent } from "./item";
import { Lock, type LockOptions } from "./lock";
import {
  ADD_OPTIONS, type AddOptions, type AppendOptions, type Op, type OpResult, toComparison,
  toOperation, type TtlOptions, type TxnRequest, type TxnResult,
} from "./operations";
import type { Reply } from "./request";
import { bodyOf, deletesMany, parseRetry } from "./retry_text";
import { etagOf, LOCAL, type RetryHook, Routes } from "./routes";
import { checkScan, countKeys, Pages, type ScanOptions, spanOf } from "./scan";
import { type SharedPart, type ShareOptions, Worker } from "./share";
import {
  type OpenedSnapshot, type OpenSnapshotOptions, Snapshot, type SnapshotOptions,
} from "./snapshot";
import { Transaction } from "./transaction";
import { type StatusWatchOptions, Watch, type WatchOptions, type WatchStatus } from "./watch";

export interface DeleteOptions extends CallOptions {
  /** Fails with `ConditionFailed` unless the key has this etag. */
  ifMatch?: string;
}

export interface PutOptions extends DeleteOptions, TtlOptions {
  /** Fails with `ConditionFailed` if the key exists. */
  ifAbsent?: boolean;
}

export interface RetryOptions extends CallOptions {
  /** Promises that the client's credentials belong to the user who has sent the write. */
  sameUser?: boolean;
}

/** The sharded keyspace, or an explicit group. */
export class Keyspace {
  readonly #routes: Routes;
  readonly #held: Held;

  /** @internal */
  constructor(routes: Routes, held: Held) {
    this.#routes = routes;
    this.#held = held;
  }

  /** Returns the item with this key, or null if there is none. */
  async get(key: Bytes, options: ReadOptions = {}): Promise<Item | null> {
    checkOptions(options, "local", "signal");
    return await this.#routes.get(toKey(key), options.local ? LOCAL : "", options);
  }

  /** Reads up to 1,024 keys from one consistent state, and returns them in the same order. */
  async getMany(keys: readonly Bytes[], options: CallOptions = {}): Promise<(Item | null)[]> {
    const names = toList("keys", keys).map((key) => nameOf(toKey(key)));
    checkOptions(options, "signal");
    const found = await this.#routes.getMany(names, options);
    return names.map((name) => found.get(name) ?? null);
  }

  /** Writes a key and returns its new etag. */
  async put(key: Bytes, value: Bytes, options: PutOptions = {}): Promise<string> {
    checkOptions(options, "ttl", "keepTtl", "ifMatch", "ifAbsent", "signal");
    const { ttl, keepTtl } = options;
    checkTtl(ttl);
    const condition = conditionOf(options);
    if (!keepTtl || options.ifAbsent) {
      const write = { call: "put", key: toKey(key), ttl, condition, body: toValue(value) } as const;
      return etagOf(await this.#routes.write(write, options));
    }
    // Only a transaction can keep the expiry time.
    const compare = condition ? [toComparison({ key, etag: condition })] : [];
    const then = [toOperation({ put: { key, value, ttl, keepTtl } })];
    return onlyResult(await this.#routes.txn("put_keep_ttl", { compare, then }, options)) as string;
  }

  /** Removes a key and returns whether it existed. */
  async delete(key: Bytes, options: DeleteOptions = {}): Promise<boolean> {
    checkOptions(options, "ifMatch", "signal");
    const write = { call: "delete", key: toKey(key), condition: conditionOf(options) } as const;
    return hasDeleted(await this.#routes.write(write, options));
  }

  /** Removes the keys with this prefix, one range at a time. It must not be empty. */
  async deletePrefix(prefix: Bytes, options: CallOptions = {}): Promise<void> {
    checkOptions(options, "signal");
    const key = toBound("prefix", prefix);
    if (key.length === 0) {
      throw invalid("the prefix must not be empty, because that would delete all keys");
    }
    await this.#routes.write({ call: "delete_prefix", key }, options);
  }

  /** Removes the keys from `start` up to but not including `end`, one range at a time. */
  async deleteSpan(start: Bytes, end: Bytes, options: CallOptions = {}): Promise<void> {
    checkOptions(options, "signal");
    const [low, high] = [toBound("start", start), toBound("end", end)];
    if (low.length === 0 || high.length === 0) {
      throw invalid("start and end must not be empty, because a deletion needs both bounds");
    }
    if (high.compare(low) <= 0) throw invalid("end must be greater than start");
    await this.#routes.write({ call: "delete_span", key: low, body: high }, options);
  }

  /**
   * Atomically adds to the decimal number in a key, and returns the sum. A missing key counts as 0.
   * Fails with `InvalidRequest` if the value is not a number or the sum overflows 64 bits.
   * Fails with `ConditionFailed` and the code `out_of_bounds` if the sum would cross a bound.
   */
  async add(
    key: Bytes,
    by: number | bigint = 1,
    options: CallOptions & AddOptions = {},
  ): Promise<bigint> {
    checkOptions(options, ...ADD_OPTIONS, "signal");
    const { signal, ...rules } = options;
    const then = [toOperation({ add: { key, by, ...rules } })];
    return onlyResult(await this.#routes.txn("add", { then }, { signal })) as bigint;
  }

  /** Raises a counter to `to` unless it is higher already, and creates a missing one. */
  async max(key: Bytes, to: number | bigint, options: CallOptions = {}): Promise<void> {
    checkOptions(options, "signal");
    await this.#routes.txn("max", { then: [toOperation({ max: { key, to } })] }, options);
  }

  /**
   * Writes a new entry of the log with this prefix, and returns its key. Keys rise in the order of
   * commits, so a reader can continue after the last one that it has seen.
   */
  async append(
    prefix: Bytes,
    value: Bytes,
    options: CallOptions & AppendOptions = {},
  ): Promise<Buffer> {
    checkOptions(options, "ttl", "signal");
    const { ttl, signal } = options;
    const then = [toOperation({ append: { prefix, value, ttl } })];
    return onlyResult(await this.#routes.txn("append", { then }, { signal })) as Buffer;
  }

  /** Atomically runs `then` if all comparisons are true, and `otherwise` if not. */
  async txn(request: TxnRequest, options: CallOptions = {}): Promise<TxnResult> {
    checkOptions(request, "compare", "then", "otherwise");
    checkOptions(options, "signal");
    const { compare = [], then = [], otherwise = [] } = request;
    return await this.#routes.txn("txn", {
      compare: toList("compare", compare).map(toComparison),
      then: toList("then", then).map(toOperation),
      else: toList("otherwise", otherwise).map(toOperation),
    }, options);
  }

  /** Runs up to 1,024 operations atomically and in order, and returns their results. */
  async batch<T extends Op[]>(operations: readonly [...T], options: CallOptions = {}) {
    const then = toList<Op>("the operations", operations).map(toOperation);
    checkOptions(options, "signal");
    const { results } = await this.#routes.txn("batch", { then }, options);
    return results as { [I in keyof T]: OpResult<T[I]> };
  }

  /**
   * Completes the write in the `retryText` of an `OutcomeUnknown`, which is applied only once. It
   * returns or throws what the first call would have. For `transact` it returns undefined, or
   * throws `ConditionFailed` if that has not committed. It needs the credentials of the first call.
   */
  async retry(
    text: string,
    options: RetryOptions = {},
  ): Promise<OpResult | OpResult[] | TxnResult | undefined> {
    checkOptions(options, "sameUser", "signal");
    const { write, group, stamp, credentialsId } = parseRetry(text);
    const { caller } = this.#routes;
    if (!options.sameUser && credentialsId !== caller.cluster.sender.credentials.id()) {
      const detail = "it was sent with other credentials, and another user would apply it again; " +
        "use the same ones, or pass sameUser if both belong to one user";
      throw new OutcomeUnknown("other_credentials", detail);
    }
    const reply = await new Routes(caller, group).write(write, options, stamp);
    if (write.call === "put") return etagOf(reply);
    if (write.call === "delete") return hasDeleted(reply);
    if (deletesMany(write) || write.call === "max") return undefined;
    const result = this.#routes.resultOf(bodyOf(write), reply);
    if (write.call === "txn") return result;
    if (write.call === "batch") return result.results;
    if (write.call !== "transact") return onlyResult(result);
    if (result.succeeded) return undefined;
    const detail = "the transaction has not committed, and never will; run it again";
    throw new ConditionFailed("conflict", detail);
  }

  /**
   * Returns these keys with a `hook` that gets the retry text before each write is sent. Store the
   * text durably, and pass it to `retry` after a crash. In `transact`, the text of each commit
   * replaces the one before. If the hook throws or rejects, nothing is sent.
   */
  withRetryHook(hook: RetryHook): Keyspace {
    if (typeof hook !== "function") throw invalid("a retry hook must be a function");
    return new Keyspace(this.#routes.withHook(hook), this.#held);
  }

  /** Returns the number of keys that `scan` would list. It counts one range at a time. */
  async count(options: SpanOptions & CallOptions = {}): Promise<number> {
    checkOptions(options, "prefix", "start", "end", "signal");
    const bounds = toBounds(options);
    return isEmpty(bounds) ? 0 : await countKeys(this.#routes, bounds, options);
  }

  /**
   * Lists items in key order, and holds one page at a time. Each page is a consistent state, but
   * different pages may show different states. The client's timeout applies to each page.
   * Inside `transact`, use the scan of the transaction, because this one is not protected.
   */
  async *scan(options: ScanOptions & ReadOptions = {}): AsyncGenerator<Item, void, undefined> {
    checkScan(options, "local");
    const bounds = toBounds(options);
    if (isEmpty(bounds)) return;
    const { signal, local } = options;
    const pages = new Pages(this.#routes, spanOf(bounds), options, { signal }, local ? LOCAL : "");
    while (pages.hasMore) yield* await pages.next();
  }

  /** Starts a watch that also reports where it is, and whether it is connected. */
  watch(options: StatusWatchOptions): Watch<WatchEvent | WatchStatus>;
  /** Starts a watch, which reports each key's changes once and in order, through any outage. */
  watch(options?: WatchOptions): Watch;
  watch(options: WatchOptions = {}): Watch<WatchEvent | WatchStatus> {
    return new Watch(this.#routes, options);
  }

  /** Takes a snapshot of keys in the sharded keyspace, by default of all. You must close it. */
  snapshot(options: SnapshotOptions = {}): Promise<Snapshot> {
    return Snapshot.take(this.#routes, this.#held, options);
  }

  /**
   * Opens a snapshot by its `id`, in any process, and extends its life to `ttl` seconds. It is not
   * renewed after that, and stays in the cluster unless you close it.
   */
  openSnapshot(id: string, options: OpenSnapshotOptions = {}): Promise<OpenedSnapshot> {
    return Snapshot.open(this.#routes, this.#held, id, options);
  }

  /**
   * Creates a feed, unless the same one exists. The name must begin with that of your user and a
   * dot. After any error, you can call it again.
   */
  createFeed(name: string, options: CreateFeedOptions = {}): Promise<void> {
    return createFeed(this.#routes, name, options);
  }

  /** Deletes a feed, if it exists. After any error, you can call it again. */
  deleteFeed(name: string, options: CallOptions = {}): Promise<void> {
    return deleteFeed(this.#routes, name, options);
  }

  /** Reads a feed, or one of its parts. It reports each change once, through any outage. */
  feed(name: string, options: StatusFeedOptions | PartFeedOptions): Feed<AnyFeedEvent>;
  feed(name: string, options: CompactFeedOptions): Feed<FeedEvent | DeleteSpan>;
  feed(name: string, options?: FeedOptions): Feed;
  feed(name: string, options: FeedOptions = {}): Feed<AnyFeedEvent> {
    return new Feed(this.#routes, this.#held, name, options);
  }

  /**
   * Runs `body` as a serializable transaction, and returns its result. If another client changes a
   * key that it has read, it runs again, so it should have no effects outside of `txn`. The
   * client's timeout applies to all runs together.
   *
   * If `body` throws, nothing is written. The error reaches the caller only after the reads have
   * been confirmed as one consistent state.
   *
   * With `local`, the first run reads the nearest replicas. The transaction stays strictly
   * serializable, because a stale read is a conflict.
   */
  transact<T>(body: (txn: Transaction) => T | Promise<T>, options: ReadOptions = {}): Promise<T> {
    return Transaction.run(this.#routes, body, options);
  }

  /** Waits until it holds the lock with this key. A held lock does not keep the process alive. */
  lock(key: Bytes, options: LockOptions = {}): Promise<Lock> {
    return Lock.acquire(this.#routes, this.#held, key, options);
  }

  /**
   * Divides the numbers below `parts` evenly among the workers that use this prefix, and yields
   * each part that this worker gets. Keep iterating, and do not await the work inside the loop.
   * The end of the iteration makes the locks lost.
   */
  async *share(
    prefix: Bytes,
    parts: number,
    options: ShareOptions = {},
  ): AsyncGenerator<SharedPart, void, undefined> {
    yield* new Worker(this.#routes, this.#held, prefix, parts, options).run();
  }
}

function conditionOf({ ifMatch, ifAbsent }: PutOptions): string | undefined {
  if (ifMatch === undefined) return ifAbsent ? "absent" : undefined;
  if (ifAbsent) throw invalid("ifMatch and ifAbsent cannot be combined");
  return checkEtag("ifMatch", ifMatch);
}

const hasDeleted = ({ headers }: Reply) => headers["multiraft-deleted"] === "1";

function onlyResult({ succeeded, results }: TxnResult): OpResult | undefined {
  if (succeeded) return results[0];
  throw new ConditionFailed("precondition_failed", "the key does not have the etag in ifMatch");
}
