// Finds the pages of the site: the manual, and every file of the repository that it links to.

import fs from "node:fs";
import { join, posix } from "node:path";
import type { Token } from "markdown-it";
import { parse } from "./markdown";
import { HOME, INDEX, isPicture, resolve, type Source } from "./page";
import { attributeOf, textOf } from "./tokens";

export interface Page extends Source {
  title: string;
  tokens: Token[];
  /** The page through which this one is reached from the index in the fewest steps. */
  parent?: Page;
}

export interface Contents {
  pages: Map<string, Page>;
  pictures: Set<string>;
}

const isFile = (path: string): boolean =>
  fs.statSync(path, { throwIfNoEntry: false })?.isFile() ?? false;

function read(root: string, path: string): Source {
  // A directory is shown as the list of its entries.
  const text = isFile(join(root, path))
    ? fs.readFileSync(join(root, path), "utf8")
    : fs.readdirSync(join(root, path)).sort().join("\n");
  if (path.endsWith(".md")) {
    return { path, markdown: text.replace(/^<!-- site:\s(.*?)\s-->$/gms, "$1") };
  }
  const fence = "~".repeat(20);
  const language = posix.extname(path).slice(1);
  return { path, markdown: `# \`${path}\`\n\n${fence}${language}\n${text.trimEnd()}\n${fence}\n` };
}

function linksOf(page: Page): string[] {
  return page.tokens.flatMap(({ children }) => children ?? []).flatMap((token) => {
    const href = attributeOf(token, "href") || attributeOf(token, "src");
    return href ? resolve(page.path, href)?.path ?? [] : [];
  });
}

export function filesBelow(root: string, directory = ""): string[] {
  return fs.readdirSync(join(root, directory)).sort().flatMap((name) => {
    const path = posix.join(directory, name);
    return isFile(join(root, path)) ? [path] : filesBelow(root, path);
  });
}

/** Skips links that lead nowhere, because brokenLinks() reports them. */
export function collect(root: string, generated: Source[]): Contents {
  const pages = new Map<string, Page>();
  const pictures = new Set<string>();
  const add = (path: string, parent?: Page): void => {
    if (pages.has(path)) return;
    let source = generated.find((each) => each.path === path);
    if (!source && (path.startsWith("../") || !fs.existsSync(join(root, path)))) return;
    if (isPicture(path)) return void pictures.add(path);
    source ??= read(root, path);
    const tokens = parse(source);
    const title = tokens[0]?.tag === "h1" ? textOf(tokens[1]) : path;
    pages.set(path, { ...source, title, tokens, parent });
  };

  const followed = new Set<Page>();
  for (const start of [INDEX, HOME, ...filesBelow(root, "docs")]) {
    add(start);
    // The iteration also reaches the pages that it adds.
    for (const page of pages.values()) {
      if (followed.has(page)) continue;
      followed.add(page);
      for (const path of linksOf(page)) add(path, page);
    }
  }
  return { pages, pictures };
}
