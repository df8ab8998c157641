// The console when the cluster is secure, broken or large.

import assert from "node:assert/strict";
import console from "node:console";
import { after, before, describe, test } from "node:test";
import { Tab, startBrowser } from "./browser.js";
import { Cluster, eventually } from "./cluster.js";

/* global document, MutationObserver */

describe("hard settings", () => {
  let browser;
  before(async () => (browser = await startBrowser()));
  after(() => browser.close());

  async function start(context, size, options) {
    const cluster = await Cluster.start(size, options);
    context.after(() => cluster.close());
    return cluster;
  }

  test("a secure cluster offers what the user may do", async (context) => {
    const cluster = await start(context, 3, { isSecure: true, flags: ["-election_ms=4000"] });
    const [node] = cluster.nodes;
    await node.ask("PUT", "/v1/kv/orders/1", "paid");
    await node.ask("PUT", "/v1/kv/secret", "s");
    const admin = await Tab.open(browser, node, "#/users");
    await admin.sees("Sign in");
    await admin.inspect("sign-in");
    await admin.signIn(cluster.token);
    await admin.act("Add a user", { Name: "ann", Grants: "reader sharded orders/" });
    await admin.page.getByRole("link", { name: "ann" }).click();
    await admin.submit("Create a token");
    const token = await admin.page.getByLabel("Token", { exact: true }).inputValue();
    await admin.button("Close").click();
    await admin.sees("never");
    await admin.inspect("users");

    const ann = await Tab.open(browser, cluster.nodes[1]);
    await eventually(async () => (await cluster.nodes[1].ask("GET", "/v1/auth/users/ann")).tokens,
      "node 2 knows the token");
    await ann.signIn(token);
    await ann.page.getByRole("link", { name: "orders/" }).click();
    await ann.page.getByRole("link", { name: "1", exact: true }).click();
    await ann.sees("paid");
    const screens = () => ann.page.getByRole("navigation", { name: "Screens" }).getByRole("link");
    assert.deepEqual(await screens().allTextContents(), ["Keys"]);
    assert.equal(await ann.button("Edit").count() + await ann.button("Create a key").count(), 0);

    await admin.act("Edit ann", { Grants: "writer sharded orders/\nmonitor" });
    await ann.act("Edit", { Value: "sent" });
    await node.ask("POST", "/v1/snapshots", {});
    for (const prefix of ["orders/1", "orders/2"]) {
      await eventually(async () =>
        (await node.request("POST", "/v1/snapshots", { prefix }, token)).status < 300, prefix);
    }
    await screens().getByText("Snapshots").click();
    const holders = ann.page.getByRole("region", { name: "Table of holders" });
    await holders.getByRole("row", { name: /^ann 2 / }).waitFor();
    await holders.getByRole("row", { name: /^built-in admin 1 / }).waitFor();
    await screens().getByText("Nodes").click();
    await ann.sees("host=h3");
    assert.equal(await ann.button("Drain node 1").count(), 0);
    await screens().getByText("Overview").click();
    await ann.sees("The cluster is healthy");
    await ann.page.getByRole("region", { name: "Errors" }).getByText(/^0 per second/).waitFor();

    ann.expected = /401/;
    await admin.page.getByRole("button", { name: "Revoke" }).click();
    await admin.act(null, { confirm: "ann" });
    await ann.sees("was revoked");
    admin.expected = /404.*users\/ann\/tokens/;
    await admin.act("Remove ann", { confirm: "ann" });
    await admin.sees("only the built-in admin");
    await admin.button("Sign out").click();
    await admin.sees("Sign in");
    await Promise.all([admin.close(), ann.close()]);
  });

  test("it works without a quorum, and outlives its node", async (context) => {
    const cluster = await start(context, 3, { flags: ["-suspect_s=2", "-gone_s=4"] });
    const [first, second, third] = cluster.nodes;
    const tab = await Tab.open(browser, first);
    tab.expected = /50[34]|net::ERR_/;
    await tab.sees("The cluster is healthy");
    await third.kill();
    await tab.sees("Dead nodes: 3");
    await tab.sees("multiraftctl node remove 3");
    await second.kill();
    await tab.sees(/You see what it knew \d+ s ago.*unreachable nodes: 2, 3/);
    await tab.sees("2 dead");
    await tab.inspect("no-quorum");
    for (const [screen, text] of [["nodes", "unreachable for"], ["groups", "leaderless"],
      ["operations", "Events of this node"], ["keys", "cannot serve"], ["ranges", "1 range"]]) {
      await tab.go(`#/${screen}`);
      await tab.sees(text);
    }
    await first.kill();
    await tab.sees("This node has not responded for");
    await tab.sees("1 range");
    await tab.inspect("offline");
    for (const node of cluster.nodes) node.start();
    await tab.go("#/");
    await tab.sees("The cluster is healthy");
    assert.equal(await tab.page.getByText("has not responded for").count(), 0);
    await tab.close();
  });

  test("no banner of an outage appears above the word healthy", async (context) => {
    const [first, ...others] = (await start(context, 3)).nodes;
    const tab = await Tab.open(browser, first);
    tab.expected = /50[34]|net::ERR_/;
    await tab.sees("The cluster is healthy");
    // This sees every state of the page, however short.
    await tab.page.evaluate(() => new MutationObserver(() => {
      const text = document.body.textContent;
      if (/no contact with a majority|has not responded/.test(text) && /is healthy/.test(text)) {
        throw new Error(`a contradiction: ${text}`);
      }
    }).observe(document.body, { subtree: true, childList: true, characterData: true }));
    await Promise.all(others.map((node) => node.kill()));
    await tab.sees("no contact with a majority");
    await tab.page.waitForResponse((each) => each.url().endsWith("/v1/backups") && !each.ok());
    await tab.sees("Part of the cluster is unavailable");
    await tab.sees("This screen is out of date", { state: "detached" });
    for (const node of others) node.start();
    await tab.sees("The cluster is healthy");
    await first.kill();
    await tab.sees("This node has not responded");
    await tab.close();
  });

  test("it shows which zone may fail, and which one is down", async (context) => {
    const [node, , third] = (await start(context, 4,
      { zones: ["a", "b", "c", "a"], flags: ["-suspect_s=2", "-gone_s=4"] })).nodes;
    const tab = await Tab.open(browser, node);
    await tab.sees("The cluster tolerates the failure of any one zone");
    await node.ask("POST", "/v1/groups?wait=60s", { id: 7, members: [1, 2, 4] });
    await tab.sees("would lose their majority with zone a: group 7");
    await tab.sees("multiraftctl -g 7 member set 1,2,3");
    const rows = tab.page.getByRole("region", { name: "Table of zones" }).getByRole("row");
    await rows.filter({ hasText: "1, 4" }).getByText("1 group may stop").waitFor();
    await rows.getByText("all groups continue").nth(1).waitFor();
    assert.equal(await rows.locator(".badge.good").count(), 3);

    // A drain must not hide that the node is dead.
    await node.ask("POST", "/v1/nodes/3/drain?wait=0s");
    await third.kill();
    await tab.sees("Zone c is down.");
    const badges = await rows.locator(".badge").evaluateAll((all) =>
      all.map((badge) => `${badge.className}: ${badge.textContent}`));
    assert.deepEqual(badges, ["badge good: up", "badge good: up", "badge bad: down"]);
    assert.equal(await rows.last().getByText("all groups continue").count(), 0);
    const latest = tab.page.getByRole("region", { name: "Latest events" });
    await latest.getByText("node 3 is dead").waitFor();
    assert.doesNotMatch(await latest.textContent(), /at term|MsgVote|to configuration/);
    await tab.inspect("zones");

    await tab.go("#/ranges");
    await tab.sees("1 range");
    const titles = await tab.page.locator(".map-nodes :is(.map-zone, strong)").allTextContents();
    assert.deepEqual(titles.map((title) => title.trim()),
      ["Zone a", "Node 1", "Node 4", "Zone b", "Node 2", "Zone c down", "Node 3"]);
    await tab.go("#/nodes");
    await tab.page.getByRole("cell", { name: "Zone c down" }).waitFor();
    await tab.go("#/groups?id=0");
    await tab.page.getByRole("row", { name: /^Node 3.* unreachable/ }).waitFor();
    await tab.go("#/groups");
    await tab.sees("3 (unreachable)");
    await tab.button("Create a group").click();
    assert.equal(await tab.page.getByLabel("Nodes", { exact: true }).inputValue(), "1, 2, 4");
    await tab.close();
  });

  test("ten thousand groups scroll and filter", async (context) => {
    const [node] = (await start(context, 1)).nodes;
    const numbers = (count) => Array.from({ length: count }, (_, i) => i + 2);
    await node.ask("POST", "/v1/groups?wait=120s",
      numbers(9_998).map((id) => ({ id, members: [1] })));
    const tab = await Tab.open(browser, node, "#/groups");
    await tab.sees("9,999 groups and the registry");
    await tab.page.getByRole("region", { name: "Table of groups" })
      .evaluate((box) => box.scrollTo(0, box.scrollHeight));
    await tab.sees("Group 9999");
    assert.ok(await tab.page.getByRole("row").count() < 60);
    await tab.page.getByRole("searchbox").fill("777");
    await tab.sees("11 of 9,999 groups");

    await tab.go("#/");
    await tab.sees("9,999 ok");
    await measureOverview(tab, node);
    await tab.close();
  });
});

/** With CONSOLE_COST=SECONDS: prints the node's processor time with and without the overview. */
async function measureOverview(tab, node) {
  const seconds = Number(globalThis.process.env.CONSOLE_COST ?? 0);
  if (seconds === 0) return;
  const used = async () => Number(
    /^process_cpu_seconds_total (.*)$/m.exec((await node.request("GET", "/metrics")).text)[1]);
  const share = async () => {
    const before = await used();
    await tab.page.waitForTimeout(seconds * 1_000);
    return `${(100 * (await used() - before) / seconds).toFixed(2)} %`;
  };
  await share();
  const open = await share();
  await tab.page.goto("about:blank");
  console.log(`of a core with the overview open: ${open}, closed: ${await share()}`);
  await tab.page.goto(`${node.url}/console/`);
}
