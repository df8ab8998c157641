// Numbers and times for people.

export const count = (number: number) => number.toLocaleString("en-US");

export const plural = (number: number, noun: string) =>
  `${count(number)} ${noun}${number === 1 ? "" : "s"}`;

const COMPACT = new Intl.NumberFormat("en-US", {
  notation: "compact", maximumSignificantDigits: 3,
});
export const compact = (number: number) => COMPACT.format(number);

export function size(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
  const number = bytes / 1024 ** power;
  return `${number.toFixed(power > 0 && number < 10 ? 1 : 0)} ${units[power]}`;
}

export function duration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.round(seconds / 3_600)} h`;
  return `${Math.round(seconds / 86_400)} days`;
}

/** Local time, with the date unless it is today. */
export function time(iso: string): string {
  const date = new Date(iso);
  const clock = date.toLocaleTimeString("en-GB");
  const isToday = date.toDateString() === new Date().toDateString();
  return isToday ? clock : `${date.toLocaleDateString("sv-SE")} ${clock}`;
}

export const words = (name: string) => name.replaceAll("_", " ");

export const sentence = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** At most `length` code units, without cutting a character such as an emoji in two. */
export const beginningOf = (text: string, length: number) =>
  text.slice(0, new Intl.Segmenter().segment(text).containing(length)?.index || length);

/** The items between commas and blanks. */
export const listOf = (text = "") => text.split(/[\s,]+/).filter(Boolean);

export function wholeNumber(text = "", name: string): number {
  if (!/^\d+$/.test(text.trim()) || !Number.isSafeInteger(Number(text))) {
    throw new RangeError(`${name} must be a whole number below 2^53.`);
  }
  return Number(text);
}

/** Indents JSON without parsing its numbers, which would round them. Undefined for other text. */
export function indentJson(text: string): string | undefined {
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  let depth = 0;
  const line = () => `\n${"  ".repeat(Math.min(depth, 40))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") ++depth;
    if (token === "}" || token === "]") --depth;
    if (token === "}" || token === "]") return line() + token;
    if (token === "{" || token === "[" || token === ",") return token + line();
    return token === ":" ? ": " : token.trim();
  });
}
