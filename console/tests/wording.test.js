// Names can be typed as they are shown, and messages say what has happened.

import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";
import { Tab, startBrowser } from "./browser.js";
import { Cluster } from "./cluster.js";

describe("wording", () => {
  let browser, cluster, node, tab, page;
  before(async () => {
    [browser, cluster] = await Promise.all([startBrowser(), Cluster.start(1, { isSecure: true })]);
    [node] = cluster.nodes;
  });
  after(() => Promise.all([browser.close(), cluster.close()]));
  afterEach(() => tab.close());

  async function open(hash, token = cluster.token) {
    ({ page } = tab = await Tab.open(browser, node, hash));
    await tab.signIn(token);
  }

  async function tokenOf(name, grants) {
    await node.ask("PUT", `/v1/auth/users/${name}`, { grants });
    return (await node.ask("POST", `/v1/auth/users/${name}/tokens`, {})).token;
  }

  for (const [what, key, shown] of [
    ["two spaces", "a  b", "a  b"],
    ["a no-break space", "a\u00a0b", "a\\xc2\\xa0b"],
    ["an emoji where it is cut", `${"a".repeat(39)}😀z`, "a".repeat(39)],
  ]) {
    test(`a key with ${what} is deleted by typing what the dialog shows`, async () => {
      await node.ask("PUT", `/v1/kv/${encodeURIComponent(key)}`, "v");
      await open(`#/keys?key=${encodeURIComponent(key)}`);
      await tab.button("Delete").click();
      assert.equal(await page.locator("dialog label code").innerText(), shown);
      await tab.act(null, { confirm: shown });
      await tab.sees("There is no such key");
    });
  }

  test("a value that was typed before a conflict survives closing the dialog", async () => {
    await node.ask("PUT", "/v1/kv/shared", "first");
    await open("#/keys?key=shared");
    tab.expected = /412/;
    await tab.button("Edit").click();
    await node.ask("PUT", "/v1/kv/shared", "theirs");
    await tab.submit(null, { Value: "mine" });
    await tab.sees("Somebody has changed");
    await tab.button("Close").click();
    await page.locator("pre").getByText("theirs").waitFor();
    await tab.button("Edit").click();
    await tab.button("Restore what I typed").click();
    await tab.act();
    assert.equal(await node.ask("GET", "/v1/kv/shared"), "mine");
    await tab.button("Edit").click();
    await page.getByRole("dialog").waitFor();
    assert.equal(await tab.button("Restore what I typed").count(), 0);
  });

  test("an existing group is not reported as created, and groups are counted alike", async () => {
    await node.ask("POST", "/v1/groups", { id: 7, members: [1] });
    await open("#/groups");
    await tab.act("Create a group", { Number: "7", Nodes: "1" });
    await tab.sees("Group 7 already exists, so nothing was created.");
    await tab.sees("2 groups and the registry");
    await tab.go("#/");
    await page.locator(".tile", { hasText: "Groups" }).getByText("2", { exact: true }).waitFor();
  });

  for (const [location, argument, place] of [
    ["db1:/var/my backups", "/var/my backups", "on db1"],
    ["s3://bucket/prod at https://s3.example.com", "s3://bucket/prod", "at https://s3.example.com"],
    ["s3://bucket/prod", "s3://bucket/prod", ""],
  ]) {
    test(`the location ${location} is shown as commands take it`, async () => {
      await node.ask("PUT", "/v1/backups/save",
        { location, restore_point: new Date().toISOString() });
      await open("#/backups");
      const shown = page.locator(".facts dd").first();
      assert.equal(await shown.locator("code").textContent(), argument);
      assert.equal(await shown.textContent(), `${argument} ${place}`.trim());
    });
  }

  test("a link to a forbidden key or screen says so", async () => {
    await open("#/keys?key=secret",
      await tokenOf("ann", [{ role: "reader", group: "sharded", prefix: "public/" }]));
    await tab.sees("You may not read this key.");
    await tab.go("#/nodes");
    await tab.sees("Your grants do not allow this screen.");
    await tab.go("#/nowhere");
    await tab.sees("There is no such screen.");
  });

  test("a user without grants is told so", async () => {
    await open("", await tokenOf("bob", []));
    await tab.sees("your user has no grants");
    assert.equal(await page.getByRole("heading").textContent(), "No access");
  });
});
