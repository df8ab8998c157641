// No screen shows old data as current.

import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { Tab, startBrowser } from "./browser.js";
import { Cluster } from "./cluster.js";

/* global document, Event */

const BANNER = "This screen is out of date.";
const REFUSAL = { status: 503, contentType: "application/problem+json",
  json: { status: 503, code: "unavailable", title: "Unavailable", detail: "refused by the test" } };

describe("old data", () => {
  let browser, cluster, node;
  before(async () => {
    [browser, cluster] = await Promise.all([startBrowser(), Cluster.start(1)]);
    [node] = cluster.nodes;
    await node.ask("PUT", "/v1/feeds/billing", { prefix: "b" });
    await node.ask("PUT", "/v1/backups/save", { restore_point: new Date().toISOString() });
  });
  after(() => Promise.all([browser.close(), cluster.close()]));

  async function seesNoVerdict(tab) {
    await tab.sees(BANNER);
    await tab.sees("The state of the cluster is unknown");
    await tab.page.getByRole("banner").getByText(/^(unknown|offline)$/).waitFor();
    assert.equal(await tab.page.locator(".badge.good").count(), 0);
    assert.doesNotMatch(await tab.page.locator("main").textContent(),
      /is healthy|restore point is|tolerates|\d live/);
  }

  test("a secure node that returns alone is not called healthy", async (context) => {
    const secure = await Cluster.start(3, { isSecure: true, zones: ["a", "b", "c"] });
    context.after(() => secure.close());
    const [first, ...others] = secure.nodes;
    await first.ask("PUT", "/v1/auth/users/ann", { grants: [{ role: "monitor" }] });
    const { token } = await first.ask("POST", "/v1/auth/users/ann/tokens", {});
    await first.ask("PUT", "/v1/backups/save", { restore_point: new Date().toISOString() });
    const tab = await Tab.open(browser, first);
    tab.expected = /50[34]|net::ERR_/;
    await tab.page.getByLabel("Token").fill(token);
    await tab.button("Sign in").click();
    await tab.sees("The cluster is healthy");
    await Promise.all(secure.nodes.map((each) => each.kill()));
    await tab.sees("This node has not responded for");
    first.start();
    await tab.sees("This node has not responded for", { state: "detached" });
    await seesNoVerdict(tab);
    assert.equal(await tab.page.locator(".events").getByText(/^was /).count(), 0);
    await tab.inspect("outdated");
    for (const each of others) each.start();
    await tab.sees("The cluster is healthy");
    await tab.sees(BANNER, { state: "detached" });
    await tab.close();
  });

  test("a list of backups that is refused marks only itself on the overview", async (context) => {
    await node.ask("PUT", "/v1/backups/backup-1",
      { max_age: 1, restore_point: new Date(Date.now() - 60_000).toISOString() });
    context.after(() => node.ask("DELETE", "/v1/backups/backup-1"));
    const tab = await Tab.open(browser, node);
    tab.expected = /503/;
    const backups = tab.page.getByRole("region", { name: "Backups that need attention" });
    await backups.waitFor();
    await tab.page.route("**/v1/backups", (route) => route.fulfill(REFUSAL));
    await backups.getByText(/may no longer be true.*refused by the test/).waitFor();
    await backups.getByText("was stale").waitFor();
    assert.equal(await tab.page.getByText(BANNER).count(), 0);
    await tab.close();
  });

  test("a refresh that hangs withdraws the verdict", async () => {
    const tab = await Tab.open(browser, node);
    await tab.sees("The cluster is healthy");
    await tab.page.route("**/v1/health", () => {});
    await seesNoVerdict(tab);
    await tab.close();
  });

  test("a tab that was hidden is out of date until it has refreshed", async () => {
    const tab = await Tab.open(browser, node);
    await tab.sees("The cluster is healthy");
    const hide = (isHidden) => tab.page.evaluate((value) => {
      Object.defineProperty(document, "hidden", { value, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, isHidden);
    await hide(true);
    await seesNoVerdict(tab);
    await hide(false);
    await tab.sees("The cluster is healthy");
    await tab.close();
  });

  for (const [screen, path, text, badge] of [
    ["nodes", "nodes", "host=h1", "was live"],
    ["ranges", "ranges", "1 range"],
    ["groups", "groups", "1 group and the registry", "was ok"],
    ["groups?id=0", "groups/0", "Commit index", "was ok"],
    ["keys", "kv", "No keys here yet"],
    ["feeds", "feeds", "billing", "was active"],
    ["snapshots", "snapshots", "No snapshots"],
    ["backups", "backups", "Newest restore point", "was saved"],
    ["operations", "events", "empty state"],
  ]) {
    test(`${screen} is marked while /v1/${path} is refused`, async () => {
      const tab = await Tab.open(browser, node, `#/${screen}`);
      tab.expected = /503/;
      await tab.sees(text);
      await tab.page.route(({ pathname }) => pathname === `/v1/${path}`,
        (route) => route.fulfill(REFUSAL));
      await tab.sees(/This screen is out of date.*refused by the test/);
      if (badge) await tab.sees(badge);
      assert.equal(await tab.page.locator("main .badge.good").count(), 0);
      // The mark belongs to the screen, and does not follow the user to the next one.
      await tab.go("#/users");
      await tab.sees(BANNER, { state: "detached" });
      await tab.close();
    });
  }
});
