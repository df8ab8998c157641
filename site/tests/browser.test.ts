// Uses build/site in Chromium: from files, and below a path of a web server.

import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, test, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import axe from "axe-core";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";

const FILES = pathToFileURL("../build/site/").href;
const PHONE = { width: 360, height: 640 };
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

/** Serves the site on loopback, and returns its URL. `scriptOf` can delay or damage the index. */
async function serve(
  t: TestContext, scriptOf = (whole: Buffer): Buffer | Promise<Buffer> => whole,
): Promise<string> {
  const server = http.createServer(async ({ url = "" }, response) => {
    const content = fs.readFileSync(new URL(url.replace("/some/path/", FILES)));
    if (url.endsWith(".svg")) response.setHeader("Content-Type", "image/svg+xml");
    response.end(url.endsWith("search-index.js") ? await scriptOf(content) : content);
  }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/some/path/`;
}

/** Waits until the middle of the element is in the window, with nothing on top of it. */
async function waitUntilInView(locator: Locator): Promise<void> {
  await locator.page().waitForFunction((element) => {
    const { x = 0, y = 0, width = 0, height = 0 } = element?.getBoundingClientRect() ?? {};
    return element?.contains(document.elementFromPoint(x + width / 2, y + height / 2));
  }, await locator.elementHandle());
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

test("a query without results says so, and markup in it stays text", () =>
  withTab(FILES, "docs/use/keys.html", async (page) => {
    for (const query of ["the", "(*", "__proto__ <img/src=x>"]) await search(page, query);
    assert.deepEqual(await search(page, "qqqqzzzz"), []);
    assert.match(await page.getByRole("status").innerText(), /^No results/);
  }));

test("a web server can serve the site below any path, and the keyboard is enough", async (t) => {
  const top = await serve(t);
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

test("Enter opens the first result even if the index is still loading", async (t) => {
  const pressed = Promise.withResolvers<void>();
  const top = await serve(t, (whole) => pressed.promise.then(() => whole));
  await withTab(top, "index.html", async (page) => {
    await page.getByRole("searchbox").fill("no_space");
    await page.keyboard.press("Enter");
    await page.getByRole("status").getByText("Loading").waitFor();
    pressed.resolve();
    await page.waitForURL(`${top}docs/reference/errors.html#term-no_space`);
  });
});

