import { isGeneratorObject } from "node:util/types";
import {
  type Bytes, checkInteger, checkOptions, type ReadOptions, toKey, toList, typeName,
} from "./arguments";
import { type Bounds, contains, isEmpty, keyOf, type Name, nameOf, toBounds } from "./bounds";
import { Contention, type Wait } from "./contention";
import {
  Forbidden, invalid, InvalidRequest, LockLost, toError, Unavailable, unavailable,
} from "./errors";
import { boundsOf, type Footprint, Use } from "./footprint";
import type { Item } from "./item";
import { Lock } from "./lock";
import {
  ADD_OPTIONS, type AddOptions, type AppendOptions, ITEMS_MAX, type Op, type Operand,
  type Operation, tooManyItems, toOperation, type TtlOptions,
} from "./operations";
import {
  appended, changesCounter, deletesAtZero, itemAfter, mayDelete, needsStored, type Writes,
} from "./own_writes";
import { readOf, ReadSet } from "./read_set";
import type { Refreshed } from "./refresh";
import type { Limits } from "./request";
import { LINEARIZABLE, LOCAL, type Routes } from "./routes";
import { Pages, type ScanOptions, spanOf } from "./scan";
import { performance } from "./timers";
import { backoffMs, sleep } from "./waiting";

const MARGIN_MS_MAX = 2000;
const CONFLICT = unavailable(
  "conflict",
  "other writes kept changing the keys of the transaction; try it again later. Inside the " +
    "function, write through txn, because writes through the client conflict too. A function " +
    "that needs more than two seconds cannot keep its turn",
);

const lockLost = () =>
  new LockLost("lock_lost", "the lock is not held, so nothing was written; acquire it again");

/** These errors can end a run before a node has compared its reads. They leave no write behind. */
const isRefusal = (error: unknown) =>
  error instanceof Forbidden || error instanceof InvalidRequest || error instanceof LockLost;

/** One run of the function of `transact`. It keeps the writes until the commit. */
export class Transaction {
  readonly #reads = new ReadSet();
  /** The keys that count as read, with the request for each value that a get has asked for. */
  readonly #readKeys = new Map<Name, Promise<void> | undefined>();
  readonly #requests: Promise<unknown>[] = [];
  readonly #writes = new Map<Name, Writes>();
  readonly #appends: Operation[] = [];
  readonly #begunWithAdd = new Set<Name>();
  readonly #locks = new Map<Lock, Operand>();
  readonly #waits: Wait[] = [];
  #writeCount = 0;
  #hasUsedRefreshed = false;
  #hookMs = 0;
  #refusal?: Error;
  #hasEnded = false;

  private constructor(
    private readonly routes: Routes,
    private readonly limits: Limits & { deadline: number },
    private readonly refreshed: Refreshed,
    private readonly consistency: typeof LINEARIZABLE | typeof LOCAL,
  ) {}

