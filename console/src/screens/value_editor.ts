// The fields in which a value is typed, and the bytes that they stand for.

import { type Bytes, fromHex, fromText, toHex, toText } from "../lib/bytes";
import { time } from "../lib/format";
import type { Field, Values } from "../parts/action";
import { KEEP_TTL, type Value } from "./keyspace";

const TEXT = "text";
/** A text area turns every line end into LF, so only the form can say that they are CRLF. */
const CRLF_TEXT = "text with CRLF line ends";
const HEX = "hex";

const NOT_TEXT = "This value can only be edited in hex, because it is not UTF-8, or contains a " +
  "zero byte, mixed line ends or a single carriage return.";

export function bytesOf({ value = "", form }: Values): Bytes {
  if (form === HEX) return fromHex(value);
  return fromText(form === CRLF_TEXT ? value.replaceAll("\n", "\r\n") : value);
}

/** Undefined unless a text area can hold these bytes without changing any of them. */
function asText(bytes: Bytes) {
  const value = toText(bytes)?.replaceAll("\r\n", "\n");
  if (value === undefined || /[\r\0]/.test(value)) return undefined;
  return [{ value, form: TEXT }, { value, form: CRLF_TEXT }]
    .find((fields) => bytesOf(fields) === bytes);
}

/** Between hex and text, the bytes stay the same. Between the two texts, the line ends change. */
function convert(before: Values, form: string): Values {
  if (form === HEX) return { value: toHex(bytesOf(before)) };
  if (before.form !== HEX) return {};
  const text = asText(bytesOf(before));
  if (!text) throw new RangeError(NOT_TEXT);
  return text.value.includes("\n") ? text : { value: text.value };
}

export function valueFields({ bytes = "", expiresAt }: Partial<Value> = {}): Field[] {
  const { value, form } = asText(bytes) ?? { value: toHex(bytes), form: HEX };
  const keepHint = expiresAt ? ` “${KEEP_TTL}”: it still expires at ${time(expiresAt)}.` : "";
  return [
    { name: "value", label: "Value", lines: 10, value },
    { name: "form", label: "Written as", options: [TEXT, CRLF_TEXT, HEX], value: form, convert,
      hint: form === HEX ? NOT_TEXT : undefined },
    { name: "ttl", label: "Time to live", value: expiresAt ? KEEP_TTL : "",
      hint: `In seconds from now. Empty: the key stays.${keepHint}` },
  ];
}
