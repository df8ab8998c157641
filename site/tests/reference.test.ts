// Compares the references in build/site with what each language's own tools know.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import ts from "typescript";

const read = (page: string): string => fs.readFileSync(`../build/site/api/${page}.html`, "utf8");

function headings(...pages: string[]): string[] {
  const found = pages.map(read).join("").matchAll(/<h[2-4] id="[^"]*">(.*?)<a /g);
  return [...found].map(([, text = ""]) => text);
}

function assertListed(names: string[], listed: string[]): void {
  assert.ok(names.length > 100, `only ${names.length} names were found`);
  assert.deepEqual(names.filter((name) => !listed.includes(name)), []);
}

test("Python: every public attribute is listed", () => {
  const program = `
import multiraft
for name in multiraft.__all__:
    print(name)
    for base in getattr(multiraft, name).__mro__:
        is_listed_elsewhere = base.__name__ != name and base.__name__ in multiraft.__all__
        if base.__module__.startswith("multiraft") and not is_listed_elsewhere:
            print(*(f"{name}.{each}" for each in vars(base) if each[0] != "_"))`;
  const names = execFileSync("python3", ["-B", "-c", program], { cwd: "../clients/python/src" });
  assertListed(names.toString().trim().split(/\s+/), headings("python", "python-asyncio"));
});

test("Go: every type, function and method of `go doc` is listed", () => {
  const text = execFileSync("go", ["doc", "-all"], { cwd: "../clients/go" }).toString();
  const found = text.matchAll(/^(?:type|func) (?:\(\w+ \*?(\w+)\) )?(\w+)/gm);
  assertListed([...found].map(([, type, name]) => (type ? `${type}.` : "") + name), headings("go"));
});

test("TypeScript: every export and public member is listed, and no internal one", () => {
  const index = "../clients/typescript/src/index.ts";
  const program = ts.createProgram([index], { noLib: true, types: [] });
  const checker = program.getTypeChecker();
  const module = checker.getSymbolAtLocation(program.getSourceFile(index) as ts.Node) as ts.Symbol;
  const names = { public: [] as string[], internal: [] as string[] };
  for (const alias of checker.getExportsOfModule(module)) {
    const { name, members } = checker.getAliasedSymbol(alias);
    names.public.push(name);
    members?.forEach((member) => {
      if (!(member.flags & ts.SymbolFlags.ClassMember) || !/^[a-z]/.test(member.name)) return;
      const modifiers = ts.getCombinedModifierFlags(member.valueDeclaration as ts.Declaration);
      const isInternal = modifiers & ts.ModifierFlags.NonPublicAccessibilityModifier ||
        member.getJsDocTags().some((tag) => tag.name === "internal");
      names[isInternal ? "internal" : "public"].push(`${name}.${member.name}`);
    });
  }
  const listed = headings("typescript");
  assertListed(names.public, listed);
  assert.deepEqual(names.internal.filter((name) => listed.includes(name)), []);
});

test("C++: every doc comment outside the private parts is shown", () => {
  const letters = (text: string): string => text.replace(/[^a-zA-Z]/g, "");
  for (const header of fs.readdirSync("../include/multiraft")) {
    const shown = letters(read(`cpp/${header}`).replace(/<[^>]*>|&\w+;/g, ""));
    const text = fs.readFileSync(`../include/multiraft/${header}`, "utf8")
      .replace(/^ (private|protected):.*?^};|^namespace internal.*?^}/gms, "");
    const comments = text.match(/\/\/\/.*|\/\/ -- .*/g) ?? [];
    assert.deepEqual(comments.filter((line) => !shown.includes(letters(line))), [], header);
  }
});
