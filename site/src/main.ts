// The program behind scripts/site. Its arguments are ROOT OUT [SERVER].

import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { cppPages } from "./api/cpp";
import { goPages } from "./api/go";
import { type OpenApi, openApiPages } from "./api/openapi";
import { pythonPages } from "./api/python";
import { typescriptPages } from "./api/typescript";
import { generate } from "./generate";
import { Refusal } from "./page";

const [root = "", out = "", server] = process.argv.slice(2);
try {
  const document = server
    ? JSON.parse(execFileSync(server, ["-openapi"], { maxBuffer: 64 << 20 }).toString()) as OpenApi
    : undefined;
  const generated = openApiPages(document);
  for (const pagesOf of [pythonPages, typescriptPages, goPages, cppPages]) {
    generated.push(...await pagesOf(root));
  }
  // The first section of the changelog is always that of the current version.
  const changelog = fs.readFileSync(join(root, "CHANGELOG.md"), "utf8");
  const [, version = ""] = /^## (.*)/m.exec(changelog) ?? [];
  const count = generate({ root, generated, version }, out);
  console.log(`${count} pages; open ${join(out, "index.html")}`);
} catch (error) {
  if (!(error instanceof Refusal)) throw error;
  console.error(`scripts/site: ${error.message}`);
  process.exitCode = 1;
}
