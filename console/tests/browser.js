// A tab of Chromium that notices errors, and requests to other origins.

import assert from "node:assert/strict";
import fs from "node:fs";
import process from "node:process";
import axe from "axe-core";
import { build } from "esbuild";
import { chromium } from "playwright-core";
import { BUILD, DEADLINE_MS } from "./cluster.js";

/* global document, window */

/** A node may fall silent, or be removed, between the list of nodes and a question to it. */
const OTHER_NODE_IS_GONE = /status of (404|503).*[?&]node=/;

/** With CONSOLE_FROM_SOURCE=1, these replace the script and the styles that the server has. */
const { outputFiles: FROM_SOURCE = [] } = process.env.CONSOLE_FROM_SOURCE ? await build({
  entryPoints: [`${import.meta.dirname}/../src/main.tsx`],
  bundle: true, target: "es2022", outfile: "/console.js", write: false,
}) : {};

export function startBrowser() {
  const executablePath = process.env.CHROMIUM ?? process.env.PATH.split(":")
    .map((folder) => `${folder}/chromium`).find((path) => fs.existsSync(path));
  return chromium.launch({ executablePath, args: ["--disable-gpu", "--disable-quic",
    "--no-proxy-server", "--host-resolver-rules=MAP kv.example.com 127.0.0.1"] });
}

export class Tab {
  faults = [];
  /** Browsers report every failed request as an error; a test names those that it causes. */
  expected = /^$/;

  /** Given a browser, each tab has its own connections. The tabs of one context share them. */
  static async open(browser, node, hash = "") {
    const tab = new Tab();
    const page = tab.page = await browser.newPage({
      viewport: { width: 1360, height: 900 }, ignoreHTTPSErrors: true, reducedMotion: "reduce",
    });
    page.setDefaultTimeout(DEADLINE_MS);
    page.on("pageerror", (error) => tab.faults.push(error.stack));
    page.on("dialog", (dialog) => tab.faults.push(`a script ran: ${dialog.message()}`));
    page.on("request", (request) =>
      request.url().startsWith(`${node.url}/`) || tab.faults.push(`asked ${request.url()}`));
    page.on("console", (message) => {
      const text = `${message.text()} ${message.location().url}`;
      const isExpected = tab.expected.test(text) || OTHER_NODE_IS_GONE.test(text);
      if (message.type() === "error" && !isExpected) tab.faults.push(text);
    });
    for (const { path, text } of FROM_SOURCE) {
      const contentType = `text/${path.endsWith(".js") ? "javascript" : "css"}`;
      await page.route(`**/console${path}`, (route) => route.fulfill({ body: text, contentType }));
    }
    await page.goto(`${node.url}/${hash && `console/${hash}`}`);
    return tab;
  }

  async close() {
    await this.page.close();
    assert.deepEqual(this.faults, []);
  }

  go(hash) {
    return this.page.evaluate((to) => (window.location.hash = to), hash);
  }

  sees(text, options) {
    return this.page.getByText(text).first().waitFor(options);
  }

  button(name) {
    return this.page.getByRole("button", { name, exact: true });
  }

  async signIn(token) {
    await this.page.getByLabel("Token").fill(token);
    await this.button("Sign in").click();
  }

  /** Opens the dialog behind a button, fills its fields by their labels, and submits it. */
  async submit(name, fields = {}) {
    if (name) await this.button(name).click();
    const dialog = this.page.getByRole("dialog");
    for (const [label, value] of Object.entries(fields)) {
      const field = label === "confirm" ? dialog.locator("#confirm")
        : dialog.getByLabel(label, { exact: true });
      const isList = await field.evaluate((element) => element.tagName === "SELECT");
      await (isList ? field.selectOption(value) : field.fill(value));
    }
    await dialog.getByRole("button").last().click();
  }

  /** The same for an action that has to succeed. */
  async act(name, fields) {
    await this.submit(name, fields);
    await this.page.waitForFunction(() => !document.querySelector("dialog:not(:has(.notice))"));
    assert.deepEqual(await this.page.locator("dialog .notice").allTextContents(), []);
  }

  /** Checks what is shown in both colours and widths, and keeps pictures in build/console. */
  async inspect(name) {
    await this.page.evaluate(axe.source);
    for (const [colorScheme, width] of [["dark", 400], ["light", 400], ["dark", 1360],
      ["light", 1360]]) {
      await this.page.emulateMedia({ colorScheme });
      await this.page.setViewportSize({ width, height: 900 });
      await this.page.evaluate(() => new Promise((resolve) =>
        window.requestAnimationFrame(() => window.requestAnimationFrame(resolve))));
      const excess = await this.page.evaluate(() =>
        document.documentElement.scrollWidth - window.innerWidth);
      assert.ok(excess <= 0, `${name} is ${excess} px wider than ${width} px`);
      if (process.env.CONSOLE_PICTURES) {
        const path = `${BUILD}/console/${name}-${colorScheme}-${width}.png`;
        await this.page.screenshot({ path });
      }
      if ((colorScheme === "dark") !== (width === 400)) continue;
      const { violations } = await this.page.evaluate(() =>
        window.axe.run({ resultTypes: ["violations"] }));
      const serious = violations.filter(({ impact }) => ["serious", "critical"].includes(impact));
      assert.deepEqual(serious.map(({ id, nodes }) => [id, nodes[0].html, nodes[0].failureSummary]),
        [], `${name}, ${colorScheme}`);
    }
  }
}
