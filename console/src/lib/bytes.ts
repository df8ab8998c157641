// Keys and values are any bytes. Here they are strings with one character per byte, which compare
// in the order of the keyspace.

export type Bytes = string;

const STRICT_UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function arrayOf(bytes: Bytes): Uint8Array<ArrayBuffer> {
  const array = new Uint8Array(bytes.length);
  for (let i = 0; i < bytes.length; ++i) array[i] = bytes.charCodeAt(i);
  return array;
}

export function fromText(text: string): Bytes {
  const array = new TextEncoder().encode(text);
  let bytes = "";
  for (let i = 0; i < array.length; i += 8192) {
    bytes += String.fromCharCode(...array.subarray(i, i + 8192));
  }
  return bytes;
}

/** Undefined if the bytes are not UTF-8. */
export function toText(bytes: Bytes): string | undefined {
  try {
    return STRICT_UTF8.decode(arrayOf(bytes));
  } catch {
    return undefined;
  }
}

/** A pair of fields such as `key` and `key_base64`. */
export function fromJson(text?: string, base64?: string): Bytes {
  return base64 === undefined ? fromText(text ?? "") : atob(base64);
}

/** The alphabet that needs no escapes in a URL, which the longest keys would not survive. */
export function toBase64(bytes: Bytes): string {
  return btoa(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

const hexOf = (byte: string) => byte.charCodeAt(0).toString(16).padStart(2, "0");

export const toHex = (bytes: Bytes) => [...bytes].map(hexOf).join(" ");

export function fromHex(text: string): Bytes {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) {
    throw new RangeError("Hexadecimal needs two digits from 0 to f for each byte.");
  }
  return digits.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16)));
}

export const percentEncode = (bytes: Bytes) => bytes.replace(/[^\w.~-]/g, (c) => `%${hexOf(c)}`);

export function percentDecode(text: string): Bytes {
  return fromText(text).replace(/%([0-9a-f]{2})/gi, (_, digits: string) => fromHex(digits));
}

/** One line in which no byte hides: invisible ones are \xNN, and a backslash is doubled. */
export function printable(bytes: Bytes): string {
  const escape = (part: Bytes) => [...part].map((byte) => `\\x${hexOf(byte)}`).join("");
  const doubled = bytes.replaceAll("\\", "\\\\");
  return toText(doubled)?.replace(/(?! )[\p{Cc}\p{Cf}\p{Z}]/gu, (c) => escape(fromText(c)))
    ?? doubled.replace(/[^ -~]/g, escape);
}

/** The inverse of printable(), for keys that users type. */
export function fromPrintable(text: string): Bytes {
  return fromText(text).replace(/\\(\\|x[0-9a-fA-F]{2})/g,
    (_, what: string) => (what === "\\" ? what : fromHex(what.slice(1))));
}

/** The first key after all that have this prefix; undefined if there is none. */
export function afterPrefix(prefix: Bytes): Bytes | undefined {
  const stem = prefix.replace(/\xff+$/, "");
  if (stem === "") return undefined;
  return stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1);
}