  /** @internal */
  static async run<T>(
    routes: Routes,
    body: (txn: Transaction) => T | Promise<T>,
    options: ReadOptions,
  ): Promise<T> {
    checkOptions(options, "local", "signal");
    const { caller } = routes;
    const { signal } = options;
    const startedAt = performance.now();
    const deadline = startedAt + caller.timeoutMs;
    // A commit that the deadline cuts off has an unknown outcome. After a conflict, the next commit
    // is therefore sent only with enough time left, because it would probably just conflict again.
    const limitMs = Math.min(caller.timeoutMs / 2, MARGIN_MS_MAX);
    let marginMs = 0;
    // Without writes, no outcome can be unknown, so all of the time may be used.
    let hasWrites = false;
    const lastStart = () => (hasWrites ? deadline - marginMs : deadline);
    const isLate = (pauseMs = 0) => marginMs > 0 && performance.now() + pauseMs >= lastStart();
    let contention = new Contention(routes, startedAt);
    try {
      for (let conflicts = 0; ; conflicts++) {
        if (contention.era !== caller.era) contention = new Contention(routes, startedAt);
        const { era, refreshed, reservation } = contention;
        const mayRerun = conflicts === 0;
        const limits = { signal, deadline, era, reservation: reservation?.id, mayRerun };
        const isLocal = options.local && conflicts === 0;
        const txn = new Transaction(routes, limits, refreshed, isLocal ? LOCAL : LINEARIZABLE);
        const beganAt = performance.now();
        const result = Promise.resolve(txn).then(body).then((value) => txn.#checkResult(value));
        const hasReturned = await result.then(() => true, () => false);
        txn.#hasEnded = true;
        if (!hasReturned) txn.#discardWrites();
        hasWrites = txn.#writeCount > 0;
        try {
          // A failed read prevents the commit, even if the function has caught its error.
          await Promise.all(txn.#requests);
          if (txn.#refusal) throw txn.#refusal;
          if (isLate()) break;
          const sentAt = performance.now();
          if (await txn.#commit()) {
            if (reservation && hasWrites) contention.afterWrite(txn.#footprint());
            return result;
          }
          const neededMs = Math.max(marginMs, 100 + 3 * (performance.now() - sentAt), limitMs / 2);
          marginMs = Math.min(neededMs, limitMs);
          if (isLate()) break;
          const ms = sentAt - beganAt + txn.#hookMs;
          const lost = { used: txn.#footprint(), hasWrites, ms, waits: txn.#waits };
          const refreshLimits = { signal, deadline: lastStart(), era };
          if (await contention.afterConflict(lost, refreshLimits)) continue;
        } catch (error) {
          if (isLocal && isRefusal(error)) continue; // A stale read may be the cause.
          if (!(error instanceof Unavailable)) throw error;
          if (error.code === "cancelled" && isLate()) break;
          // The reads describe a cluster that has been replaced, so the function runs again.
          if (caller.era === era) throw error;
        }
        const pauseMs = backoffMs(conflicts) / 4;
        if (isLate(pauseMs) || !(await sleep(pauseMs, [signal, caller.closed]))) break;
      }
    } finally {
      if (contention.reservation) await contention.release();
    }
    throw toError(caller.interruption(signal) ?? CONFLICT);
  }

  /** Returns the item, or null. It sees the transaction's own writes, whose etag is "0". */
  async get(key: Bytes): Promise<Item | null> {
    const name = nameOf(toKey(key));
    const [item] = await this.#read([name], async () => {
      this.#reads.note(name, await this.routes.get(keyOf(name), this.consistency, this.limits));
    });
    return item ?? null;
  }

  /** Like `get` for each key, but with one request. */
  async getMany(keys: readonly Bytes[]): Promise<(Item | null)[]> {
    const names = toList("keys", keys).map((key) => nameOf(toKey(key)));
    return await this.#read(names, async (unread) => {
      const found = await this.routes.getMany(unread, this.limits);
      for (const [name, item] of found) this.#reads.note(name, item);
    });
  }

  /**
   * Also sees the writes that the transaction has made before the call. The function runs again if
   * a key appears, changes or disappears in the part that it has iterated over.
   */
  scan(options: Omit<ScanOptions, "signal"> = {}): AsyncGenerator<Item, void, undefined> {
    checkOptions(options, "prefix", "start", "end", "limit", "reverse", "keysOnly");
    checkInteger("limit", options.limit, 0, Number.MAX_SAFE_INTEGER);
    const bounds = toBounds(options);
    const own = [...this.#writes].filter(([name]) => contains(bounds, name));
    return this.#merge(bounds, new Map(own), options);
  }

  /** Writes a key at the commit. */
  put(key: Bytes, value: Bytes, options: TtlOptions = {}): void {
    checkOptions(options, "ttl", "keepTtl");
    this.#write(key, { put: { key, value, ...options } });
  }

  /** Removes a key at the commit. */
  delete(key: Bytes): void {
    this.#write(key, { delete: { key } });
  }

  /**
   * Adds to a counter at the commit. This causes no conflict unless you also read the key. If the
   * sum would cross a bound, `transact` throws `ConditionFailed`, and writes nothing.
   */
  add(key: Bytes, by: number | bigint = 1, options: AddOptions = {}): void {
    checkOptions(options, ...ADD_OPTIONS);
    this.#write(key, { add: { key, by, ...options } });
  }

  /** Raises a counter to `to` at the commit. Like `add`, this causes no conflict. */
  max(key: Bytes, to: number | bigint): void {
    this.#write(key, { max: { key, to } });
  }

  /**
   * Appends to a log at the commit, which causes no conflict. The transaction's own reads do not
   * see the entry. It can append to only one prefix.
   */
  append(prefix: Bytes, value: Bytes, options: AppendOptions = {}): void {
    checkOptions(options, "ttl");
    const entry = toOperation({ append: { prefix, value, ...options } });
    this.#checkRoom(1);
    const [first = entry] = this.#appends;
    if (first.append!.prefix_base64 !== entry.append!.prefix_base64) {
      throw invalid("a transaction can append to only one prefix");
    }
    this.#appends.push(entry);
    this.#writeCount++;
  }

  /** Commits only while the lock is held. Otherwise `transact` throws `LockLost`. */
  require(lock: Lock): void {
    this.#checkRoom();
    if (!(lock instanceof Lock)) {
      const detail = `require needs the lock object from await lock(), not ${typeName(lock)}`;
      this.#refuse(invalid(detail));
    }
    const condition = lock.conditionIn(this.routes);
    if (!condition) this.#refuse(invalid("require needs a lock of the same client and keyspace"));
    if (lock.lost.aborted) this.#refuse(lockLost());
    this.#locks.set(lock, condition);
  }

  /** Ends the transaction, even if its function catches the error. */
  #refuse(error: Error): never {
    this.#refusal ??= error;
    throw error;
  }

  /** A function that has used the transaction may return a generator like any other value. */
  #checkResult<T>(result: T): T {
    const isUsed = this.#requests.length + this.#writeCount > 0 || this.#hasUsedRefreshed;
    if (isGeneratorObject(result) && !isUsed) {
      throw invalid("transact does not run a generator, so nothing was read or written; " +
        "use a function without yield, and return an array");
    }
    return result;
  }

