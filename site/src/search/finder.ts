// Finds and orders the passages for a query. It needs no browser, so tests can call it directly.

import MiniSearch, { type Query, type SearchOptions } from "minisearch";
import { stemmer } from "stemmer";
import { synonymsOf } from "./synonyms";
import { INDEX_OPTIONS, nameOf, type Passage, type SearchData, termOf, wordsOf } from "./terms";

/** With fewer results than this, those that lack a word of the query are shown as well. */
const RESULTS_WANTED = 5;

export type Finder = (query: string) => Passage[];

/**
 * A passage that has the query as its name, or as the name of its file, comes before those that
 * only mention it. The exact spelling tells the error code `compacted` from the class `Compacted`.
 */
function nameBoost(passage: Passage, query: string, name: string): number {
  const { url, heading, variable = "", keywords = "" } = passage;
  if (heading === query || url.endsWith(`/${name}.html`)) return 8;
  const own = nameOf(heading);
  const aliases = [variable, ...keywords.split(",")].filter(Boolean).map(nameOf);
  if (own === name || aliases.includes(name)) return 4;
  return stemmer(own) === stemmer(name) ? 3 : 1;
}

const withSynonyms = (word: string): Query => ({
  combineWith: "OR",
  queries: [word, ...synonymsOf(word).map((synonym): Query =>
    ({ combineWith: "AND", prefix: false, queries: [synonym] }))],
});

export function makeFinder({ index: json, passages }: SearchData): Finder {
  const index = MiniSearch.loadJSON(json, INDEX_OPTIONS);
  return (query) => {
    const name = nameOf(query);
    const queries = wordsOf(query).filter(termOf).map(withSynonyms);
    const search = (combineWith: "AND" | "OR", options: SearchOptions = {}): Passage[] =>
      index.search({ combineWith, queries }, {
        processTerm: termOf,
        prefix: (term) => term.length > 2,
        boost: { heading: 4, keywords: 4, variable: 4, page: 2 },
        boostDocument: (id: number) => {
          const passage = passages[id] as Passage;
          return passage.weight * nameBoost(passage, query, name);
        },
        ...options,
      }).map(({ id }) => passages[id as number] as Passage);

    const hits = search("AND");
    const isSymbol = hits.some(({ url }) => url.startsWith("api/"));
    if (hits.length < RESULTS_WANTED && !isSymbol) hits.push(...search("OR"));
    if (hits.length === 0) hits.push(...search("AND", { fuzzy: 0.3 }));
    // A row that defines several names has a passage for each, but is one result.
    return [...Map.groupBy(hits, ({ url }) => url).values()].map(([best]) => best as Passage);
  };
}
