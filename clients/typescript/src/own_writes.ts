// How the buffered writes of a transaction combine with each other and with stored items.
import { InvalidRequest } from "./errors";
import { Item } from "./item";
import type { Operation } from "./operations";

const ZERO = Buffer.from("0");
const decode = (base64 = "") => Buffer.from(base64, "base64");
const fits = (number: bigint) => BigInt.asIntN(64, number) === number;

/** Whether its effect depends on the item that it replaces. */
export const isRelative = ({ add, put }: Operation) => !!(add ?? put?.keep_ttl);

/** One write with the effect of two writes of the same key. */
export function combined(first: Operation | undefined, second: Operation): Operation {
  if (!first || !isRelative(second)) return second;
  if (first.add) {
    if (second.put) return { put: { ...second.put, ttl: first.add.ttl } };
    return { add: { ...first.add, by: String(valueAfter(second, Buffer.from(first.add.by!))) } };
  }
  const { key_base64, ttl } = (second.put ?? second.add)!;
  const value = valueAfter(second, first.put ? decode(first.put.value_base64) : ZERO);
  return { put: { ...first.put ?? { key_base64, ttl }, value_base64: value.toString("base64") } };
}

/** Returns a new item, because the application may change its buffers. */
export function itemAfter(write?: Operation, stored?: Item | null, keysOnly = false): Item | null {
  if (!write) {
    if (!stored) return null;
    return new Item(Buffer.from(stored.key), Buffer.from(stored.value), stored.etag, stored.ttl);
  }
  const operand = write.put ?? write.add;
  if (!operand) return null;
  const value = keysOnly ? Buffer.alloc(0) : valueAfter(write, stored?.value ?? ZERO);
  const { ttl } = stored && isRelative(write) ? stored : operand;
  return new Item(decode(operand.key_base64), value, "0", ttl);
}

function valueAfter({ put, add }: Operation, old: Buffer): Buffer {
  if (!add) return decode(put!.value_base64);
  const refusal = (code: string, reason: string) =>
    new InvalidRequest(code, `cannot add to ${String(decode(add.key_base64))}, because ${reason}`);
  const text = old.length <= 20 ? old.toString() : "";
  if (!/^-?\d+$/.test(text) || !fits(BigInt(text))) {
    throw refusal("not_a_number", "its value is not a 64-bit decimal integer");
  }
  const sum = BigInt(text) + BigInt(add.by!);
  if (!fits(sum)) throw refusal("overflow", "the sum would not fit into 64 bits");
  return Buffer.from(String(sum));
}
