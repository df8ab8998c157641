// An editor stores what the user has changed, and nothing else.

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { after, afterEach, before, beforeEach, describe, test } from "node:test";
import { Tab, startBrowser } from "./browser.js";
import { Cluster, freePort } from "./cluster.js";

const CRLF_TEXT = "text with CRLF line ends";

describe("editors", () => {
  let cluster, node, browser, tab, page;
  before(async () => {
    cluster = await Cluster.start(1, { flags: ["-etcd=127.0.0.1"] });
    [node] = cluster.nodes;
    await node.ask("POST", "/v1/groups?wait=60s", { id: 7, members: [1] });
    browser = await startBrowser();
  });
  after(() => Promise.all([browser.close(), cluster.close()]));
  beforeEach(async () => ({ page } = tab = await Tab.open(browser, node, "#/keys")));
  afterEach(() => tab.close());

  const baseOf = (group) => (group ? `/v1/groups/${group}` : "/v1");
  const stored = async (key, group) =>
    (await node.ask("GET", `${baseOf(group)}/kv?prefix=${key}`)).items[0];
  const field = (label) => page.getByRole("dialog").getByLabel(label, { exact: true });
  const shown = () => Promise.all([field("Value").inputValue(), field("Written as").inputValue()]);

  /** Stores a value, given with one character per byte, and opens its editor. */
  async function edit(key, bytes, { ttl, group = "" } = {}) {
    const value_base64 = Buffer.from(bytes, "latin1").toString("base64");
    await node.ask("POST", `${baseOf(group)}/txn`, { then: [{ put: { key, value_base64, ttl } }] });
    const item = await stored(key, group);
    await tab.go(`#/keys?key=${key}${group && `&group=${group}`}`);
    await page.getByRole("region", { name: key, exact: true })
      .getByRole("button", { name: "Edit" }).click();
    return item;
  }

  test("a text keeps its Windows line ends", async () => {
    await edit("windows", "a=1\r\n");
    assert.deepEqual(await shown(), ["a=1\n", CRLF_TEXT]);
    await field("Written as").selectOption("hex");
    assert.deepEqual(await shown(), ["61 3d 31 0d 0a", "hex"]);
    await field("Written as").selectOption("text");
    assert.deepEqual(await shown(), ["a=1\n", CRLF_TEXT]);
    await tab.act(null, { Value: "a=1\nb=2\n" });
    assert.equal((await stored("windows")).value, "a=1\r\nb=2\r\n");
  });

  test("choosing hex converts the text", async () => {
    await edit("word", "tea");
    await tab.act(null, { Value: "cafe", "Written as": "hex" });
    assert.equal((await stored("word")).value, "cafe");
  });

  test("a value that is not text stays in hex, and the editor says why", async () => {
    for (const [key, bytes, hex] of [["binary", "\xca\xfe", "ca fe"], ["zero", "\0", "00"],
      ["mixed", "\r\n\n", "0d 0a 0a"], ["return", "a\r", "61 0d"]]) {
      await edit(key, bytes);
      await tab.sees("can only be edited in hex");
      await field("Written as").selectOption("text");
      await page.locator("dialog .notice").getByText("can only be edited in hex").waitFor();
      assert.deepEqual(await shown(), [hex, "hex"]);
      await tab.button("Close").click();
    }
  });

  test("an untouched value is not written", async () => {
    for (const [key, ttl] of [["permanent", undefined], ["expiring", 600]]) {
      const item = await edit(key, "\xef\xbb\xbf\nsame", { ttl });
      await tab.act(null, { "Written as": "hex" });
      assert.deepEqual(await stored(key), item);
    }
  });

  test("an untouched time to live does not depend on the browser's clock", async () => {
    await page.clock.setSystemTime(Date.now() + 600_000);
    for (const group of ["", "7"]) {
      const key = `lease${group}`;
      const { expires_at } = await edit(key, "old", { ttl: 600, group });
      await tab.act(null, { Value: "new" });
      const item = await stored(key, group);
      assert.deepEqual([item.value, item.expires_at], ["new", expires_at]);
    }
  });

  test("a time to live can be changed and removed", async () => {
    const { expires_at } = await edit("longer", "v", { ttl: 600 });
    await tab.act(null, { "Time to live": "6000" });
    assert.ok(Date.parse((await stored("longer")).expires_at) > Date.parse(expires_at) + 5_000_000);
    await edit("forever", "v", { ttl: 600 });
    await tab.act(null, { "Time to live": "" });
    assert.equal((await stored("forever")).expires_at, undefined);
  });

  test("keeping the time to live does not overwrite another client's change", async () => {
    await edit("shared", "old", { ttl: 600 });
    await node.ask("PUT", "/v1/kv/shared", "theirs");
    await tab.submit(null, { Value: "mine" });
    await tab.sees("Somebody has changed this key");
    assert.equal((await stored("shared")).value, "theirs");
  });

  test("only the changed limits of a store are sent", async () => {
    await node.ask("POST", "/v1/groups?wait=60s",
      { id: 9, members: [1], etcd: { port: await freePort() } });
    await tab.go("#/groups?id=9");
    await tab.button("Change the limits").click();
    const request = page.waitForRequest((each) => each.method() === "PATCH");
    await tab.act(null, { "Compact after seconds": "300" });
    assert.deepEqual((await request).postDataJSON(), { etcd: { compact_after_s: 300 } });
    assert.equal((await node.ask("GET", "/v1/groups/9")).etcd.compact_after_s, 300);
  });

  test("a store's limits for transactions and requests are shown and changed", async () => {
    await tab.go("#/groups");
    await tab.act("Create an etcd store",
      { Number: "10", Port: String(await freePort()), "Operations per transaction": "5000" });
    await tab.go("#/groups?id=10");
    await tab.sees("5,000");
    await tab.sees("1.5 MiB");
    await tab.act("Change the limits", { "Bytes per request": "4194304" });
    await tab.sees("4.0 MiB");
    const { etcd } = await node.ask("GET", "/v1/groups/10");
    assert.deepEqual([etcd.max_txn_ops, etcd.max_request_bytes], [5_000, 4_194_304]);
  });
});
