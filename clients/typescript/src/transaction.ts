import { type Bytes, type CallOptions, checkOptions, checkTtl, toKey, toValue } from "./arguments";
import { invalid, toError, Unavailable, unavailable } from "./errors";
import { Item, toItem } from "./item";
import type { Limits } from "./request";
import { LINEARIZABLE, type Operand, type Operation, type Routes } from "./routes";
import { backoffMs, sleep } from "./waiting";

const STEPS_MAX = 1024;
const RESERVE_MS_MAX = 2000;
const CONFLICT = unavailable(
  "conflict", "other clients kept changing the keys of the transaction; try it again later");

/** One run of the function of `transact`. It keeps the writes until the commit. */
export class Transaction {
  // The keys of both maps are in base64.
  readonly #reads = new Map<string, Promise<Item | null>>();
  readonly #writes = new Map<string, Operation>();
  #hasEnded = false;

  private constructor(private readonly routes: Routes, private readonly limits: Limits) {}

  /** @internal */
  static async run<T>(
    routes: Routes,
    body: (txn: Transaction) => T | Promise<T>,
    options: CallOptions,
  ): Promise<T> {
    checkOptions(options, "signal");
    const { caller } = routes;
    const { signal } = options;
    const deadline = performance.now() + caller.timeoutMs;
    // A commit that the deadline cuts off has an unknown outcome. After a conflict, the next commit
    // is therefore sent only with enough time left, because it would probably just conflict again.
    const limitMs = Math.min(caller.timeoutMs / 2, RESERVE_MS_MAX);
    let reserveMs = -Infinity;
    const isLate = (pauseMs = 0) => performance.now() + pauseMs + reserveMs >= deadline;
    for (let conflicts = 0; ; conflicts++) {
      const { era } = caller;
      const txn = new Transaction(routes, { signal, deadline, era });
      const result = Promise.resolve(txn).then(body);
      const hasReturned = await result.then(() => true, () => false);
      txn.#hasEnded = true;
      try {
        const compare = await txn.#comparisons();
        if (isLate()) break;
        const sentAt = performance.now();
        if (await txn.#commit(compare, hasReturned)) return result;
        const neededMs = Math.max(reserveMs, 100 + 3 * (performance.now() - sentAt), limitMs / 2);
        reserveMs = Math.min(neededMs, limitMs);
      } catch (error) {
        if (!(error instanceof Unavailable)) throw error;
        if (error.code === "cancelled" && isLate()) break;
        // The reads describe a cluster that has been replaced, so the function runs again.
        if (caller.era === era) throw error;
      }
      const pauseMs = backoffMs(conflicts) / 4;
      if (isLate(pauseMs) || !(await sleep(pauseMs, [signal, caller.closed]))) break;
    }
    throw toError(caller.interruption(signal) ?? CONFLICT);
  }

  /** Returns the item, or null. It sees the transaction's own writes, whose etag is "0". */
  async get(key: Bytes): Promise<Item | null> {
    const bytes = toKey(key);
    const name = this.#admit(bytes, this.#reads, this.#writes);
    const write = this.#writes.get(name);
    if (write) return write.put ? toItem(write.put, write.put.ttl) : null;
    const read = this.#reads.get(name) ?? this.routes.get(bytes, LINEARIZABLE, this.limits);
    this.#reads.set(name, read);
    const item = await read;
    return item && new Item(bytes, Buffer.from(item.value), item.etag, item.ttl);
  }

  /** Writes a key at the commit. `ttl` is in seconds. */
  put(key: Bytes, value: Bytes, options: { ttl?: number } = {}): void {
    checkOptions(options, "ttl");
    checkTtl(options.ttl);
    const key_base64 = this.#admit(toKey(key), this.#writes);
    const value_base64 = toValue(value).toString("base64");
    this.#writes.set(key_base64, { put: { key_base64, value_base64, ttl: options.ttl } });
  }

  /** Removes a key at the commit. */
  delete(key: Bytes): void {
    const key_base64 = this.#admit(toKey(key), this.#writes);
    this.#writes.set(key_base64, { delete: { key_base64 } });
  }

  /** Always throws, because a commit cannot detect keys that were inserted. */
  scan(): never {
    throw invalid(
      "a transaction cannot scan, because its commit would miss new keys; " +
        "read a key that every insert also writes",
    );
  }

  /** Returns the key in base64. It counts against the limit unless one of `known` has it. */
  #admit(key: Buffer, ...known: Map<string, unknown>[]): string {
    if (this.#hasEnded) throw invalid("the transaction has ended; await it inside its function");
    const name = key.toString("base64");
    if (this.#reads.size + this.#writes.size >= STEPS_MAX && !known.some((map) => map.has(name))) {
      throw invalid(`a transaction may have at most ${STEPS_MAX} reads and writes`);
    }
    return name;
  }

  /** A failed read prevents the commit, even if the function has caught its error. */
  async #comparisons(): Promise<Operand[]> {
    const compare = [];
    for (const [key_base64, read] of this.#reads) {
      const item = await read;
      compare.push(item ? { key_base64, etag: item.etag } : { key_base64, exists: false });
    }
    return compare;
  }

  /** Returns false at a conflict. */
  async #commit(compare: Operand[], appliesWrites: boolean): Promise<boolean> {
    const then = appliesWrites ? [...this.#writes.values()] : [];
    if (compare.length + then.length === 0) return true;
    return (await this.routes.execute({ compare, then }, this.limits)).succeeded;
  }
}
