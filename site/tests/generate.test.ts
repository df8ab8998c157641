// The generator, on small manuals that the tests write.

import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { parseFiles } from "../src/api/syntax";
import { generate } from "../src/generate";
import { finderOf } from "./finder_of";

const scratch = fs.mkdtempSync(join(tmpdir(), "multiraft-site-"));
after(() => fs.rmSync(scratch, { recursive: true }));

class Manual {
  readonly root = fs.mkdtempSync(join(scratch, "manual "));
  readonly out = join(this.root, "out");

  build(files: Record<string, string>): this {
    const all = { "README.md": "# Home", "docs/README.md": "# Index", ...files };
    for (const [path, text] of Object.entries(all)) {
      fs.mkdirSync(dirname(join(this.root, path)), { recursive: true });
      fs.writeFileSync(join(this.root, path), text);
    }
    generate({ root: this.root, generated: [], version: "1.0" }, this.out);
    return this;
  }

  read(file: string): string {
    return fs.readFileSync(join(this.out, file), "utf8");
  }
}

test("every broken link is reported with its page, and the earlier site stays", () => {
  const manual = new Manual().build({ "docs/a.md": "# Earlier" });
  const links = [
    "[1](gone.md)", "[2](README.md#gone)", "[3](#absent)", "![4](gone.png)", "[5](../../up.md)",
    "![6](https://example.com/a.png)", "[7](site:api/gone.md)", "[8][name]", "[9](100%.md)",
    "[fine](https://example.com)", "\n[name]: named.md",
  ];
  const broken = { "docs/a.md": `# A\n${links.join("\n")}` };
  assert.throws(() => manual.build(broken), (error: Error) => {
    assert.deepEqual(error.message.split("\n").slice(1).map((line) => line.split(";")[0]), [
      "there is no docs/gone.html",
      "docs/index.html has no heading #gone",
      "docs/a.html has no heading #absent",
      "there is no docs/gone.png",
      "there is no up.html",
      "https://example.com/a.png would be loaded from the network",
      "there is no api/gone.html",
      "there is no docs/named.html",
      "there is no docs/100%.html",
    ].map((problem) => `docs/a.md: ${problem}`));
    return true;
  });
  assert.match(manual.read("docs/a.html"), /Earlier/);
});

test("a page that is added to the index appears in the navigation", () => {
  const manual = new Manual().build({
    "docs/README.md": "# Index\n## Use\n|a|b|\n|-|-|\n|[New](use/new.md)|see [this](b.md)|",
    "docs/use/new.md": "# A new page",
    "docs/b.md": "# Title of B",
  });
  const [navigation = ""] = /<p>Use<.*?<\/nav>/s.exec(manual.read("docs/b.html")) ?? [];
  assert.match(navigation, /<li><a href="use\/new.html">New</);
  assert.match(navigation, /"nested"><a href="b.html" aria-current="page">Title of B</);
});

test("pages mean what they mean on GitHub", () => {
  const manual = new Manual().build({
    "docs/a.md": [
      "# A", "## `-a_b`, C++ & [more](#a)", "## Twice", "## Twice", '<a id="old"></a>',
      "[1](#-a_b-c--more) [2](#twice-1) [3](#old) [4](../main.cc) [5](../src/)",
      "<!-- test: hidden -->", "{{ braces }} {% stay %} <script>", "    indented",
    ].join("\n\n"),
    "main.cc": "#include <vector>\n",
    "src/part.h": "",
  });
  const html = manual.read("docs/a.html");
  assert.match(html, /{{ braces }} {% stay %} &lt;script&gt;.*<pre><code>indented/s);
  assert.doesNotMatch(html, /test: hidden/);
  assert.match(manual.read("main.cc.html"), /&lt;vector&gt;/);
  assert.match(manual.read("src.html"), /part\.h/);
});

test("a picture links to its file, unless it is the text of another link", () => {
  const html = new Manual().build({
    "docs/a.md": "# A\n[![1](p.png)](README.md) ![2](p.png)",
    "docs/p.png": "",
  }).read("docs/a.html");
  assert.match(html, /<a href="index.html"><img [^>]*><\/a> <a href="p.png"[^>]*><img /);
});

test("the search finds each name of a row, and the words of a comment that is not shown", () => {
  const manual = new Manual().build({
    "docs/a.md": [
      "# A", "|status|codes|meaning|\n|-|-|-|\n|404|`gone`, `absent`|`Allow` is not set|",
      "## B", "<!-- search: aubergine -->", "An eggplant.",
    ].join("\n\n"),
  });
  const find = finderOf(manual.out);
  const urls = (query: string): string[] => find(query).map(({ url }) => url);
  assert.deepEqual(urls("404"), ["docs/a.html#term-gone"]);
  assert.equal(find("absent")[0]?.heading, "absent");
  assert.notEqual(find("Allow")[0]?.heading, "Allow");
  assert.deepEqual(urls("aubergine"), ["docs/a.html#b"]);
  assert.doesNotMatch(manual.read("docs/a.html"), /aubergine/);
});

test("a directory with other files is not replaced", () => {
  const manual = new Manual();
  assert.throws(() => manual.build({ "out/mine": "kept" }), /choose a new directory/);
  assert.equal(manual.read("mine"), "kept");
});

test("code that cannot be parsed is not left out silently", async () => {
  fs.writeFileSync(join(scratch, "bad.h"), "int fine();\nstruct ) {\n");
  await assert.rejects(parseFiles("cpp", scratch, /\.h$/), /bad\.h:2: /);
});
