// A keyspace with more ranges than one page has, and with fences.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, afterEach, before, beforeEach, describe, test } from "node:test";
import { Tab, startBrowser } from "./browser.js";
import { Cluster, eventually } from "./cluster.js";

const keyOf = (number) => `k${String(number).padStart(3, "0")}`;

describe("many ranges", () => {
  let browser, cluster, node, tab, page;
  before(async () => {
    [browser, cluster] = await Promise.all([startBrowser(), Cluster.start(1)]);
    [node] = cluster.nodes;
    for (let first = 1; first < 420; first += 105) {
      await node.ask("POST", "/v1/ranges/split",
        { keys: Array.from({ length: 105 }, (_, i) => keyOf(first + i)) });
    }
    for (const [number, kib] of [[410, 900], [250, 400], [5, 100]]) {
      await node.ask("PUT", `/v1/kv/${keyOf(number)}`, randomBytes(kib * 768).toString("base64"));
    }
    await eventually(async () => (await node.ask("GET", "/v1/ranges/top")).largest.length >= 3,
      "the large ranges are measured");
  });
  after(() => Promise.all([browser.close(), cluster.close()]));
  beforeEach(async () => ({ page } = tab = await Tab.open(browser, node, "#/ranges")));
  afterEach(() => tab.close());

  const link = (name) => page.getByRole("link", { name, exact: true });
  const list = (name) => page.getByRole("region", { name, exact: true });
  const box = () => page.getByLabel("Find a key");
  const card = () => page.getByRole("region", { name: /^Range [^s]/ });

  async function enter(field, text) {
    await field.fill(text);
    await field.press("Enter");
  }

  test("pages have numbers, and lead forward and back", async () => {
    await tab.sees("Ranges 1 to 200 of 421");
    assert.ok(await tab.button("Previous").isDisabled());
    await link("Last").click();
    await tab.sees("Ranges 401 to 421 of 421");
    assert.ok(await tab.button("Next").isDisabled());
    await link("Previous").click();
    await tab.sees("Page 2 of 3");
    await link("Next").click();
    await tab.sees("Page 3 of 3");
    await enter(page.getByLabel("Go to page"), "1");
    await tab.sees("Page 1 of 3");
    await tab.go("#/ranges?page=99999999");
    await tab.sees("Page 3 of 3");
  });

  test("the largest ranges come from all pages, without loading those", async () => {
    const asked = [];
    page.on("request", (request) => asked.push(request.url()));
    await page.reload();
    const links = list("Largest ranges").getByRole("link");
    await links.nth(2).waitFor();
    assert.deepEqual((await links.allTextContents()).slice(0, 3),
      ["k410 … k411", "k250 … k251", "k005 … k006"]);
    const lists = new Set(asked.filter((url) => url.includes("/v1/ranges"))
      .map((url) => url.split("/v1/")[1]));
    assert.deepEqual([...lists].sort(), ["ranges/top", "ranges?limit=200&page=1"]);
    await links.first().click();
    await tab.sees("Page 3 of 3");
    await tab.sees("Range k410 … k411");
  });

  test("all pages have one scale", async () => {
    const levelOf = async (key) => parseInt(await page.getByRole("button", { name: `${key} …` })
      .evaluate((column) => column.style.getPropertyValue("--level")));
    const scale = () => page.locator(".legend li").first().textContent();
    assert.ok(await levelOf("k005") < 25, "the largest range of page 1 is a small one");
    const first = await scale();
    await link("Last").click();
    assert.equal(await levelOf("k410"), 100);
    assert.equal(await scale(), first);
  });

  test("the busiest range is listed, though it is on another page", async () => {
    const busiest = list("Busiest ranges").getByRole("link").first();
    await eventually(async () => {
      for (let i = 0; i < 20; ++i) await node.ask("PUT", "/v1/kv/k333", "v");
      return (await busiest.allTextContents())[0] === "k333 … k334";
    }, "the busiest range");
    await tab.sees("Page 1 of 3");
    await tab.inspect("many-ranges");
  });

  test("a found key does not select a range of another page", async () => {
    await enter(box(), "k300x");
    await tab.sees("Range k300 … k301");
    await tab.sees("Page 2 of 3");
    assert.equal(await box().inputValue(), "k300x");
    await link("First").click();
    await tab.sees("Page 1 of 3");
    assert.equal(await card().count(), 0);
    assert.equal(await box().inputValue(), "");
    await page.goBack();
    await tab.sees("Range k300 … k301");
    await page.getByRole("button", { name: "k399 …" }).click();
    await tab.sees("Range k399 … k400");
    assert.equal(await box().inputValue(), "");
    await tab.button("Merge").waitFor();
  });

  test("a fence is shown on the map, on the overview and with its keys", async () => {
    const { id } = await node.ask("POST", "/v1/fences", { start: "k005", end: "k025",
      holder: "ab12", note: "finish it with `multiraftctl backup rollback`" });
    const fences = list("Fences");
    await fences.getByText("(from k005 before k025) refuses writes").waitFor();
    await fences.locator("code").getByText("multiraftctl backup rollback").waitFor();
    assert.equal(await page.getByRole("button", { name: /, fenced$/ }).count(), 20);
    await tab.inspect("fences");
    await tab.go("#/");
    await tab.sees("The cluster works, but needs attention");
    await fences.getByText(`Fence ${id}`).waitFor();
    await tab.go("#/keys?prefix=k00&key=k005");
    await tab.sees("ETag");
    await fences.waitFor();
    assert.equal(await tab.button("Edit").count(), 0);
    await tab.go("#/keys?prefix=k25&key=k250");
    await tab.button("Edit").waitFor();
    assert.equal(await fences.count(), 0);
    await tab.go("#/keys?prefix=k00&key=k005");
    await fences.waitFor();
    await node.ask("DELETE", `/v1/fences/${id}?holder=ab12`);
    await tab.button("Edit").waitFor();
    assert.equal(await fences.count(), 0);
  });
});
