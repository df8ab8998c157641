// Builds the index of the search.

import MiniSearch from "minisearch";
import type { Token } from "markdown-it";
import type { Page } from "./collect";
import { attributeOf, termAt, textOf } from "./markdown";
import { fileOf } from "./page";
import { INDEX_OPTIONS, type Passage, type SearchData } from "./terms";

/** The first match counts. Most readers use or operate a cluster, and do not change its code. */
const WEIGHTS: [RegExp, number][] = [
  [/^docs\/(adr|formats|internals)\/|^docs\/README|^api\/(python-asyncio|http-routes)/, 0.3],
  [/^api\//, 0.7],
  [/^docs\/|^README/, 1],
  [/^/, 0.2],
];

/** The links to the members of a class would make the class a result for each of them. */
const isOnlyLinks = (token: Token): boolean => /^(\[[^\]]+\]\([^)]+\) ?)+$/.test(token.content);

function passagesOf(page: Page): Omit<Passage, "id">[] {
  const passages: Omit<Passage, "id">[] = [];
  const weight = WEIGHTS.find(([pattern]) => pattern.test(page.path))?.[1] ?? 1;
  const begin = (heading: string, id: string | null, factor: number): Omit<Passage, "id"> => {
    const url = fileOf(page.path) + (id ? `#${id}` : "");
    const passage = { url, page: page.title, heading, text: "", weight: weight * factor };
    passages.push(passage);
    return passage;
  };

  let section = begin(page.title, null, 1.5);
  let current = section;
  let termLevel: number | undefined;
  let isHidden = false;
  page.tokens.forEach((token, i, tokens) => {
    const term = termAt(tokens, i);
    if (token.type === "heading_open" && i > 0) {
      current = section = begin(textOf(tokens[i + 1]), attributeOf(token, "id"), 1);
    } else if (term && termLevel === undefined && !page.symbols) {
      // A list of all flags would otherwise be a single result.
      current = begin(term, attributeOf(token, "id"), 0.5);
      if (section.heading !== page.title) current.page += ` › ${section.heading}`;
      termLevel = token.level;
    } else if (token.nesting < 0 && token.level === termLevel) {
      current = section;
      termLevel = undefined;
    } else if (token.type === "fence") {
      current.text += `${token.content} `;
    } else if (token.type === "inline" && !isHidden && !(page.symbols && isOnlyLinks(token))) {
      current.text += `${textOf(token)} `;
    }
    isHidden = token.type === "heading_open" || token.type === "th_open";
  });
  return passages.map((each) => ({ ...each, text: each.text.replace(/\s+/g, " ").trim() }));
}

/** It is a script, because a page that was opened from a file may not fetch other files. */
export function searchScript(pages: Iterable<Page>): string {
  const passages = [...pages].flatMap(passagesOf).map((passage, id) => ({ ...passage, id }));
  const index = new MiniSearch(INDEX_OPTIONS);
  index.addAll(passages);
  const data: SearchData["multiraftSearch"] = { index: JSON.stringify(index), passages };
  return `globalThis.multiraftSearch = ${JSON.stringify(data)};\n`;
}
