// Divides the pages into passages, and builds the index of the search from them.

import MiniSearch from "minisearch";
import type { Token } from "markdown-it";
import type { Page } from "../collect";
import { fileOf } from "../page";
import { attributeOf, namesAt, textOf } from "../tokens";
import { INDEX_OPTIONS, isFlag, type Passage, type SearchData, wordsOf } from "./terms";

type Draft = Omit<Passage, "id">;

/**
 * The first match counts. Most readers use or operate a cluster, and do not change its code. A
 * guide comes before the reference page with its rules.
 */
const WEIGHTS: [RegExp, number][] = [
  [/^docs\/(adr|formats|internals)\/|^docs\/README|^api\/(python-asyncio|http-routes)/, 0.3],
  [/^api\/|^docs\/reference\/metrics/, 0.5],
  [/^docs\/reference\/errors/, 1.5],
  [/^docs\/reference\//, 0.8],
  [/^docs\/|^README/, 1],
  [/^/, 0.2],
];

/** The flags in these sections can also be set by a variable: the prefix, and the flag's name. */
const VARIABLE_PREFIXES = new Map([
  ["docs/reference/flags.html#flags-and-defaults", "MULTIRAFT_"],
  ["docs/reference/multiraftctl.html#options", "MULTIRAFTCTL_"],
]);

function variableOf(name: string, section: Draft): string | undefined {
  const prefix = VARIABLE_PREFIXES.get(section.url);
  const [flag = ""] = wordsOf(name);
  if (!prefix || !isFlag(flag)) return undefined;
  return prefix + flag.replace(/^-+/, "").replaceAll("-", "_").toUpperCase();
}

/** The links to the members of a class would make the class a result for each of them. */
const isOnlyLinks = (token: Token): boolean => /^(\[[^\]]+\]\([^)]+\) ?)+$/.test(token.content);

function passagesOf(page: Page): Draft[] {
  const passages: Draft[] = [];
  const weight = WEIGHTS.find(([pattern]) => pattern.test(page.path))?.[1] ?? 1;
  const begin = (heading: string, id: string | null, factor: number): Draft => {
    const url = fileOf(page.path) + (id ? `#${id}` : "");
    const passage = { url, page: page.title, heading, text: "", weight: weight * factor };
    passages.push(passage);
    return passage;
  };

  let section = begin(page.title, null, 1.5);
  /** The passages of the list item or table row that is being read, one for each of its names. */
  let item: { level: number; passages: Draft[] } | undefined;
  const append = (text: string): void => {
    for (const passage of item?.passages ?? [section]) passage.text += `${text} `;
  };
  let isHidden = false;
  page.tokens.forEach((token, i, tokens) => {
    const names = item || page.symbols ? [] : namesAt(tokens, i);
    if (token.type === "heading_open" && i > 0) {
      section = begin(textOf(tokens[i + 1]), attributeOf(token, "id"), 1);
    } else if (names.length > 0) {
      // A list of all flags would otherwise be a single result.
      item = { level: token.level, passages: names.map((name) => {
        const passage = begin(name, attributeOf(token, "id"), 0.5);
        if (section.heading !== page.title) passage.page += ` › ${section.heading}`;
        passage.variable = variableOf(name, section);
        return passage;
      }) };
    } else if (token.nesting < 0 && token.level === item?.level) {
      item = undefined;
    } else if (token.type === "html_block") {
      const [, keywords] = /<!-- search:\s(.*?)\s-->/s.exec(token.content) ?? [];
      if (keywords) section.keywords = `${section.keywords ?? ""},${keywords}`;
    } else if (token.type === "fence") {
      append(token.content);
    } else if (token.type === "inline" && !isHidden && !(page.symbols && isOnlyLinks(token))) {
      append(textOf(token));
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
  const data: SearchData = { index: JSON.stringify(index), passages };
  return `globalThis.multiraftSearch = ${JSON.stringify(data)};\n`;
}
