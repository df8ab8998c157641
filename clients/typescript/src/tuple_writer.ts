import { typeName } from "./arguments";
import {
  badTuple, CODE, DEPTH_MAX, ESCAPE, Float64, INTEGER_MAX, INTEGER_MIN, OUT_OF_RANGE,
  SHORT_BYTES_MAX, TOO_DEEP, type Tuple, type TupleElement, Uuid,
} from "./tuple";

const cannotPack = (problem: string) =>
  badTuple(`cannot pack the tuple, because an element ${problem}`);

export function packTuple(prefix: Buffer, tuple: Tuple): Buffer {
  if (!Array.isArray(tuple)) {
    throw badTuple(`a tuple must be an array, not ${typeName(tuple)}; write [x] for one element`);
  }
  const writer = new TupleWriter(prefix);
  for (const element of tuple as Tuple) writer.write(element, 0);
  return writer.key();
}

class TupleWriter {
  #buffer: Buffer;
  #length: number;

  constructor(prefix: Buffer) {
    this.#buffer = Buffer.allocUnsafe(prefix.length + 64);
    this.#buffer.set(prefix);
    this.#length = prefix.length;
  }

  key(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  write(element: TupleElement, depth: number) {
    this.#reserve(17); // That is enough for each element of a fixed size.
    if (typeof element === "string") {
      this.#text(element);
    } else if (typeof element === "number") {
      if (!Number.isSafeInteger(element)) {
        throw cannotPack(`is ${element}, which is not a safe integer; use a Float64 or a bigint`);
      }
      const magnitude = Math.abs(element);
      this.#integer(element < 0, Math.floor(magnitude / 2 ** 32), magnitude >>> 0);
    } else if (typeof element === "bigint") {
      if (element < INTEGER_MIN || element > INTEGER_MAX) {
        throw cannotPack(`${OUT_OF_RANGE}; pass it as bytes`);
      }
      const magnitude = element < 0n ? -element : element;
      this.#integer(element < 0n, Number(magnitude >> 32n), Number(magnitude & 0xffff_ffffn));
    } else if (typeof element === "boolean") {
      this.#byte(element ? CODE.true : CODE.false);
    } else if (element === null) {
      this.#byte(CODE.null);
      if (depth > 0) this.#byte(ESCAPE);
    } else if (element instanceof Uint8Array) {
      this.#byte(CODE.bytes);
      this.#escaped(element);
    } else if (element instanceof Float64) {
      this.#float(element.value);
    } else if (element instanceof Uuid) {
      this.#byte(CODE.uuid);
      this.#length += this.#buffer.write(element.value.replaceAll("-", ""), this.#length, "hex");
    } else if (Array.isArray(element)) {
      if (depth === DEPTH_MAX) throw cannotPack(`${TOO_DEEP}; flatten it`);
      this.#byte(CODE.nested);
      for (const inner of element as Tuple) this.write(inner, depth + 1);
      this.#reserve(1);
      this.#byte(0);
    } else {
      throw cannotPack(`has the type ${typeName(element)}; use null, a Uint8Array, a string, an ` +
        "integer, a Float64, a boolean, a Uuid or an array");
    }
  }

  #reserve(bytes: number) {
    if (this.#length + bytes <= this.#buffer.length) return;
    const larger = Buffer.allocUnsafe(2 * this.#length + bytes);
    this.#buffer.copy(larger, 0, 0, this.#length);
    this.#buffer = larger;
  }

  /** The caller has reserved the space. */
  #byte(byte: number) {
    this.#buffer[this.#length++] = byte;
  }

  #text(text: string) {
    this.#byte(CODE.text);
    if (text.length <= SHORT_BYTES_MAX && this.#triedAscii(text)) return;
    // Node.js would replace a lone surrogate, so that different strings would get the same key.
    if (!text.isWellFormed()) throw cannotPack("is not valid UTF-8; pass a Uint8Array instead");
    this.#escaped(Buffer.from(text));
  }

  /** Writes nothing and returns false if a character needs an escape or several bytes. */
  #triedAscii(text: string): boolean {
    this.#reserve(text.length + 1);
    for (let i = 0; i < text.length; i++) {
      const unit = text.charCodeAt(i);
      if (unit === 0 || unit > 0x7f) return false;
      this.#buffer[this.#length + i] = unit;
    }
    this.#length += text.length;
    this.#byte(0);
    return true;
  }

  #escaped(bytes: Uint8Array) {
    if (bytes.indexOf(0) < 0) {
      this.#reserve(bytes.length + 1);
      this.#buffer.set(bytes, this.#length);
      this.#length += bytes.length;
    } else {
      this.#reserve(2 * bytes.length + 1);
      for (let i = 0; i < bytes.length; i++) {
        this.#byte(bytes[i]!);
        if (bytes[i] === 0) this.#byte(ESCAPE);
      }
    }
    this.#byte(0);
  }

  /** `high` and `low` are the halves of the magnitude, with 32 bits each. */
  #integer(isNegative: boolean, high: number, low: number) {
    const size = high ? 8 - (Math.clz32(high) >> 3) : 4 - (Math.clz32(low) >> 3);
    this.#byte(isNegative ? CODE.zero - size : CODE.zero + size);
    for (let i = size - 1; i >= 0; i--) {
      const byte = ((i < 4 ? low : high) >>> 8 * (i % 4)) & 0xff;
      this.#byte(isNegative ? byte ^ 0xff : byte);
    }
  }

  #float(value: number) {
    this.#byte(CODE.float);
    const [buffer, start] = [this.#buffer, this.#length];
    if (Number.isNaN(value)) buffer.writeBigUInt64BE(0x7ff8n << 48n, start);
    else buffer.writeDoubleBE(value, start);
    this.#length += 8;
    if (buffer[start]! < 0x80) buffer[start]! ^= 0x80;
    else for (let i = start; i < this.#length; i++) buffer[i]! ^= 0xff;
  }
}
