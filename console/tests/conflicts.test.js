// A dialog changes only the state that it has shown.

import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, describe, test } from "node:test";
import { Tab, startBrowser } from "./browser.js";
import { Cluster, freePort } from "./cluster.js";

const MONITOR = { role: "monitor" };
const WRITER = { role: "writer", group: "sharded" };
const USERS = "/v1/auth/users";

describe("conflicts", () => {
  let cluster, node, browser, tab, page;
  before(async () => {
    cluster = await Cluster.start(1, { isSecure: true });
    [node] = cluster.nodes;
    browser = await startBrowser();
  });
  after(() => Promise.all([browser.close(), cluster.close()]));
  beforeEach(async () => {
    ({ page } = tab = await Tab.open(browser, node, "#/users"));
    tab.expected = /status of (401|404|412)|ERR_FAILED/;
    await tab.signIn(cluster.token);
    await tab.button("Add a user").waitFor();
  });
  afterEach(() => tab.close());

  const field = (label) => page.getByRole("dialog").getByLabel(label, { exact: true });
  const closed = () => page.getByRole("dialog").waitFor({ state: "detached" });
  const setUser = (name, ...grants) => node.ask("PUT", `${USERS}/${name}`, { grants });
  const grantsOf = async (name) => (await node.ask("GET", `${USERS}/${name}`)).grants;

  /** Sets the user, and opens one of its dialogs. */
  async function open(verb, name, ...grants) {
    await setUser(name, ...grants);
    await page.reload();
    await tab.button(`${verb} ${name}`).click();
  }

  /** The node applies the next request with this method, but the page gets no response. */
  async function loseResponse(method) {
    let isLost = false;
    await page.route("**/v1/**", async (route) => {
      if (isLost || route.request().method() !== method) return route.fallback();
      isLost = true;
      await route.fetch();
      return route.abort();
    });
  }

  test("Save does not restore a withdrawn grant, and the typed text stays", async () => {
    await open("Edit", "ann", MONITOR, WRITER);
    await setUser("ann", MONITOR);
    const typed = "monitor\nwriter sharded\nbackup";
    for (let attempt = 0; attempt < 2; ++attempt) {
      const refusal = page.waitForResponse((response) => response.status() === 412);
      await tab.submit(null, { Grants: typed });
      await refusal;
      await tab.sees("Somebody has changed the user ann");
    }
    assert.deepEqual(await grantsOf("ann"), [MONITOR]);
    assert.equal(await field("Grants").inputValue(), typed);
    assert.equal(await field("What is stored now").inputValue(), "monitor\n(0 tokens)");
    await tab.inspect("user-conflict");

    await setUser("ann");
    await field("Grants").fill("backup");
    await tab.button("Overwrite it").click();
    await page.waitForFunction((input) => input.value === "(0 tokens)",
      await field("What is stored now").elementHandle());
    assert.deepEqual(await grantsOf("ann"), []);
    await tab.button("Overwrite it").click();
    await closed();
    assert.deepEqual(await grantsOf("ann"), [{ role: "backup" }]);
  });

  test("Save does not bring back a removed user", async () => {
    await open("Edit", "bob", WRITER);
    await node.ask("DELETE", `${USERS}/bob`);
    await tab.submit(null);
    await tab.sees("Somebody has removed the user bob");
    assert.equal((await node.request("GET", `${USERS}/bob`)).status, 404);
    await tab.button("Create it again").click();
    await closed();
    assert.deepEqual(await grantsOf("bob"), [WRITER]);
  });

  test("Add does not replace a user, and Remove spares a namesake", async () => {
    await tab.button("Add a user").click();
    await setUser("cat", MONITOR);
    await tab.submit(null, { Name: "cat", Grants: "admin" });
    await tab.sees("This name is taken");
    await tab.act(null, { Name: "dan" });
    await tab.button("Remove cat").click();
    await node.ask("DELETE", `${USERS}/cat`);
    await setUser("cat", WRITER);
    await tab.submit(null, { confirm: "cat" });
    await tab.sees("Somebody has changed the user cat");
    assert.deepEqual(await grantsOf("cat"), [WRITER]);
  });

  test("a second attempt after a lost response succeeds", async () => {
    const twice = async (method, fields) => {
      await loseResponse(method);
      await tab.submit(null, fields);
      await tab.sees("The request may have been applied");
      await tab.submit(null);
      await closed();
    };
    await open("Edit", "eve", WRITER);
    await twice("PUT", { Grants: "monitor" });
    assert.deepEqual(await grantsOf("eve"), [MONITOR]);
    await open("Remove", "eve");
    await twice("DELETE", { confirm: "eve" });
    await node.ask("PUT", "/v1/kv/lost", "old");
    await tab.go("#/keys?key=lost");
    await tab.button("Edit").click();
    await twice("PUT", { Value: "new" });
    assert.equal(await node.ask("GET", "/v1/kv/lost"), "new");
  });

  test("a rule keeps a constraint that was added meanwhile", async () => {
    const path = "/v1/placement/rules/cold";
    await node.ask("PUT", path, { start: "x", voters: 1 });
    await tab.go("#/ranges");
    for (const [verb, fields, constraint] of [["Edit", { Priority: "5" }, "disk!=tape"],
      ["Delete", { confirm: "cold" }, "disk!=hdd"]]) {
      await tab.button(`${verb} rule cold`).click();
      const rule = await node.ask("PUT", path, { start: "x", constraints: [constraint] });
      await tab.submit(null, fields);
      await tab.sees("Somebody has changed the rule cold");
      assert.ok((await field("What is stored now").inputValue()).includes(constraint));
      assert.deepEqual(await node.ask("GET", path), rule);
      await tab.button("Close").click();
    }
  });

  test("a store keeps its newer limits, and a later group is not deleted", async () => {
    // A store that is being restored needs no client CA.
    const etcd = { port: await freePort(), restoring: true };
    await node.ask("POST", "/v1/groups?wait=60s", { id: 9, members: [1], etcd });
    await tab.go("#/groups?id=9");
    await tab.button("Change the limits").click();
    await node.ask("PATCH", "/v1/groups/9", { etcd: { quota_bytes: 9e9, requests_per_s: 50 } });
    await tab.submit(null, { "Quota in bytes": "3000000000" });
    await tab.sees("Somebody has changed store 9");
    assert.equal((await node.ask("GET", "/v1/groups/9")).etcd.quota_bytes, 9e9);
    await tab.button("Overwrite it").click();
    await closed();
    const { quota_bytes, requests_per_s } = (await node.ask("GET", "/v1/groups/9")).etcd;
    assert.deepEqual([quota_bytes, requests_per_s], [3e9, 50]);

    await page.getByRole("button", { name: /^Delete/ }).click();
    await node.ask("DELETE", "/v1/groups/9");
    await node.ask("POST", "/v1/groups?wait=60s", { id: 9, members: [1] });
    await tab.submit(null, { confirm: "group 9" });
    await tab.sees("Somebody has changed group 9");
    assert.equal((await node.ask("GET", "/v1/groups/9")).kind, "explicit");
  });
});
