// Parses source files with tree-sitter, so that the site needs no compiler of their languages.

import fs from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import treeSitter, { type Node } from "@vscode/tree-sitter-wasm";
import { Refusal } from "../page";

export type { Node };

export interface File {
  name: string;
  tree: Node;
}

/** The C++ grammar misses a type in the default argument `= {}`, but gets its extent right. */
function firstError(node: Node): Node | undefined {
  if (node.isError || (node.isMissing && node.parent?.text.trim() !== "{}")) return node;
  if (!node.hasError) return undefined;
  return node.children.map((child) => child && firstError(child)).find(Boolean) ?? undefined;
}

export async function parseFiles(
  language: string,
  directory: string,
  names: RegExp,
): Promise<File[]> {
  await treeSitter.Parser.init();
  const grammar = `@vscode/tree-sitter-wasm/wasm/tree-sitter-${language}.wasm`;
  const parser = new treeSitter.Parser();
  parser.setLanguage(
    await treeSitter.Language.load(createRequire(import.meta.url).resolve(grammar)));
  return fs.readdirSync(directory).filter((name) => names.test(name)).sort().map((name) => {
    const path = join(directory, name);
    const tree = parser.parse(fs.readFileSync(path, "utf8"))?.rootNode as Node;
    // Otherwise a declaration would be missing from the reference, and nobody would notice.
    const error = firstError(tree);
    if (error) {
      throw new Refusal(`${path}:${error.startPosition.row + 1}: tree-sitter cannot parse this ` +
        "line; write it differently, or update the grammar in site/package.json");
    }
    return { name, tree };
  });
}

export const childrenOf = (node: Node | null | undefined): Node[] =>
  (node?.namedChildren ?? []).filter((child) => child !== null);

export const field = (node: Node | null | undefined, name: string): Node | undefined =>
  node?.childForFieldName(name) ?? undefined;

export const nameOf = (node: Node | undefined): string => field(node, "name")?.text ?? "";

/** The text of `node` up to `end`, such as its body, without the indentation of its first line. */
export function headOf(node: Node, end?: Node): string {
  const text = node.text.slice(0, end && end.startIndex - node.startIndex);
  return text.replace(new RegExp(`^[ \t]{0,${node.startPosition.column}}`, "gm"), "").trim();
}

/** A comment at the end of a line belongs to what precedes it. */
export const isTrailing = (comment: Node): boolean =>
  comment.previousNamedSibling?.endPosition.row === comment.startPosition.row;

export function withoutMarkers(comment: string): string {
  return comment.startsWith("/*")
    ? comment.replace(/^\/\*+\s*|\s*\*\/$/g, "").replace(/^[ \t]*\* ?/gm, "")
    : comment.replace(/^\/\/+<? ?/, "");
}

/** The comments directly above a declaration, and the one at the end of its line. */
export function commentOf(node: Node, marker = /^/): string {
  const comments: Node[] = [];
  for (let below = node, above; (above = below.previousNamedSibling); below = above) {
    const isAdjacent = above.endPosition.row >= below.startPosition.row - 1;
    if (above.type !== "comment" || !isAdjacent || isTrailing(above)) break;
    comments.unshift(above);
  }
  const next = node.nextNamedSibling;
  if (next?.type === "comment" && isTrailing(next)) comments.push(next);
  return comments.filter(({ text }) => marker.test(text))
    .map(({ text }) => withoutMarkers(text)).join("\n");
}
