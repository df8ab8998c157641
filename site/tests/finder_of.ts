import fs from "node:fs";
import { join } from "node:path";
import { runInNewContext } from "node:vm";
import { type Finder, makeFinder } from "../src/search/finder";
import type { SearchData, SearchGlobals } from "../src/search/terms";

/** The search of a finished site, with the script that a browser would load. */
export function finderOf(site: string): Finder {
  const globals: SearchGlobals = {};
  runInNewContext(fs.readFileSync(join(site, "assets/search-index.js"), "utf8"), globals);
  return makeFinder(globals.multiraftSearch as SearchData);
}