  #checkRoom(added = 0) {
    if (this.#hasEnded) throw invalid("the transaction has ended; await it inside its function");
    if (this.#readKeys.size + this.#writeCount + added > ITEMS_MAX) this.#refuse(tooManyItems());
  }

  #write(key: Bytes, op: Op) {
    const name = nameOf(toKey(key));
    this.#checkRoom();
    const [earlier, write] = [this.#writes.get(name) ?? [], toOperation(op)];
    const writes = appended(earlier, write);
    this.#checkRoom(writes.length - earlier.length);
    if (write.add && earlier.length === 0) this.#begunWithAdd.add(name);
    this.#writes.set(name, writes);
    this.#writeCount += writes.length - earlier.length;
  }

  #discardWrites() {
    this.#writes.clear();
    this.#appends.length = this.#writeCount = 0;
  }

  async #read(names: Name[], fetch: (unread: Name[]) => Promise<void>): Promise<(Item | null)[]> {
    const { items } = this.#reads;
    const writes = names.map((name) => this.#writes.get(name));
    const needed = names.filter((name, i) => !items.has(name) && needsStored(writes[i]));
    const unread = [...new Set(needed)].filter((name) => !this.#readKeys.get(name));
    this.#checkRoom(unread.filter((name) => !this.#readKeys.has(name)).length);
    const unknown = unread.filter((name) => !this.#takeRefreshed(name));
    if (unknown.length > 0) {
      const request = this.#track(fetch(unknown), unknown.map(boundsOf));
      for (const name of unknown) this.#readKeys.set(name, request);
    }
    await Promise.all(needed.map((name) => this.#readKeys.get(name)!));
    return names.map((name, i) => itemAfter(writes[i], items.get(name)));
  }

  /** Returns false if the key has to be fetched. */
  #takeRefreshed(name: Name): boolean {
    const item = this.refreshed.item(name);
    if (item === undefined) return false;
    this.#hasUsedRefreshed = true;
    this.#reads.note(name, item);
    this.#readKeys.set(name, Promise.resolve());
    return true;
  }

  #track<T>(request: Promise<T>, spans: Bounds[]): Promise<T> {
    const beganAt = performance.now();
    this.#requests.push(request);
    request.then(() => this.#waits.push({ ms: performance.now() - beganAt, spans }), () => {});
    return request;
  }

  /** Merges the stored keys with the writes in `own`, and notes how far it has come. */
  async *#merge(
    bounds: Bounds,
    own: Map<Name, Writes>,
    { limit: left = Infinity, reverse, keysOnly }: ScanOptions,
  ): AsyncGenerator<Item, void, undefined> {
    if (isEmpty(bounds)) return;
    // Each deletion may hide a stored key. With this limit, the pages therefore run out only at the
    // end of the span, or after the limit of the scan or of the transaction is reached.
    const deletions = [...own.values()].filter(mayDelete).length;
    const hasValues = !keysOnly || own.values().some(deletesAtZero);
    const [page, rest] = this.refreshed.scan(bounds, reverse, !hasValues);
    this.#hasUsedRefreshed ||= rest !== bounds;
    const limit = isEmpty(rest) ? 0 : Math.min(left + deletions, ITEMS_MAX + 1) - page.length;
    const paging = { limit, reverse, keysOnly: !hasValues };
    const pages = new Pages(this.routes, spanOf(rest), paging, this.limits, this.consistency);
    const written = [...own.keys()].sort();
    if (reverse) written.reverse();
    const passed = { start: "", end: "", count: 0, use: readOf(hasValues) };
    this.#reads.scans.push(passed);
    while (left > 0) {
      this.#checkRoom();
      if (page.length === 0 && pages.hasMore) {
        page.push(...await this.#track(pages.next(), [passed]));
        continue;
      }
      const storedName = page[0] && nameOf(page[0].key);
      const name = [storedName, written[0]].filter(Boolean).sort().at(reverse ? -1 : 0);
      if (!name) {
        Object.assign(passed, bounds);
        return;
      }
      if (name === written[0]) written.shift();
      const stored = name === storedName ? page.shift() : undefined;
      if (stored) {
        this.#readKeys.set(name, this.#readKeys.get(name));
        this.#checkRoom();
        this.#reads.note(name, stored, hasValues);
        passed.count++;
      }
      Object.assign(passed, bounds, reverse ? { start: name } : { end: `${name}\0` });
      const item = itemAfter(own.get(name), stored, keysOnly);
      if (!item) continue;
      left--;
      yield item;
    }
  }

  /** Returns false at a conflict. */
  async #commit(): Promise<boolean> {
    if (this.#locks.keys().some(({ lost }) => lost.aborted)) throw lockLost();
    const held = [...this.#locks.values()];
    if (this.#writeCount + held.length === 0 && this.#hasReadOneState) return true;
    const unchanged = this.#reads.comparisons();
    if (!unchanged) return false;
    const then = [...this.#operations(), ...this.#appends];
    const body = { compare: [...unchanged, ...held], then };
    if ((await this.#timedRoutes().txn("transact", body, this.limits)).succeeded) return true;
    const names = held.map(({ key_base64 }) => nameOf(Buffer.from(key_base64, "base64")));
    const holders = await this.routes.getMany(names, this.limits);
    const isOurs = ({ value_base64 }: Operand, i: number) =>
      holders.get(names[i]!)?.value.toString("base64") === value_base64;
    if (!held.every(isOurs)) throw lockLost();
    return false;
  }

  get #hasReadOneState(): boolean {
    if (this.consistency === LOCAL) return false; // Even a single read may be stale.
    if (this.#hasUsedRefreshed) return this.refreshed.isConsistent && this.#requests.length === 0;
    // A page of a scan does not count, because it may have skipped empty ranges earlier.
    return this.#requests.length === 1 && this.#reads.scans.length === 0;
  }

  /** An add to a key that was not read needs no sum. Only the sharded keyspace gains by that. */
  #operations(): Operation[] {
    return [...this.#writes].flatMap(([name, writes]) => {
      const isBlind = !this.#readKeys.has(name) && this.routes.group === undefined;
      return writes.flatMap((write, i): Operation[] => {
        if (write.add && isBlind) return [{ add: { ...write.add, sum: false } }];
        return i === 0 ? this.#toSend(name, write) : [write];
      });
    });
  }

  /** A node lets keep_ttl without ttl create only a key that is compared or written before. */
  #toSend(name: Name, write: Operation): Operation[] {
    const { put } = write;
    if (!put?.keep_ttl || put.ttl || this.#readKeys.has(name)) return [write];
    if (this.#reads.scans.some((scan) => contains(scan, name))) {
      return [{ put: { ...put, keep_ttl: undefined } }]; // The count proves that it is missing.
    }
    const add = { key_base64: put.key_base64, by: "0" };
    return this.#begunWithAdd.has(name) ? [{ add }, write] : [write];
  }

  #timedRoutes(): Routes {
    const { hook } = this.routes;
    if (!hook) return this.routes;
    return this.routes.withHook(async (text) => {
      const beganAt = performance.now();
      await hook(text);
      this.#hookMs = performance.now() - beganAt;
    });
  }

  /** It lacks the required locks, because reserving one would delay its renewal. */
  #footprint(): Footprint {
    const used = this.#reads.footprint();
    for (const [name, writes] of this.#writes) {
      used.note(name, writes.every(changesCounter) ? Use.add : Use.write);
    }
    return used;
  }
}
