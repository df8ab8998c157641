import { type Bytes, toBound } from "./arguments";
import { invalid } from "./errors";

/** A key with one character for each byte. Such strings sort like keys, and can index a map. */
export type Name = string;

export const nameOf = (key: Buffer): Name => key.toString("latin1");
export const keyOf = (name: Name) => Buffer.from(name, "latin1");

// These stand for open bounds, so that all bounds can be compared.
const FIRST_KEY = "\0";
const AFTER_ALL_KEYS = "\xff".repeat(4097);

/** Selects keys by `prefix`, `start` and `end`. The default is all keys. */
export interface SpanOptions {
  prefix?: Bytes;
  start?: Bytes;
  /** This key is not included. */
  end?: Bytes;
}

/** The keys that a scan or a count selects. `end` is not included. */
export interface Bounds {
  start: Name;
  end: Name;
}

export const isEmpty = ({ start, end }: Bounds) => start >= end;
export const contains = ({ start, end }: Bounds, name: Name) => start <= name && name < end;
/** Returns no bytes for an open end. */
export const endKeyOf = ({ end }: Bounds) => keyOf(end === AFTER_ALL_KEYS ? "" : end);

export function toBounds(options: SpanOptions): Bounds {
  const prefix = nameOf(toBound("prefix", options.prefix));
  const start = nameOf(toBound("start", options.start));
  const end = nameOf(toBound("end", options.end));
  if (options.end !== undefined && end <= start) {
    throw invalid("end must be greater than start, also in a reverse scan");
  }
  if ([start, end].some((bound) => bound && !bound.startsWith(prefix))) {
    throw invalid("start and end are whole keys, so they must begin with the prefix");
  }
  return { start: start || prefix || FIRST_KEY, end: end || afterPrefix(prefix) };
}

/** The end of a span can be longer than any key, but the start of a scan cannot. */
export const firstKeyFrom = (bound: Name) =>
  bound.length < AFTER_ALL_KEYS.length ? bound : afterPrefix(bound.slice(0, -1));

function afterPrefix(prefix: Name): Name {
  let last = prefix.length - 1;
  while (prefix[last] === "\xff") last--;
  if (last < 0) return AFTER_ALL_KEYS;
  return prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1);
}
