// Checks the finished HTML, so that the check also covers the layout and the generated pages.

import fs from "node:fs";
import { join, posix } from "node:path";
import { filesBelow } from "./collect";

export interface BrokenLink {
  file: string;
  problem: string;
}

/** Text cannot match these patterns, because its angle brackets are escaped. */
const REFERENCE = /<(\w+)\b[^<>]*\s(?:href|src)="([^"]*)"/g;
const ID = /<\w+\b[^<>]*\sid="([^"]*)"/g;

export function brokenLinks(site: string): BrokenLink[] {
  const files = new Map(filesBelow(site).map((file) => {
    const html = file.endsWith(".html") ? fs.readFileSync(join(site, file), "utf8") : "";
    return [file, { html, ids: new Set([...html.matchAll(ID)].map((match) => match[1])) }];
  }));

  const problemOf = (file: string, tag: string, url: string): string | undefined => {
    if (/^(\w+:|\/\/)/.test(url)) {
      return tag === "a" ? undefined : `${url} would be loaded from the network; add a copy`;
    }
    const [name, anchor] = url.split("#").map(decodeURIComponent);
    const path = name ? posix.join(posix.dirname(file), name) : file;
    const target = files.get(path);
    if (!target) return `there is no ${path}; link to a file of the repository`;
    return !anchor || target.ids.has(anchor) ? undefined : `${path} has no heading #${anchor}`;
  };

  return [...files].flatMap(([file, { html }]) =>
    [...html.matchAll(REFERENCE)].flatMap(([, tag = "", url = ""]) => {
      const problem = problemOf(file, tag, url);
      return problem ? [{ file, problem }] : [];
    }));
}
