// The elements of tuples, and the constants of the encoding that docs/formats/tuples.md specifies.
import { typeName } from "./arguments";
import { InvalidRequest } from "./errors";

/**
 * A `number` must be a safe integer, and a `bigint` must be from -2^63 to 2^64 - 1. Both have the
 * same encoding, and are unpacked as a `bigint`. A `Uint8Array` is unpacked as a `Buffer`.
 */
export type TupleElement =
  null | Uint8Array | string | Tuple | number | bigint | Float64 | boolean | Uuid;

/** The elements of a key. See `Subspace`. */
export type Tuple = readonly TupleElement[];

/**
 * A floating-point number in a tuple. A plain number counts as an integer, and integers sort before
 * all floating-point numbers. Choosing the type by the value would therefore put 2 before 1.5.
 */
export class Float64 {
  readonly value: number;

  constructor(value: number) {
    if (typeof value !== "number") throw badTuple(`Float64 needs a number, not ${typeName(value)}`);
    this.value = value;
  }
}

/** A UUID in a tuple, where it takes 17 bytes. */
export class Uuid {
  /** The text of the UUID, in lower case. */
  readonly value: string;

  /** Takes a text like that of `crypto.randomUUID()`. */
  constructor(value: string) {
    if (typeof value !== "string" || !/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(value)) {
      throw badTuple("Uuid needs a text like 123e4567-e89b-12d3-a456-426614174000");
    }
    this.value = value.toLowerCase();
  }

  toString(): string {
    return this.value;
  }
}

/** An integer has the code `zero` plus its number of bytes, or minus that if it is negative. */
export const CODE = {
  null: 0x00, bytes: 0x01, text: 0x02, nested: 0x05, longNegative: 0x0b, zero: 0x14,
  longPositive: 0x1d, float: 0x21, false: 0x26, true: 0x27, uuid: 0x30,
} as const;

/** It follows each zero that does not end a string or a nested tuple. */
export const ESCAPE = 0xff;
export const DEPTH_MAX = 32;
export const INTEGER_MIN = -(2n ** 63n);
export const INTEGER_MAX = 2n ** 64n - 1n;
/** Up to this length, a loop over the bytes is faster than a call into the runtime. */
export const SHORT_BYTES_MAX = 24;

export const OUT_OF_RANGE = "is an integer outside the range from -2^63 to 2^64 - 1";
export const TOO_DEEP = `is nested more than ${DEPTH_MAX} levels deep`;

export const badTuple = (detail: string) => new InvalidRequest("bad_tuple", detail);