test("an index that cannot be loaded is reported, and Enter loads it again", async (t) => {
  let isMended = false;
  const top = await serve(t, (whole) => (isMended ? whole : Buffer.alloc(0)));
  await withTab(top, "index.html", async (page) => {
    await page.getByRole("searchbox").fill("no_space");
    await page.getByRole("status").getByText("Cannot load").waitFor();
    isMended = true;
    await page.keyboard.press("Enter");
    await page.waitForURL(/#term-no_space$/);
  });
});

test("the keyboard closes the results and opens them again", () =>
  withTab(FILES, "docs/concepts.html", async (page) => {
    await search(page, "snapshot");
    for (const [keys, isOpen] of [
      [["Escape"], false], [["ArrowDown"], true],
      [["Tab", "Escape"], false], [["ArrowDown"], true],
      [["Shift+Tab"], false], [["Tab"], true],
      [["Shift+Tab"], false], [["/"], true],
    ] as const) {
      for (const key of keys) await page.keyboard.press(key);
      assert.equal(await page.locator("#site-results").isVisible(), isOpen, keys.join());
    }
    await page.locator("#site-hits a").last().press("Tab");
    assert.equal(await page.locator("#site-results").isVisible(), false);
    assert.equal(await page.getByRole("searchbox").inputValue(), "snapshot");
  }));

test("Back returns to the query and its results, also within one page", async () => {
  for (const file of ["index.html", "docs/reference/errors.html"]) {
    await withTab(FILES, file, async (page) => {
      await search(page, "no_space");
      await page.keyboard.press("Enter");
      await page.waitForURL(/#term-no_space$/);
      assert.equal(await page.locator("#site-results").isVisible(), false);
      await page.goBack();
      await page.getByRole("status").getByText("for “no_space”").waitFor();
      await page.keyboard.press("ArrowDown");
      assert.equal(await page.locator("#site-hits a:focus").count(), 1);
    });
  }
});

test("the tables of errors and routes fit the window, and leave room for their sentences", () =>
  withTab(FILES, "index.html", async (page) => {
    for (const file of ["errors", "http"]) {
      await page.goto(`${FILES}docs/reference/${file}.html`);
      for (const width of [1400, 1000, PHONE.width]) {
        await page.setViewportSize({ width, height: 900 });
        const faults = await page.locator(".table").evaluateAll((all) => all.flatMap((box) => {
          const isSqueezed = (cell: HTMLElement): boolean =>
            cell.innerText.length > 150 && cell.offsetWidth < 0.4 * box.clientWidth;
          const last = [...box.querySelectorAll<HTMLElement>("td:last-child")];
          const isFaulty = box.scrollWidth > box.clientWidth || last.some(isSqueezed);
          return isFaulty ? [box.querySelector("td")?.innerText] : [];
        }));
        assert.deepEqual(faults, [], `${file} at ${width} px`);
      }
    }
  }));

test("the list of headings can be reached from the end of a page, at every width", async () => {
  for (const width of [1400, 1280, PHONE.width]) {
    await withTab(FILES, "docs/reference/commands.html", async (page) => {
      await page.setViewportSize({ width, height: 640 });
      await page.locator("footer").scrollIntoViewIfNeeded();
      await page.keyboard.press("/");
      await page.keyboard.type("feed");
      await page.keyboard.press("Escape");
      await waitUntilInView(page.locator("footer"));
      if (width <= 1280) await page.getByRole("button", { name: "On this page" }).press("Enter");
      await page.getByRole("navigation", { name: "On this page" })
        .getByRole("link", { name: "feed create" }).click();
      await waitUntilInView(page.locator("#feed-create"));
      assert.equal(await page.locator(":popover-open").count(), 0);
    });
  }
});

test("a phone's menu opens at the current page, and gives way to Escape and to a search", () =>
  withTab(FILES, "docs/reference/errors.html", async (page) => {
    await page.setViewportSize(PHONE);
    await page.reload();
    const button = page.getByRole("button", { name: "Menu" });
    const menu = page.getByRole("navigation", { name: "Manual" });
    await button.click();
    await waitUntilInView(menu.locator("[aria-current]"));
    await page.keyboard.press("Escape");
    await menu.waitFor({ state: "hidden" });

    await button.click();
    await search(page, "no_space");
    await page.locator("#site-hits a").first().click();
    await menu.waitFor({ state: "hidden" });
    await waitUntilInView(page.locator("#term-no_space"));
  }));

test("a picture leads to its full size", () =>
  withTab(FILES, "docs/operate/console.html", async (page) => {
    await page.locator("main img").first().click();
    await page.waitForURL(/\/docs\/pictures\/\w+\.png$/);
  }));

test("a phone has a menu, and both colour schemes are accessible", () =>
  withTab(FILES, "index.html", async (page) => {
    await page.setViewportSize(PHONE);
    await page.getByRole("button", { name: "Menu" }).click();
    await page.getByRole("navigation")
      .getByRole("link", { name: "Snapshots", exact: true }).click();
    await page.waitForURL(/use\/snapshots\.html$/);
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), PHONE.width);
    await page.evaluate(axe.source);
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      const { violations } = await page.evaluate<axe.AxeResults>(
        'axe.run({ preload: false, resultTypes: ["violations"] })');
      assert.deepEqual(violations.filter(({ impact }) => impact !== "minor")
        .map(({ id, nodes }) => [id, nodes[0]?.html]), [], colorScheme);
    }
  }));
