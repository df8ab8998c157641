// Checks of arguments. They also check types, because callers may use plain JavaScript.
import { invalid } from "./errors";

/** A key or a value. A string is encoded as UTF-8. */
export type Bytes = string | Uint8Array;

export interface CallOptions {
  /** Ends the call with `Unavailable`, or with `OutcomeUnknown` if a write is already sent. */
  signal?: AbortSignal;
}

export interface ReadOptions extends CallOptions {
  /** Reads the nearest replica, whose data may be stale. */
  local?: boolean;
}

/** Returns a copy, because a retry must send the same bytes even if the caller reuses its array. */
export function toBuffer(name: string, bytes: Bytes, min: number, max: number): Buffer {
  if (typeof bytes === "string" ? !bytes.isWellFormed() : !(bytes instanceof Uint8Array)) {
    throw invalid(`${name} must be a well-formed string or a Uint8Array`);
  }
  const length = Buffer.byteLength(bytes);
  if (length < min || length > max) {
    throw invalid(`${name} must have ${min} to ${max} bytes, not ${length}`);
  }
  return Buffer.from(bytes);
}

export const toKey = (key: Bytes) => toBuffer("a key", key, 1, 4096);
export const toBound = (name: string, bound: Bytes = "") => toBuffer(name, bound, 0, 4096);
/** A node adds 20 digits to make the key. */
export const toLogPrefix = (prefix: Bytes) => toBuffer("the prefix of a log", prefix, 1, 4096 - 20);
export const toValue = (value: Bytes) => toBuffer("a value", value, 0, 8 << 20);

export function checkInteger(name: string, value: number | undefined, min: number, max: number) {
  if (value !== undefined && !(Number.isInteger(value) && value >= min && value <= max)) {
    throw invalid(`${name} must be an integer from ${min} to ${max}, not ${value}`);
  }
}

const TTL_MAX = 31_536_000;
export const checkTtl = (ttl?: number) => checkInteger("ttl (in seconds)", ttl, 1, TTL_MAX);
/** The nearest time to live that a put accepts. A node reports 0 for an expired key. */
export const validTtl = (seconds: number) => Math.min(Math.max(seconds, 1), TTL_MAX);

export function toInt64(name: string, value: number | bigint): bigint {
  if (Number.isSafeInteger(value)) return BigInt(value);
  if (typeof value === "bigint" && BigInt.asIntN(64, value) === value) return value;
  throw invalid(`${name} must be a safe integer, or a bigint from -2^63 to 2^63 - 1`);
}

export function checkEtag(name: string, etag: string): string {
  if (!/^[1-9]\d{0,19}$/.test(etag)) throw invalid(`${name} must be the etag of an item`);
  return String(etag);
}

/** A position is sent in a header, so a line break must not get through. */
export function checkPosition(position: string) {
  const fits = typeof position === "string" && position.length > 0 && position.length <= 32 << 20;
  if (!fits || /[^!-~]/.test(position)) {
    throw invalid("position must be the unchanged position of an event or a snapshot");
  }
}

export function typeName(value: unknown): string {
  if (value === null) return "null";
  return (typeof value === "object" && value.constructor?.name) || typeof value;
}

/** A string is iterable too, and each of its characters would pass for a key. */
export function toList<T>(name: string, list: readonly T[]): T[] {
  if (!Array.isArray(list)) throw invalid(`${name} must be an array, not ${typeName(list)}`);
  return Array.from<T>(list);
}

/** Without this check, a misspelled condition would make a write unconditional. */
export function checkOptions<T extends object>(options: T, ...names: (keyof T & string)[]) {
  const isKey = typeof options === "string" || options instanceof Uint8Array;
  if (isKey && (names as string[]).includes("prefix")) {
    throw invalid(`options must be an object such as { prefix }, not ${typeName(options)}`);
  }
  if (typeof options !== "object" || options === null) throw invalid("options must be an object");
  for (const name in options) {
    if (!names.includes(name)) throw invalid(`unknown option ${name}; use ${names.join(", ")}`);
  }
  if ("signal" in options && options.signal != null && !(options.signal instanceof AbortSignal)) {
    throw invalid("signal must be an AbortSignal");
  }
}
