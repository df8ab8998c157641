// Reads the tokens that markdown-it makes of a page.

import type { Token } from "markdown-it";

export const attributeOf = (token: Token | undefined, name: string): string =>
  String(token?.attrGet(name) ?? "");

/** The text of an inline token without its markup. */
export function textOf(inline: Token | undefined): string {
  return (inline?.children ?? []).map(({ type, content }) =>
    type.endsWith("break") ? " " : type === "html_inline" ? "" : content).join("");
}

export interface Cell {
  open: Token;
  inline: Token;
}

/** The cells of the table row that `tokens[i]` opens. */
export function cellsAt(tokens: Token[], i: number): Cell[] {
  const cells: Cell[] = [];
  // A cell has three tokens: its start, its text and its end.
  for (let at = i + 1; tokens[at]?.nesting === 1; at += 3) {
    cells.push({ open: tokens[at] as Token, inline: tokens[at + 1] as Token });
  }
  return cells;
}

/** The names in backquotes at the start of a text, and whether the text has nothing else. */
function leadingNames(inline: Token | undefined): { names: string[]; isWhole: boolean } {
  const names: string[] = [];
  for (const { type, content } of inline?.children ?? []) {
    if (type === "code_inline" && /^[-\w]/.test(content)) names.push(content);
    else if (!/^,?\s*(and|or)?\s*$/.test(content)) return { names, isWhole: false };
  }
  return { names, isWhole: true };
}

/**
 * The flags, codes or fields that a list item or a table row defines. These are the names with
 * which it begins, and those in a later cell that holds only names.
 */
export function namesAt(tokens: Token[], i: number): string[] {
  if (tokens[i]?.type === "list_item_open") return leadingNames(tokens[i + 2]).names;
  if (tokens[i]?.type !== "tr_open") return [];
  return cellsAt(tokens, i).map(({ inline }) => leadingNames(inline))
    .flatMap(({ names, isWhole }, column) => (column === 0 || isWhole ? names : []));
}
