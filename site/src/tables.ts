// Tells the style sheet what the columns of a table hold, which CSS cannot find out by itself.

import type { Token } from "markdown-it";
import { type Cell, cellsAt, textOf } from "./tokens";

/** A column holds sentences if its cells have at least this many words on average. */
const PROSE_WORDS_MIN = 4;
/** The characters that fit on a line of a phone, and those that the padding of a cell costs. */
const PHONE_CHARACTERS = 40;
const PADDING_CHARACTERS = 3;

const longestWord = (cell: Cell | undefined): number =>
  Math.max(...textOf(cell?.inline).split(" ").map(({ length }) => length));

/** Names in backquotes do not count. */
const wordCount = (cell: Cell | undefined): number =>
  (cell?.inline.children ?? []).filter(({ type }) => type === "text")
    .flatMap(({ content }) => content.match(/\p{L}+/gu) ?? []).length;

function describe(table: Token, rows: Cell[][]): void {
  const [head = [], ...body] = rows;
  const prose = head.filter((_, column) =>
    body.reduce((sum, row) => sum + wordCount(row[column]), 0) >= PROSE_WORDS_MIN * body.length);
  const narrowest = head.reduce((sum, _, column) =>
    sum + PADDING_CHARACTERS + Math.max(...rows.map((row) => longestWord(row[column]))), 0);
  if (prose.length === 0 && narrowest <= PHONE_CHARACTERS) return;
  table.attrSet("class", "wide");
  table.attrSet("style", `--columns: ${head.length}`);
  for (const { open } of prose) open.attrSet("class", "prose");
  head.forEach((heading, column) => {
    const label = textOf(heading.inline);
    for (const { open } of body.flatMap((row) => row[column] ?? [])) {
      if (label) open.attrSet("data-label", label);
      if (prose.length > 0 && !prose.includes(heading)) open.attrSet("class", "names");
    }
  });
}

export function describeTables(tokens: Token[]): void {
  let start = 0;
  let rows: Cell[][] = [];
  tokens.forEach(({ type }, i) => {
    if (type === "table_open") [start, rows] = [i, []];
    else if (type === "tr_open") rows.push(cellsAt(tokens, i));
    else if (type === "table_close") describe(tokens[start] as Token, rows);
  });
}
