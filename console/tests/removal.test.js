// What the console says during and after the removal of a node.

import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { Tab, startBrowser } from "./browser.js";
import { Cluster, eventually } from "./cluster.js";

describe("the removal of a node", () => {
  let browser, cluster, node, tab, page;
  before(async () => {
    [browser, cluster] = await Promise.all(
      [startBrowser(), Cluster.start(3, { flags: ["-election_ms=3000"] })]);
    [node] = cluster.nodes;
    await node.ask("PUT", "/v1/placement", { paused: true });
    await node.ask("POST", "/v1/ranges/split", { keys: [..."bcdefghijklmnopqrst"] });
    await cluster.add();
    ({ page } = tab = await Tab.open(browser, node, "#/nodes"));
    tab.expected = /status of 50[34]/;
  });
  after(async () => {
    await Promise.allSettled([tab.close()]);
    await Promise.all([browser.close(), cluster.close()]);
    assert.deepEqual(tab.faults, []);
  });

  const region = (name) => page.getByRole("region", { name });

  test("the operation is followed, and its node offers neither Drain nor Remove", async () => {
    await tab.act("Remove node 3", { confirm: "node 3" });
    await region("Your operation").getByText("running", { exact: true }).waitFor();
    const row = page.getByRole("row", { name: /^Node 3/ });
    await row.getByText("leaving").waitFor();
    assert.equal(await row.getByRole("button").count(), 0);
    await region("Your operation").locator("code").getByText("multiraftctl range show").waitFor();
    assert.doesNotMatch(await page.locator("main").textContent(), /`/);
    await tab.inspect("removal");
  });

  test("health does not advise adding nodes", async () => {
    // The successor accepts no replica until it continues, which keeps the removal in progress.
    const successor = cluster.nodes[3].process;
    await tab.go("#/");
    await region("Health").getByText("Placement is paused, so resume it").waitFor();
    successor.kill("SIGSTOP");
    await node.ask("PUT", "/v1/placement", { paused: false });
    await region("Health").getByText("This is normal while node 3 is being removed").waitFor();
    successor.kill("SIGCONT");
    await eventually(async () => {
      assert.doesNotMatch(await region("Health").textContent(), /Add (suitable|a) node/);
      return await region("Your operation").getByText("done", { exact: true }).count() > 0;
    }, "the result of the removal");
  });

  test("its steps do not displace its result, and its exit is no warning", async () => {
    await tab.go("#/operations");
    const removal = region("Operations on nodes").getByRole("listitem").first();
    await removal.getByText("Remove node: node 3").waitFor();
    await removal.getByText("done", { exact: true }).waitFor();
    const moves = region("Moves and merges").getByRole("listitem");
    assert.equal(await moves.count(), 8);
    await tab.button("Show more").click();
    await moves.nth(15).waitFor();

    await tab.sees("node 3 was removed from the cluster");
    const lostContact = page.locator(".events li")
      .filter({ hasText: /Node (down|not reached) node=3/ });
    await tab.button("all").click();
    await lostContact.first().waitFor();
    await tab.button("notable").click();
    await lostContact.first().waitFor({ state: "detached" });
    await tab.go("#/");
    await region("Latest operations").getByText("Remove node: node 3").waitFor();
    await region("Latest events").getByRole("listitem").first().waitFor();
    assert.equal(await lostContact.count(), 0);
    await tab.inspect("removed");
    await page.getByRole("button", { name: "Dismiss" }).click();
    await region("Your operation").waitFor({ state: "detached" });
  });
});
