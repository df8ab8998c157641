import { type Bytes, toBound, typeName } from "./arguments";
import { badTuple, ESCAPE, type Tuple, type TupleElement } from "./tuple";
import { unpackTuple } from "./tuple_reader";
import { packTuple } from "./tuple_writer";

/**
 * Turns tuples into keys with a common prefix. The keys sort element by element, and have
 * FoundationDB's encoding. For an element or a key that is not valid, the methods throw
 * `InvalidRequest` with the code `bad_tuple`.
 */
export class Subspace {
  readonly #prefix: Buffer;

  constructor(prefix: Bytes = "") {
    this.#prefix = toBound("prefix", prefix);
  }

  /** The bytes with which all keys of the subspace begin. */
  get prefix(): Buffer {
    return Buffer.from(this.#prefix);
  }

  /** Returns the key of a tuple. */
  pack(tuple: Tuple): Buffer {
    return packTuple(this.#prefix, tuple);
  }

  /** Returns the tuple of a key that `pack` has made. Each integer is a `bigint`. */
  unpack(key: Uint8Array): TupleElement[] {
    if (!this.contains(key)) {
      throw badTuple("cannot unpack the key, because it is not in this subspace; use the " +
        "subspace that has packed it");
    }
    return unpackTuple(Buffer.isBuffer(key) ? key : Buffer.from(key), this.#prefix.length);
  }

  /** Returns the bounds of this tuple and of all longer ones that begin with it. */
  span(tuple: Tuple = []): { start: Buffer; end: Buffer } {
    const start = this.pack(tuple);
    // No element begins with this byte. After a string, it would continue the string.
    return { start, end: Buffer.concat([start, Buffer.of(ESCAPE)]) };
  }

  /** Returns whether the key is in `span()`. Such a key may still be malformed. */
  contains(key: Uint8Array): boolean {
    if (!(key instanceof Uint8Array)) {
      throw badTuple(
        `a packed key must be a Uint8Array, not ${typeName(key)}; pass the key of an item`);
    }
    const prefix = this.#prefix;
    for (let i = 0; i < prefix.length; i++) if (key[i] !== prefix[i]) return false;
    return key[prefix.length] !== ESCAPE;
  }

  /** Returns the subspace whose prefix is the key of this tuple. */
  subspace(tuple: Tuple): Subspace {
    return new Subspace(this.pack(tuple));
  }
}
