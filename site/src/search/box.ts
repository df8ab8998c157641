// The search box: it loads the index, opens and closes the results, and handles the keyboard.

import { type Finder, makeFinder } from "./finder";
import { resultItem } from "./results";
import type { SearchGlobals } from "./terms";

const RESULTS_MAX = 30;

type Index = { state: "absent" | "loading" | "failed" } | { state: "ready"; find: Finder };

/** The entry of the browser's history holds this while the reader looks at a result. */
interface Departure {
  query: string;
}

const byId = (id: string): HTMLElement => document.getElementById(id) as HTMLElement;
const box = byId("site-search");
const input = byId("site-query") as HTMLInputElement;
const panel = byId("site-results");
const status = byId("site-status");
const list = byId("site-hits");

let top: URL;
let index: Index = { state: "absent" };
/** The reader has pressed Enter for the current query before the index was loaded. */
let isEnterPending = false;

const indexUrl = (): string => new URL("assets/search-index.js", top).href;

/** The index is large, so only a reader who searches loads it. */
function load(): void {
  if (index.state === "loading" || index.state === "ready") return;
  index = { state: "loading" };
  const script = document.createElement("script");
  script.src = indexUrl();
  // A file that was cut short also counts as loaded, but does not set the variable.
  script.onload = script.onerror = (): void => {
    script.remove();
    const data = (globalThis as SearchGlobals).multiraftSearch;
    index = data ? { state: "ready", find: makeFinder(data) } : { state: "failed" };
    render();
    if (isEnterPending) list.querySelector("a")?.click();
    isEnterPending = false;
  };
  document.head.append(script);
}

function statusOf(query: string, count: number): string {
  if (index.state === "failed") {
    return `Cannot load ${indexUrl()}. Press Enter to retry, or check that the copy of the site ` +
      "is complete.";
  }
  if (index.state !== "ready") return "Loading the index …";
  return `${count === 1 ? "1 result" : `${count || "No"} results`} for “${query}”`;
}

function render(): void {
  const query = input.value.trim();
  const hits = index.state === "ready" ? index.find(query) : [];
  status.textContent = statusOf(query, hits.length);
  list.replaceChildren(...hits.slice(0, RESULTS_MAX).map((hit) => resultItem(hit, query, top)));
  panel.scrollTop = 0;
}

function open(): void {
  isEnterPending = false;
  load();
  panel.hidden = !input.value.trim();
  render();
}

function close(): void {
  isEnterPending = false;
  panel.hidden = true;
}

function openFirstResult(): void {
  open();
  if (index.state === "ready") list.querySelector("a")?.click();
  else isEnterPending = true;
}

function onKey(event: KeyboardEvent): void {
  const { key, target } = event;
  if (event.ctrlKey || event.metaKey || event.altKey || event.isComposing) return;
  const stops = [input, ...list.querySelectorAll("a")];
  const at = stops.indexOf(target as HTMLInputElement);
  if (key === "/" && target !== input) {
    input.focus();
    input.select();
  } else if (key === "Escape" && !panel.hidden) {
    input.focus();
    close();
  } else if (at < 0) return;
  else if (key === "Enter" && target === input) openFirstResult();
  else if (key === "ArrowDown" && panel.hidden) open();
  else if (key === "ArrowDown") stops[at + 1]?.focus();
  else if (key === "ArrowUp") stops[at - 1]?.focus();
  else return;
  event.preventDefault();
}

function onResultClick(event: MouseEvent): void {
  // With one of these keys, the result opens elsewhere, and the reader may want further ones.
  if (event.ctrlKey || event.metaKey || event.shiftKey) return;
  const link = (event.target as Element).closest("a");
  // A link to the current address adds no entry to the history, so there is no way back.
  if (link?.href !== location.href) {
    history.replaceState({ query: input.value } satisfies Departure, "");
  }
  close();
}

/** Shows the results again when the reader comes back from one of them. */
function onReturn(): void {
  const departure = history.state as Departure | null;
  if (!departure) return;
  history.replaceState(null, "");
  input.value = departure.query;
  input.focus({ preventScroll: true });
  open();
}

/** `siteTop` is the URL of the site's top directory. */
export function setUpSearchBox(siteTop: URL): void {
  top = siteTop;
  for (const type of ["focus", "input", "click"]) input.addEventListener(type, open);
  list.addEventListener("click", onResultClick);
  document.addEventListener("keydown", onKey);
  for (const type of ["click", "focusin"]) {
    document.addEventListener(type, ({ target }) => {
      if (!box.contains(target as Node)) close();
    });
  }
  for (const type of ["pageshow", "popstate"]) window.addEventListener(type, onReturn);
}
