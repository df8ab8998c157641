// A page is named by the path of its source in the repository, such as docs/use/keys.md. The site
// has the same directories.

import { posix } from "node:path";

export const HOME = "README.md";
export const INDEX = "docs/README.md";

export interface Source {
  path: string;
  markdown: string;
  /** Set for a page that is generated from code: the link target of each name that it may use. */
  symbols?: ReadonlyMap<string, string>;
}

/** Something that the author of a page or the caller must change. */
export class Refusal extends Error {}

export interface Target {
  path: string;
  /** Empty, or begins with "#". */
  anchor: string;
}

export const isPicture = (path: string): boolean => /\.(svg|png|jpe?g)$/.test(path);

/** Returns nothing for a link to another site. `site:PATH` starts at the top of this one. */
export function resolve(from: string, href: string): Target | undefined {
  const [, scheme, name = "", anchor = ""] = /^(\w+:|\/\/)?([^#]*)(.*)$/s.exec(href) ?? [];
  if (scheme && scheme !== "site:") return undefined;
  if (!name) return { path: from, anchor };
  const path = posix.join(scheme ? "" : posix.dirname(from), decodeURI(name));
  return { path: path.replace(/\/$/, ""), anchor };
}

export function fileOf(path: string): string {
  if (isPicture(path)) return path;
  return `${path.replace(/(^|\/)README\.md$/, "$1index").replace(/\.md$/, "")}.html`;
}

/** All URLs are relative, so that the site works in any directory and without a server. */
export function urlOf(from: string, { path, anchor }: Target): string {
  if (path === from && anchor) return anchor;
  return encodeURI(posix.relative(`/${posix.dirname(from)}`, `/${fileOf(path)}`)) + anchor;
}
