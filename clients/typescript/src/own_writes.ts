// How the buffered writes of a transaction combine with each other and with stored items.
import { ConditionFailed, InvalidRequest } from "./errors";
import { Item } from "./item";
import type { Operand, Operation } from "./operations";

/** The writes of one key that a commit has to send, in their order. */
export type Writes = readonly Operation[];

const COUNTER_MIN = -(2n ** 63n);
const COUNTER_MAX = 2n ** 63n - 1n;
const decode = (base64 = "") => Buffer.from(base64, "base64");
const fits = (number: bigint) => BigInt.asIntN(64, number) === number;

export const changesCounter = ({ add, max }: Operation) => !!(add ?? max);
/** Whether its effect depends on the item that it replaces. */
const isRelative = (write: Operation) => changesCounter(write) || !!write.put?.keep_ttl;
const hasBound = ({ add }: Operation) => (add?.at_least ?? add?.at_most) !== undefined;
const isPlain = (write: Operation) => !(write.max ?? write.add?.delete_at_zero) && !hasBound(write);

/** The writes from the last one that replaces the whole item. */
const visible = (writes: Writes) =>
  writes.slice(Math.max(writes.findLastIndex((write) => !isRelative(write)), 0));

/** Whether the item that they leave depends on the stored one. */
export const needsStored = (writes: Writes = []) => writes.every(isRelative);
export const mayDelete = (writes: Writes) =>
  !!(writes.at(-1)?.delete ?? writes.at(-1)?.add?.delete_at_zero);
/** If so, only the stored value tells whether the key still exists, and when it expires. */
export const deletesAtZero = (writes: Writes) =>
  visible(writes).some(({ add }) => add?.delete_at_zero);

/** As few writes as have the effect of all, and fail at the same bounds. */
export function appended(writes: Writes, write: Operation): Writes {
  // A bound is a condition of the commit, even if its key is overwritten afterwards.
  if (!isRelative(write)) return [...writes.slice(0, writes.findLastIndex(hasBound) + 1), write];
  const last = writes.at(-1);
  const both = last && combined(last, write);
  return both ? writes.with(-1, both) : [...writes, write];
}

/** One write with the effect of both, if there is one. The second one is relative. */
function combined(first: Operation, second: Operation): Operation | undefined {
  if (first.max && second.max) {
    return BigInt(first.max.to!) < BigInt(second.max.to!) ? second : first;
  }
  if (hasBound(first) && second.add) return combinedWithinBounds(first.add!, second.add);
  if (!isPlain(first) || !isPlain(second)) return undefined;
  if (first.add) {
    if (second.put) return { put: { ...second.put, ttl: first.add.ttl } };
    return { add: { ...first.add, by: String(valueAfter(second, Buffer.from(first.add.by!))) } };
  }
  const { key_base64, ttl } = (second.put ?? second.add)!;
  const value = valueAfter(second, first.put && decode(first.put.value_base64));
  return { put: { ...first.put ?? { key_base64, ttl }, value_base64: value.toString("base64") } };
}

/** Two steps in one direction cross a bound exactly if their total does. */
function combinedWithinBounds(first: Operand, second: Operand): Operation | undefined {
  const [a, b] = [BigInt(first.by!), BigInt(second.by!)];
  const hasSameBounds = first.at_least === second.at_least && first.at_most === second.at_most;
  const mayPassZero = first.delete_at_zero ?? second.delete_at_zero;
  if (!hasSameBounds || mayPassZero || a * b <= 0n || !fits(a + b)) return undefined;
  return { add: { ...first, by: String(a + b) } };
}

/** Returns a new item, because the application may change its buffers. */
export function itemAfter(
  writes: Writes = [],
  stored: Item | null = null,
  keysOnly = false,
): Item | null {
  const skipsValues = keysOnly && !deletesAtZero(writes);
  const item = visible(writes).reduce((old, write) => applied(write, old, skipsValues), stored);
  if (!item) return null;
  const value = keysOnly ? Buffer.alloc(0) : Buffer.from(item.value);
  return new Item(Buffer.from(item.key), value, item.etag, item.ttl);
}

function applied(write: Operation, old: Item | null, skipsValue: boolean): Item | null {
  const operand = write.put ?? write.add ?? write.max;
  if (!operand) return null;
  const value = skipsValue ? Buffer.alloc(0) : valueAfter(write, old?.value);
  if (operand.delete_at_zero && String(value) === "0") return null;
  const { ttl } = old && isRelative(write) ? old : operand;
  return new Item(decode(operand.key_base64), value, "0", ttl);
}

function valueAfter({ put, add, max }: Operation, old: Buffer | undefined): Buffer {
  if (put) return decode(put.value_base64);
  const because = (reason: string) =>
    `cannot add to ${String(decode((add ?? max)!.key_base64))}, because ${reason}`;
  const text = !old ? max?.to ?? "0" : old.length <= 20 ? old.toString() : "";
  if (!/^-?\d+$/.test(text) || !fits(BigInt(text))) {
    throw new InvalidRequest("not_a_number", because("its value is not a 64-bit decimal integer"));
  }
  const number = BigInt(text);
  if (max) return Buffer.from(number > BigInt(max.to!) ? String(number) : max.to!);
  const sum = number + BigInt(add!.by!);
  if (crossesBound(add!, sum)) {
    throw new ConditionFailed("out_of_bounds", because("the sum would cross its bound"));
  }
  if (!fits(sum)) {
    throw new InvalidRequest("overflow", because("the sum would not fit into 64 bits"));
  }
  return Buffer.from(String(sum));
}

/** To a node, the lowest and the highest counter are no bounds. */
function crossesBound({ by, at_least, at_most }: Operand, sum: bigint): boolean {
  const [low, high] = [BigInt(at_least ?? COUNTER_MIN), BigInt(at_most ?? COUNTER_MAX)];
  if (BigInt(by!) > 0n) return high !== COUNTER_MAX && sum > high;
  return BigInt(by!) < 0n && low !== COUNTER_MIN && sum < low;
}
