// How text becomes the terms of the search. The generator and the browser share this file.

import type { Options } from "minisearch";
import { stemmer } from "stemmer";

/** What a search can find: a section, a symbol, or an item that defines a flag or a field. */
export interface Passage {
  id: number;
  url: string;
  page: string;
  heading: string;
  text: string;
  /** Phrases that find the passage although it does not show them, separated by commas. */
  keywords?: string;
  /** The environment variable that sets the flag which this passage defines. */
  variable?: string;
  /** Multiplies the score. */
  weight: number;
}

const STOP_WORDS = new Set([
  "a an and are as at be by can do does for from how i in is it its my of on or our",
  "that the to was we were what when why with",
].join(" ").split(" "));

/** A flag keeps its dashes, so that `--at` and `--force` differ from the English words. */
export const wordsOf = (text: string): string[] =>
  text.match(/(?:(?<![\p{L}\p{N}-])--?(?=\p{L}))?[\p{L}\p{N}]+(?:[_-]+[\p{L}\p{N}]+)*/gu) ?? [];

export const isFlag = (word: string): boolean => word.startsWith("-");

const joined = (word: string): string => word.toLowerCase().replace(/[_-]/g, "");

/** keep_ttl, keepTtl and KeepTTL are the same word. */
const folded = (word: string): string => (STOP_WORDS.has(joined(word)) ? "" : joined(word));

/** The term that a word of a query looks for. It is the same for "deletes" and "deletion". */
export const termOf = (word: string): string =>
  isFlag(word) ? `-${joined(word)}` : stemmer(folded(word));

/**
 * The terms that find a word of a page. A query may start at any part of an identifier. The forms
 * without stemming are for a query that is still being typed.
 */
export function termsOf(word: string): string[] {
  const parts = word.split(/[_-]+|(?<=[a-z\d])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/);
  const forms = [...parts, ...parts.map((_, i) => parts.slice(i).join(""))];
  return [...new Set([termOf(word), ...forms.map(termOf), ...forms.map(folded)])].filter(Boolean);
}

/**
 * What remains of a heading or a query that is the name of a page, flag or symbol. The value of a
 * flag, the labels of a metric and the class of a member are not part of the name.
 */
export function nameOf(text: string): string {
  const words = wordsOf(text.replace(/=.*|(?<=\w)\{.*|^(\w+(\.|::))+/g, ""));
  return isFlag(words[0] ?? "") ? joined(words[0] ?? "") : words.map(folded).join("");
}

export const INDEX_OPTIONS: Options<Passage> = {
  fields: ["page", "heading", "text", "keywords", "variable"],
  tokenize: wordsOf,
  // Only the whole name finds a variable, or "multiraft" would find every flag.
  processTerm: (word, field) =>
    field === "variable" ? [termOf(word), folded(word)] : termsOf(word),
};

export interface SearchData {
  /** The JSON of a MiniSearch. */
  index: string;
  passages: Passage[];
}

/** The script that holds the index stores it in this global variable. */
export interface SearchGlobals {
  multiraftSearch?: SearchData;
}
