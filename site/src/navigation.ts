// Derives the navigation from the index of the manual, so that there is no second list of pages.

import type { Page } from "./collect";
import { resolve } from "./page";
import { attributeOf, textOf } from "./tokens";

export interface Item {
  path: string;
  label: string;
  /** The link is in the description of the item before it. */
  isNested: boolean;
}

export interface Chapter {
  title: string;
  items: Item[];
}

/** Each second-level heading of the index is a chapter, with the pages that it links to. */
export function chaptersOf(index: Page, pages: Map<string, Page>): Chapter[] {
  const chapters: Chapter[] = [];
  const listed = new Set([index.path]);
  let column = 0;
  index.tokens.forEach((token, i) => {
    if (token.type === "heading_open" && token.tag === "h2") {
      chapters.push({ title: textOf(index.tokens[i + 1]), items: [] });
    }
    if (token.type === "tr_close") column = 0;
    if (token.type === "td_open") column++;
    token.children?.forEach((child, j, children) => {
      const href = attributeOf(child, "href");
      const page = href && pages.get(resolve(index.path, href)?.path ?? "");
      const chapter = chapters.at(-1);
      if (!page || !chapter || listed.has(page.path)) return;
      listed.add(page.path);
      // Text in lower case is part of a sentence, and may not make sense by itself.
      const text = children[j + 1]?.content ?? "";
      const label = /^[A-Z]/.test(text) && !page.symbols ? text : page.title;
      chapter.items.push({ path: page.path, label, isNested: column > 1 });
    });
  });
  return chapters.filter(({ items }) => items.length > 0);
}

/** The item that stands for a page: its own, or that of the page which leads to it. */
export function itemOf(page: Page | undefined, items: Item[]): Item | undefined {
  return page && (items.find(({ path }) => path === page.path) ?? itemOf(page.parent, items));
}
