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
  /** Multiplies the score. */
  weight: number;
}

const STOP_WORDS = new Set(
  "a an and are as at be by can do for how i in is it its my of on or that the to with".split(" "));

export const wordsOf = (text: string): string[] =>
  text.match(/[\p{L}\p{N}]+(?:[_-]+[\p{L}\p{N}]+)*/gu) ?? [];

/** keep_ttl, keepTtl and KeepTTL are the same word. */
function folded(word: string): string {
  const result = word.toLowerCase().replace(/[_-]/g, "");
  return STOP_WORDS.has(result) ? "" : result;
}

/** The term that a word of a query looks for. It is the same for "deletes" and "deletion". */
export const termOf = (word: string): string => stemmer(folded(word));

/**
 * The terms that find a word of a page. A query may start at any part of an identifier. The forms
 * without stemming are for a query that is still being typed.
 */
export function termsOf(word: string): string[] {
  const parts = word.split(/[_-]+|(?<=[a-z\d])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/);
  const forms = [...parts, ...parts.map((_, i) => parts.slice(i).join(""))];
  return [...new Set([...forms.map(termOf), ...forms.map(folded)])].filter(Boolean);
}

/** The term of the query that asks for this page, flag or symbol by its name. */
export const nameTermOf = (text: string): string =>
  termOf(wordsOf(text.replace(/=.*|^(\w+(\.|::))+/g, "")).map(folded).join(""));

export const INDEX_OPTIONS: Options<Passage> = {
  fields: ["page", "heading", "text"],
  tokenize: wordsOf,
  processTerm: termsOf,
};

/** The script that holds the index stores it in this global variable. */
export interface SearchData {
  multiraftSearch?: { index: string; passages: Passage[] };
}
