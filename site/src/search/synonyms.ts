// Words that readers type, and the words that the manual has for the same thing.

import { termOf } from "./terms";

/** A key is a list of words. Each of them also finds the value. */
const SYNONYMS: Record<string, string[]> = {
  "javascript js ts nodejs": ["typescript"],
  "golang": ["go"],
  "py": ["python"],
  "k8s": ["kubernetes"],
  "ssl https mtls": ["tls"],
  "timeout deadline": ["time limit"],
  "pitr": ["point in time"],
  "quorum": ["majority"],
  "accident accidental accidentally": ["mistake"],
  "undelete revert": ["undo"],
  "wiped erased": ["deleted"],
  "stolen compromised exposed": ["leaked"],
  "password": ["token"],
  "code": ["status"],
  "env": ["environment"],
};

const BY_TERM = new Map(Object.entries(SYNONYMS).flatMap(([words, synonyms]) =>
  words.split(" ").map((word) => [termOf(word), synonyms])));

export const synonymsOf = (word: string): string[] => BY_TERM.get(termOf(word)) ?? [];
