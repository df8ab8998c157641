// Writes the pages, pictures and assets of the site.

import fs from "node:fs";
import { dirname, join, posix } from "node:path";
import nunjucks from "nunjucks";
import { collect, type Page } from "./collect";
import { brokenLinks } from "./links";
import { render } from "./markdown";
import { type Chapter, chaptersOf, type Item, itemOf } from "./navigation";
import { fileOf, INDEX, Refusal, type Source, urlOf } from "./page";
import { searchScript } from "./search/passages";
import { textOf } from "./tokens";

/** The bundles of this code are in site/generated. */
const SITE = dirname(import.meta.dirname);
const SEARCH_INDEX = "assets/search-index.js";
const ASSETS = {
  "assets/style.css": "theme/style.css",
  "assets/icon.svg": "../console/src/icon.svg",
  "assets/site.js": "generated/browser.js",
  "assets/minisearch-license.txt": "node_modules/minisearch/LICENSE.txt",
  "assets/stemmer-license.txt": "node_modules/stemmer/license",
};

export interface Input {
  /** The top of the repository. */
  root: string;
  generated: Source[];
  version: string;
}

/** What theme/layout.njk shows around the text of a page. */
function frameOf(page: Page, chapters: Chapter[]): object {
  const items = chapters.flatMap((chapter) => chapter.items);
  const current = itemOf(page, items);
  const position = items.findIndex(({ path }) => path === page.path);
  const link = (item: Item | undefined): object | undefined => item && {
    ...item,
    url: urlOf(page.path, { path: item.path, anchor: "" }),
    isCurrent: item === current,
  };
  const levels = page.symbols ? ["h2"] : ["h2", "h3"];
  return {
    title: page.title,
    top: posix.relative(`/${posix.dirname(page.path)}`, "/") || ".",
    isGenerated: Boolean(page.symbols),
    chapters: chapters.map(({ title, items }) => ({ title, items: items.map(link) })),
    previous: link(items[position - 1]),
    next: position < 0 ? undefined : link(items[position + 1]),
    outline: page.tokens.flatMap((token, i) =>
      token.type === "heading_open" && levels.includes(token.tag)
        ? [{ tag: token.tag, id: token.attrGet("id"), text: textOf(page.tokens[i + 1]) }]
        : []),
  };
}

function writeFile(path: string, content: string | Buffer): void {
  fs.mkdirSync(dirname(path), { recursive: true });
  fs.writeFileSync(path, content);
}

const copy = (from: string, to: string): void => writeFile(to, fs.readFileSync(from));

function write({ root, generated, version }: Input, out: string): number {
  const { pages, pictures } = collect(root, generated);
  const index = pages.get(INDEX);
  if (!index) throw new Refusal(`${root} has no ${INDEX}, from which the navigation is made`);
  const chapters = chaptersOf(index, pages);

  const theme = new nunjucks.Environment(new nunjucks.FileSystemLoader(join(SITE, "theme")),
    { autoescape: true, throwOnUndefined: true });
  for (const page of pages.values()) {
    const context = { version, frame: frameOf(page, chapters), content: render(page, page.tokens) };
    writeFile(join(out, fileOf(page.path)), theme.render("layout.njk", context));
  }
  for (const path of pictures) copy(join(root, path), join(out, path));
  for (const [to, from] of Object.entries(ASSETS)) copy(join(SITE, from), join(out, to));
  fs.writeFileSync(join(out, SEARCH_INDEX), searchScript(pages.values()));

  const sources = new Map([...pages.keys()].map((path) => [fileOf(path), path]));
  const broken = brokenLinks(out).map(({ file, problem }) => `${sources.get(file)}: ${problem}`);
  if (broken.length > 0) throw new Refusal(`broken links:\n${[...new Set(broken)].join("\n")}`);
  return pages.size;
}

/** Replaces `out` only if the new site has no broken link. Returns the number of pages. */
export function generate(input: Input, out: string): number {
  const isReplaceable = !fs.existsSync(out) || fs.existsSync(join(out, SEARCH_INDEX)) ||
    (fs.statSync(out).isDirectory() && fs.readdirSync(out).length === 0);
  if (!isReplaceable) throw new Refusal(`${out} is not an earlier site; choose a new directory`);
  fs.mkdirSync(dirname(out), { recursive: true });
  using work = fs.mkdtempDisposableSync(`${out}.`);
  const count = write(input, join(work.path, "site"));
  fs.rmSync(out, { recursive: true, force: true });
  fs.renameSync(join(work.path, "site"), out);
  return count;
}
