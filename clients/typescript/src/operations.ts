// The comparisons, operations and results of `txn` and `batch`, and their form in a request.
import {
  type Bytes, checkEtag, checkInteger, checkOptions, checkTtl, toInt64, toKey, toLogPrefix, toValue,
} from "./arguments";
import { type Bounds, endKeyOf, keyOf, type SpanOptions, toBounds } from "./bounds";
import { invalid, InvalidRequest } from "./errors";
import type { Item } from "./item";

export const ITEMS_MAX = 1024;

export interface TtlOptions {
  /** The cluster deletes the key after this many seconds. */
  ttl?: number;
  /** An existing key keeps its expiry time, and `ttl` applies only to a new key. */
  keepTtl?: boolean;
}

export interface AddOptions {
  /** The cluster deletes the key after this many seconds, if the add creates it. */
  ttl?: number;
  /** An add that would lower the counter below this number fails with `ConditionFailed`. */
  atLeast?: number | bigint;
  /** An add that would raise the counter above this number fails with `ConditionFailed`. */
  atMost?: number | bigint;
  /** A sum of 0 deletes the key. It cannot be combined with `ttl`. */
  deleteAtZero?: boolean;
}

export interface AppendOptions {
  /** The cluster deletes the entry after this many seconds. */
  ttl?: number;
}

export const ADD_OPTIONS = ["ttl", "atLeast", "atMost", "deleteAtZero"] as const;

/** A `count` is true if a scan of the span would find exactly that many keys. */
export type Compare =
  | { key: Bytes; exists: boolean }
  | { key: Bytes; value: Bytes }
  | { key: Bytes; etag: string }
  | (SpanOptions & { count: number });

/**
 * An add with `sum: false` returns null, and does not wait for other such adds. All appends of one
 * transaction must have the same prefix.
 */
export type Op =
  | { get: { key: Bytes } }
  | { put: { key: Bytes; value: Bytes } & TtlOptions }
  | { delete: { key: Bytes } }
  | { add: { key: Bytes; by?: number | bigint; sum?: boolean } & AddOptions }
  | { max: { key: Bytes; to: number | bigint } }
  | { append: { prefix: Bytes; value: Bytes } & AppendOptions };

/** What the client's method with the name of the operation returns. */
export type OpResult<T extends Op = Op> =
  T extends { get: object } ? Item | null
    : T extends { put: object } ? string
      : T extends { delete: object } ? boolean
        : T extends { append: object } ? Buffer
          : T extends { add: { sum: false } } | { max: object } ? null
            : T extends { add: { key: Bytes; sum?: true } } ? bigint : bigint | null;

export interface TxnRequest {
  compare?: readonly Compare[];
  then?: readonly Op[];
  otherwise?: readonly Op[];
}

/** Whether all comparisons were true, and the result of each operation that ran. */
export interface TxnResult {
  succeeded: boolean;
  results: OpResult[];
}

/** A comparison of a key, or the arguments of an operation. */
export interface Operand {
  key_base64: string;
  value_base64?: string;
  etag?: string;
  exists?: boolean;
  ttl?: number;
  keep_ttl?: true;
  by?: string;
  sum?: false;
  at_least?: string;
  at_most?: string;
  delete_at_zero?: true;
  to?: string;
  contested?: true;
}

export interface Entry {
  prefix_base64: string;
  value_base64: string;
  ttl?: number;
}

export type Comparison = Operand | { start_base64: string; end_base64?: string; count: number };
export type Operation =
  Partial<Record<"put" | "delete" | "add" | "max" | "get", Operand>> & { append?: Entry };

export interface TxnBody {
  compare?: Comparison[];
  then?: Operation[];
  else?: Operation[];
}

export const operationsOf = (body: TxnBody) => [...body.then ?? [], ...body.else ?? []];
/** The arguments of an operation that names a key, which an append does not. */
export const operandOf = (op: Operation) => op.get ?? op.put ?? op.delete ?? op.add ?? op.max;
export const hasWrites = (body: TxnBody) => operationsOf(body).some(({ get }) => !get);

