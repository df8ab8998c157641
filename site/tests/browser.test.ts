// Uses build/site in Chromium: from files, and below a path of a web server.

import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import axe from "axe-core";
import { type Browser, chromium, type Page } from "playwright-core";

const FILES = pathToFileURL("../build/site/").href;
let browser: Browser;

before(async () => {
  const executablePath = process.env.CHROMIUM ?? process.env.PATH?.split(":")
    .map((directory) => `${directory}/chromium`).find((path) => fs.existsSync(path));
  const args = ["--disable-gpu", "--disable-quic", "--no-proxy-server"];
  browser = await chromium.launch({ executablePath, args });
});
after(() => browser.close());

/** Fails on an error of the page, and on a request for anything outside the site. */
async function withTab(top: string, file: string, use: (page: Page) => Promise<void>) {
  const page = await browser.newPage({ viewport: { width: 1400, height: 900 } });
  const faults: string[] = [];
  page.on("pageerror", (error) => faults.push(error.message));
  page.on("console", (message) => message.type() === "error" && faults.push(message.text()));
  page.on("request", (request) => request.url().startsWith(top) || faults.push(request.url()));
  await page.goto(top + file);
  await use(page);
  await page.close();
  assert.deepEqual(faults, []);
}

/** Returns the URLs of the results that fit on a small screen. */
async function search(page: Page, query: string): Promise<string[]> {
  await page.getByRole("searchbox").fill(query);
  await page.getByRole("status").getByText(`for “${query}”`).waitFor();
  const urls = await page.locator("#site-hits a").evaluateAll((links) =>
    links.map((link) => link.getAttribute("href") ?? ""));
  return urls.slice(0, 5);
}

test("a search finds an option of each library, and leads to its description", () =>
  withTab(FILES, "index.html", async (page) => {
    for (const [query, url, description] of [
      ["python take_over", "python.html#Keyspace.feed", "replaces the other one"],
      ["tokenFile", "typescript.html#ClientOptions.tokenFile", "The path of a file with the token"],
      ["WithTimeout", "go.html#WithTimeout", "limits each call"],
      ["log_segment_bytes", "cpp/options.h.html#Options.log_segment_bytes", "at least 13 MiB"],
    ] as const) {
      assert.ok((await search(page, query)).includes(`${FILES}api/${url}`), query);
      await page.locator(`#site-hits a[href$="${url}"]`).click();
      await page.waitForURL(`${FILES}api/${url}`);
      const box = await page.locator(":target ~ p", { hasText: description }).first().boundingBox();
      assert.ok(box && box.y > 0 && box.y < 900, `the description of ${query} is not in view`);
    }
  }));

// The searches of Doxygen, Sphinx and MkDocs have all missed identifiers with underscores.
test("a search understands identifiers, parts of them, word forms and typing errors", () =>
  withTab(FILES, "docs/use/keys.html", async (page) => {
    for (const [query, expected] of [
      ["-dead_after_s", /flags\.html#term-dead_after_s/],
      ["dead_af", /flags\.html#term-dead_after_s/],
      ["segment_bytes", /Options\.log_segment_bytes/],
      ["typescript if_absent", /PutOptions\.ifAbsent/],
      ["Idempotency-Key", /reference\/http\.html/],
      ["how do I remove a node?", /#remove-a-node/],
      ["undo a deletion", /operate\/undo\.html/],
      ["transactoin", /use\/transactions\.html/],
    ] as const) {
      assert.match((await search(page, query)).join("\n"), expected, query);
    }
    for (const query of ["the", "(*", "__proto__ <img/src=x>"]) await search(page, query);
    assert.deepEqual(await search(page, "qqqqzzzz"), []);
  }));

test("a web server can serve the site below any path, and the keyboard is enough", async (t) => {
  const server = http.createServer(({ url = "" }, response) => {
    const file = new URL(url.replace("/some/path/", FILES));
    if (url.endsWith(".svg")) response.setHeader("Content-Type", "image/svg+xml");
    response.end(fs.readFileSync(file));
  }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const top = `http://127.0.0.1:${(server.address() as AddressInfo).port}/some/path/`;
  await withTab(top, "docs/use/keys.html", async (page) => {
    await page.keyboard.press("/");
    await page.keyboard.type("PutOptions");
    await page.getByRole("status").getByText("for “PutOptions”").waitFor();
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Enter");
    await page.waitForURL(`${top}api/typescript.html#PutOptions`);
    await page.locator(":target + pre").getByRole("link", { name: "TtlOptions" }).click();
    await page.waitForURL(/#TtlOptions$/);
  });
});

test("a phone has a menu, and both colour schemes are accessible", () =>
  withTab(FILES, "index.html", async (page) => {
    await page.setViewportSize({ width: 400, height: 800 });
    await page.getByRole("button", { name: "Menu" }).click();
    await page.getByRole("navigation").getByRole("link", { name: "Snapshots" }).click();
    await page.waitForURL(/use\/snapshots\.html$/);
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 400);
    await page.evaluate(axe.source);
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      const { violations } = await page.evaluate<axe.AxeResults>(
        'axe.run({ preload: false, resultTypes: ["violations"] })');
      assert.deepEqual(violations.filter(({ impact }) => impact !== "minor")
        .map(({ id, nodes }) => [id, nodes[0]?.html]), [], colorScheme);
    }
  }));
