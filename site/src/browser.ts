// The only script of the pages: the search box, and the menu of narrow screens.

import MiniSearch, { type SearchOptions } from "minisearch";
import {
  INDEX_OPTIONS, nameTermOf, type Passage, type SearchData, termOf, termsOf, wordsOf,
} from "./terms";

const RESULTS_MAX = 30;
/** With fewer results than this, those that lack a word of the query are shown as well. */
const RESULTS_WANTED = 5;
const EXCERPT_LENGTH = 180;

const assets = new URL(".", (document.currentScript as HTMLScriptElement).src);
const byId = (id: string): HTMLElement => document.getElementById(id) as HTMLElement;
const input = byId("site-query") as HTMLInputElement;
const panel = byId("site-results");
const status = byId("site-status");
const list = byId("site-hits");
const menu = byId("site-menu");
const navigation = byId("site-navigation");

let find: ((query: string) => Passage[]) | undefined;
let isLoading = false;

function makeFinder(index: MiniSearch<Passage>, passages: Passage[]): typeof find {
  return (query) => {
    const name = nameTermOf(query);
    const options: SearchOptions = {
      processTerm: termOf,
      prefix: (term) => term.length > 2,
      combineWith: "AND",
      boost: { heading: 4, page: 2 },
      boostDocument: (id: number) => {
        const { weight, heading } = passages[id] as Passage;
        return weight * (nameTermOf(heading) === name ? 3 : 1);
      },
    };
    let hits = index.search(query, options);
    const isSymbol = hits.some(({ id }) => passages[id as number]?.url.startsWith("api/"));
    if (hits.length < RESULTS_WANTED && !isSymbol) {
      hits = index.search(query, { ...options, combineWith: "OR" });
    }
    if (hits.length === 0) hits = index.search(query, { ...options, fuzzy: 0.3 });
    return hits.map(({ id }) => passages[id as number] as Passage);
  };
}

/** The index is large, so only a reader who searches loads it. */
function load(): void {
  if (isLoading) return;
  isLoading = true;
  const script = document.createElement("script");
  script.src = new URL("search-index.js", assets).href;
  script.onload = () => {
    const data = (globalThis as SearchData).multiraftSearch;
    if (data) find = makeFinder(MiniSearch.loadJSON(data.index, INDEX_OPTIONS), data.passages);
    show();
  };
  script.onerror = () => {
    isLoading = false;
    panel.hidden = false;
    status.textContent = `Cannot load ${script.src}. Check that the copy of the site is complete.`;
  };
  document.head.append(script);
}

function element(tag: string, className: string, ...children: (Node | string)[]): HTMLElement {
  const result = document.createElement(tag);
  result.className = className;
  result.append(...children);
  return result;
}

/** The part of `text` around the first match, with the matching words marked. */
function excerpt(text: string, terms: string[]): (Node | string)[] {
  const matches = (word: string): boolean =>
    termsOf(word).some((term) => terms.some((wanted) => term.startsWith(wanted)));
  const pieces = text.split(/([\p{L}\p{N}_-]+)/u);
  const start = Math.max(0, pieces.findIndex(matches) - 12);
  const result: (Node | string)[] = start > 0 ? ["… "] : [];
  let length = 0;
  for (const piece of pieces.slice(start)) {
    if (length > EXCERPT_LENGTH) return [...result, " …"];
    length += piece.length;
    result.push(matches(piece) ? element("mark", "", piece) : piece);
  }
  return result;
}

function show(): void {
  const query = input.value.trim();
  panel.hidden = !query;
  const hits = find?.(query) ?? [];
  const terms = wordsOf(query).map(termOf).filter(Boolean);
  const count = hits.length === 1 ? "1 result" : `${hits.length || "No"} results`;
  status.textContent = find ? `${count} for “${query}”` : "Loading the index …";
  list.replaceChildren(...hits.slice(0, RESULTS_MAX).map(({ url, page, heading, text }) => {
    const link = element("a", "", element("b", "", heading),
      element("span", "page", page === heading ? "" : page),
      element("span", "excerpt", ...excerpt(text, terms)));
    link.setAttribute("href", new URL(`../${url}`, assets).href);
    return element("li", "", link);
  }));
  panel.scrollTop = 0;
}

function onKey(event: KeyboardEvent): void {
  const stops = [input, ...list.querySelectorAll("a")];
  const at = stops.indexOf(event.target as HTMLInputElement);
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.key === "/" && at !== 0) input.select();
  else if (at < 0 || panel.hidden) return;
  else if (event.key === "ArrowDown") stops[at + 1]?.focus();
  else if (event.key === "ArrowUp") stops[at - 1]?.focus();
  else if (event.key === "Enter" && at === 0) stops[1]?.click();
  else if (event.key === "Escape") {
    input.focus();
    panel.hidden = true;
  } else return;
  event.preventDefault();
}

input.addEventListener("focus", load);
input.addEventListener("input", show);
input.addEventListener("click", show);
document.addEventListener("keydown", onKey);
document.addEventListener("click", ({ target }) => {
  if (target !== input) panel.hidden = true;
});
menu.addEventListener("click", () => {
  menu.setAttribute("aria-expanded", String(navigation.classList.toggle("open")));
});

const current = navigation.querySelector<HTMLElement>("[aria-current]");
if (current) navigation.scrollTop = current.offsetTop - navigation.clientHeight / 2;
