// Shows a passage as an item in the list of results.

import { synonymsOf } from "./synonyms";
import { type Passage, termOf, termsOf, wordsOf } from "./terms";

const EXCERPT_LENGTH = 180;

function element(tag: string, className: string, ...children: (Node | string)[]): HTMLElement {
  const result = document.createElement(tag);
  result.className = className;
  result.append(...children);
  return result;
}

/** The part of `text` around the first match, with the matching words marked. */
function excerpt(text: string, query: string): (Node | string)[] {
  const terms = wordsOf(query).flatMap((word) => [word, ...synonymsOf(word).flatMap(wordsOf)])
    .map(termOf).filter(Boolean);
  const matches = (piece: string): boolean => wordsOf(piece).flatMap(termsOf)
    .some((term) => terms.some((wanted) => term.startsWith(wanted)));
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

/** `top` is the URL of the site's top directory. */
export function resultItem(passage: Passage, query: string, top: URL): HTMLElement {
  const { url, page, heading, text } = passage;
  const link = element("a", "", element("b", "", heading),
    element("span", "page", page === heading ? "" : page),
    element("span", "excerpt", ...excerpt(text, query)));
  link.setAttribute("href", new URL(url, top).href);
  return element("li", "", link);
}
