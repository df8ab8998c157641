import { isUtf8 } from "node:buffer";
import {
  badTuple, CODE, DEPTH_MAX, ESCAPE, Float64, INTEGER_MIN, OUT_OF_RANGE, SHORT_BYTES_MAX, TOO_DEEP,
  type TupleElement, Uuid,
} from "./tuple";

const TRUNCATED = "is truncated";

const cannotUnpack = (at: number, problem: string) => badTuple(
  `cannot unpack the key, because the element at byte ${at} ${problem}; keep only packed tuples ` +
    "under the prefix of a subspace");

export const unpackTuple = (key: Buffer, start: number) => new TupleReader(key, start).tuple(0);

/** In each method, `start` is the position of the element's type code, which is already read. */
class TupleReader {
  readonly #key: Buffer;
  #at: number;

  constructor(key: Buffer, at: number) {
    this.#key = key;
    this.#at = at;
  }

  tuple(depth: number): TupleElement[] {
    const [key, first] = [this.#key, this.#at];
    const elements: TupleElement[] = [];
    while (this.#at < key.length) {
      const start = this.#at++;
      if (depth > 0 && key[start] === 0) {
        if (key[this.#at] !== ESCAPE) return elements;
        this.#at++;
      }
      elements.push(this.#element(start, depth));
    }
    if (depth > 0) throw cannotUnpack(first - 1, TRUNCATED);
    return elements;
  }

  #element(start: number, depth: number): TupleElement {
    const code = this.#key[start]!;
    if (code > CODE.longNegative && code < CODE.longPositive) return this.#integer(start, code);
    switch (code) {
      case CODE.text:
        return this.#shortAscii() ?? this.#text(start);
      case CODE.bytes:
        return Buffer.from(this.#unescaped(start)); // The caller may reuse the key's memory.
      case CODE.null:
        return null;
      case CODE.false:
      case CODE.true:
        return code === CODE.true;
      case CODE.float:
        return this.#float(start);
      case CODE.uuid:
        this.#skip(start, 16);
        return new Uuid(this.#key.toString("hex", start + 1, this.#at)
          .replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"));
      case CODE.nested:
        if (depth === DEPTH_MAX) throw cannotUnpack(start, TOO_DEEP);
        return this.tuple(depth + 1);
      case CODE.longNegative:
      case CODE.longPositive:
        throw cannotUnpack(start, "is an integer in the unsupported long form");
      default:
        throw cannotUnpack(
          start, `has the unsupported type code 0x${code.toString(16).padStart(2, "0")}`);
    }
  }

  #skip(start: number, bytes: number) {
    this.#at += bytes;
    if (this.#at > this.#key.length) throw cannotUnpack(start, TRUNCATED);
  }

  #integer(start: number, code: number): bigint {
    const [key, size, isNegative] = [this.#key, Math.abs(code - CODE.zero), code < CODE.zero];
    const mask = isNegative ? 0xff : 0;
    this.#skip(start, size);
    if (size > 0 && key[start + 1] === mask) {
      throw cannotUnpack(start, "is an integer that is not in its shortest form");
    }
    // A number holds six bytes exactly, and is much cheaper than a bigint.
    const middle = Math.min(this.#at, start + 7);
    let head = 0;
    for (let i = start + 1; i < middle; i++) head = head * 256 + (key[i]! ^ mask);
    let magnitude = BigInt(head);
    for (let i = middle; i < this.#at; i++) magnitude = magnitude << 8n | BigInt(key[i]! ^ mask);
    if (!isNegative) return magnitude;
    if (-magnitude < INTEGER_MIN) throw cannotUnpack(start, OUT_OF_RANGE);
    return -magnitude;
  }

  #float(start: number): Float64 {
    this.#skip(start, 8);
    const bytes = Buffer.from(this.#key.subarray(start + 1, this.#at));
    if (bytes[0]! >= 0x80) bytes[0]! ^= 0x80;
    else for (let i = 0; i < 8; i++) bytes[i]! ^= 0xff;
    return new Float64(bytes.readDoubleBE());
  }

  /** Reads nothing and returns undefined unless the text is short ASCII without a NUL. */
  #shortAscii(): string | undefined {
    const key = this.#key;
    const limit = Math.min(key.length, this.#at + SHORT_BYTES_MAX);
    let end = this.#at;
    while (end < limit && key[end]! > 0 && key[end]! < 0x80) end++;
    if (key[end] !== 0 || key[end + 1] === ESCAPE) return undefined;
    const text = key.toString("latin1", this.#at, end);
    this.#at = end + 1;
    return text;
  }

  #text(start: number): string {
    const bytes = this.#unescaped(start);
    if (!isUtf8(bytes)) throw cannotUnpack(start, "is not valid UTF-8");
    return bytes.toString();
  }

  /** The result may share its memory with the key. */
  #unescaped(start: number): Buffer {
    const key = this.#key;
    let end = key.indexOf(0, start + 1);
    let afterEscapes = start + 1;
    while (end >= 0 && key[end + 1] === ESCAPE) {
      afterEscapes = end + 2;
      end = key[afterEscapes] === 0 ? afterEscapes : key.indexOf(0, afterEscapes);
    }
    if (end < 0) throw cannotUnpack(start, TRUNCATED);
    this.#at = end + 1;
    if (afterEscapes === start + 1) return key.subarray(start + 1, end);
    const bytes = Buffer.allocUnsafe(end - start - 1);
    let length = 0;
    for (let from = start + 1; from < afterEscapes; from++) {
      if ((bytes[length++] = key[from]!) === 0) from++;
    }
    return bytes.subarray(0, length + key.copy(bytes, length, afterEscapes, end));
  }
}