export const tooManyItems = () => new InvalidRequest(
  "too_large",
  `a transaction, a batch or a getMany may have at most ${ITEMS_MAX} reads and writes, including ` +
    "each scan and each key that it finds; use fewer keys, or give the scan a limit",
);

export function countOf(bounds: Bounds, count: number): Comparison {
  const end_base64 = endKeyOf(bounds).toString("base64") || undefined;
  return { start_base64: keyOf(bounds.start).toString("base64"), end_base64, count };
}

const encodeKey = (key: Bytes) => toKey(key).toString("base64");

export function toComparison(compare: Compare): Comparison {
  if (typeof compare !== "object" || !compare) throw invalid("a comparison must be an object");
  if ("count" in compare) {
    checkOptions(compare, "prefix", "start", "end", "count");
    checkInteger("count", compare.count ?? NaN, 0, ITEMS_MAX);
    if ((compare.prefix ?? compare.start ?? compare.end) === undefined) {
      throw invalid('a count needs a prefix, start or end; the prefix "" counts all keys');
    }
    return countOf(toBounds(compare), compare.count);
  }
  const key_base64 = encodeKey(compare.key);
  if (Object.keys(compare).length === 2) {
    if ("etag" in compare) return { key_base64, etag: checkEtag("etag", compare.etag) };
    if ("value" in compare) {
      return { key_base64, value_base64: toValue(compare.value).toString("base64") };
    }
    if (typeof compare.exists === "boolean") return { key_base64, exists: compare.exists };
  }
  throw invalid("a comparison of a key must have exactly one of exists, value and etag");
}

export function toOperation(op: Op): Operation {
  checkOptions(op as Record<string, unknown>, "get", "put", "delete", "add", "max", "append");
  if (Object.keys(op).length !== 1) {
    throw invalid("an operation must have exactly one of get, put, delete, add, max and append");
  }
  if ("put" in op) {
    checkOptions(op.put, "key", "value", "ttl", "keepTtl");
    const { key, value, ttl, keepTtl } = op.put;
    checkTtl(ttl);
    const [key_base64, value_base64] = [encodeKey(key), toValue(value).toString("base64")];
    return { put: { key_base64, value_base64, ttl, keep_ttl: keepTtl ? true : undefined } };
  }
  if ("add" in op) return { add: toAdd(op.add) };
  if ("append" in op) {
    checkOptions(op.append, "prefix", "value", "ttl");
    const { prefix, value, ttl } = op.append;
    checkTtl(ttl);
    const prefix_base64 = toLogPrefix(prefix).toString("base64");
    return { append: { prefix_base64, value_base64: toValue(value).toString("base64"), ttl } };
  }
  if ("max" in op) {
    checkOptions(op.max, "key", "to");
    const to = String(toInt64("the number of max", op.max.to));
    return { max: { key_base64: encodeKey(op.max.key), to } };
  }
  const [kind, fields] = "get" in op ? ["get", op.get] : ["delete", op.delete];
  checkOptions(fields, "key");
  return { [kind]: { key_base64: encodeKey(fields.key) } };
}

function toAdd(add: Extract<Op, { add: object }>["add"]): Operand {
  checkOptions(add, "key", "by", "sum", ...ADD_OPTIONS);
  const { key, by = 1, ttl, sum = true, atLeast, atMost, deleteAtZero } = add;
  checkTtl(ttl);
  const low = atLeast === undefined ? undefined : toInt64("atLeast", atLeast);
  const high = atMost === undefined ? undefined : toInt64("atMost", atMost);
  if (low !== undefined && high !== undefined && low > high) {
    throw invalid("atLeast must not be above atMost");
  }
  if (deleteAtZero && ttl) throw invalid("deleteAtZero and ttl cannot be combined");
  return {
    key_base64: encodeKey(key), by: String(toInt64("the amount", by)), ttl,
    sum: sum ? undefined : false, at_least: low?.toString(), at_most: high?.toString(),
    delete_at_zero: deleteAtZero ? true : undefined,
  };
}
