// Searches build/site for what users type, without a browser.

import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { finderOf } from "./finder_of";

/** A reader looks at this many results before trying other words. */
const RESULTS_READ = 3;

const find = finderOf("../build/site");

/** The expected result is a page, or a page and the beginning of an anchor. */
type Case = [query: string, expected: string];

function assertFound(cases: Case[]): void {
  assert.ok(cases.length >= 5, `only ${cases.length} queries were found`);
  const misses = cases.flatMap(([query, expected]) => {
    const urls = find(query).slice(0, RESULTS_READ).map(({ url }) => url);
    const isFound = urls.some((url) => url.startsWith(expected));
    return isFound ? [] : [`"${query}" should find ${expected}, but finds ${urls.join(" ")}`];
  });
  assert.ok(misses.length === 0, `${misses.join("\n")}\nSee "The search" in site/README.md.`);
}

/** What the first group of `pattern` matches in a file of the repository. */
const namesIn = (path: string, pattern: RegExp): string[] =>
  [...fs.readFileSync(`../${path}`, "utf8").matchAll(pattern)].map(([, name = ""]) => name);

test("each query of queries.txt finds its page", () => {
  const lines = fs.readFileSync("tests/queries.txt", "utf8").split("\n");
  assertFound(lines.filter((line) => /^[^#]/.test(line)).map((line) => {
    const [query, expected] = line.split(/ {2,}/);
    assert.ok(query && expected, `two spaces must separate the query from its page: ${line}`);
    return [query, expected];
  }));
});

test("every error code finds its row", () => {
  const cells = namesIn("docs/reference/errors.md", /^\| \d[\d, ]*\| (`.*?`) \|/gm);
  assertFound(cells.flatMap((cell) => {
    const codes = cell.match(/\w+/g) ?? [];
    return codes.map((code): Case => [code, `docs/reference/errors.html#term-${codes[0]}`]);
  }));
});

test("every flag of the server and of multiraftctl is found, also by its variable", () => {
  for (const [page, prefix] of [["flags", "MULTIRAFT_"], ["multiraftctl", "MULTIRAFTCTL_"]]) {
    const flags = namesIn(`docs/reference/${page}.md`, /^- `(--?\w[\w-]*)[^`]*`:/gm);
    assertFound(flags.flatMap((flag): Case[] => {
      const name = flag.replace(/^-+/, "");
      const expected = `docs/reference/${page}.html#term-${name}`;
      return [[flag, expected], [prefix + name.replaceAll("-", "_").toUpperCase(), expected]];
    }));
  }
});

test("every option of a command finds a definition of it", () => {
  const options = new Set(namesIn("docs/reference/commands.md", /^- `(--\w[\w-]*)/gm));
  assertFound([...options].map((option) =>
    [option, `docs/reference/commands.html#term-${option.slice(2)}`]));
});

test("every metric finds its definition", () => {
  assertFound(namesIn("docs/reference/metrics.md", /^- `(multiraft_\w+)/gm)
    .map((metric) => [metric, `docs/reference/metrics.html#term-${metric}`]));
});
