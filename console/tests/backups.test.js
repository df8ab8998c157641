// What the console says about backups and their agents.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { after, afterEach, before, beforeEach, describe, test } from "node:test";
import { Tab, startBrowser } from "./browser.js";
import { BIN, Cluster, eventually } from "./cluster.js";

describe("backups", () => {
  let browser, cluster, node, tab;
  before(async () => {
    [browser, cluster] = await Promise.all([startBrowser(), Cluster.start(1, { isSecure: true })]);
    [node] = cluster.nodes;
  });
  after(() => Promise.all([browser.close(), cluster.close()]));
  beforeEach(async () => {
    tab = await Tab.open(browser, node, "#/backups");
    await tab.page.getByLabel("Token").fill(cluster.token);
    await tab.button("Sign in").click();
  });
  afterEach(async () => {
    await tab.close();
    for (const { name } of await records()) await node.ask("DELETE", `/v1/backups/${name}`);
  });

  const records = async () => (await node.ask("GET", "/v1/backups")).backups;
  const badge = (state) =>
    tab.page.locator("main .badge").getByText(state, { exact: true }).waitFor();

  /** Starts an agent, and returns the function that stops it with a signal. */
  async function follow(context, location) {
    const security = `${cluster.folder}/security`;
    const agent = spawn("setpriv", ["--pdeathsig", "KILL", "--", `${BIN}/multiraftctl`,
      "--endpoints", node.url, "--cacert", `${security}/ca.crt`,
      "--token-file", `${security}/admin.token`,
      "backup", "follow", `${cluster.folder}/${location}`], { stdio: "ignore" });
    const stop = async (signal) => agent.kill(signal) && await once(agent, "exit");
    context.after(() => stop("SIGKILL"));
    await eventually(async () => (await records())[0]?.restore_point, "a restore point");
    return stop;
  }

  function report(more) {
    const now = new Date().toISOString();
    return node.ask("PUT", "/v1/backups/backup-1", { follower: "ab12", location_id: "cd34",
      max_age: 300, period: { oldest: now, newest: now }, checks: { agent_version: 99 },
      ...more });
  }

  /** Reports like a running agent until the page shows this text, however long that takes. */
  const reportUntil = (more, place, text) => eventually(async () =>
    await report(more) && await place.getByText(text).count() > 0, String(text));

  test("the oldest and the newest point are not presented as one period", async () => {
    const ago = (seconds) => new Date(Date.now() - 1_000 * seconds).toISOString();
    await report({ period: { oldest: ago(900), newest: ago(0) }, checks: { gap_count: 4,
      gaps: [{ from: ago(700), until: ago(400) }, { from: ago(90), until: ago(30) }] } });
    const gaps = tab.page.getByRole("region", { name: "Gaps" });
    await gaps.getByText("4 gaps without restore points").waitFor();
    assert.match((await gaps.getByRole("listitem").allTextContents()).join("|"),
      /to .*\(60 s\)\|.* to .*\(5 min\)\|and 2 earlier; see multiraftctl backup inspect$/);
    await tab.inspect("gaps");
  });

  for (const [signal, state] of [["SIGTERM", "no agent"], ["SIGKILL", "not reporting"]]) {
    test(`an agent that has ended with ${signal} is shown as "${state}"`, async (context) => {
      const stop = await follow(context, signal);
      await badge("active");
      await stop(signal);
      await badge(state);
      await tab.sees("multiraftctl backup follow");
      await tab.inspect(`backups-${signal}`);
    });
  }

  test("an agent is failing from its first error", async () => {
    assert.deepEqual((await report({ error: "the bucket is full" })).problems, []);
    const badges = tab.page.locator("main .badge");
    await reportUntil({ error: "the bucket is full" }, badges, /^failing$/);
    await reportUntil({ error: "" }, badges, /^active$/);
  });

  test("a single copy needs no agent, and has no gaps", async () => {
    await node.ask("PUT", "/v1/backups/save", { restore_point: new Date().toISOString() });
    await badge("saved");
    assert.doesNotMatch(await tab.page.locator("main").textContent(), /agent|gaps/);
  });

  test("the overview shows a backup in trouble, and no routine requests", async (context) => {
    await (await follow(context, "overview"))("SIGTERM");
    await node.ask("PUT", "/v1/feeds/billing", { prefix: "b" });
    await tab.go("#/");
    const latest = tab.page.getByRole("region", { name: "Latest events" });
    await latest.getByText("PUT /v1/feeds/billing").waitFor();
    assert.doesNotMatch(await latest.textContent(), /groups\/\d+\/backup|feeds\/backup-|\/cut/);
    const trouble = tab.page.getByRole("region", { name: "Backups that need attention" });
    await trouble.getByText("no agent", { exact: true }).waitFor();
    await reportUntil({ error: "the bucket is full" }, trouble, "the bucket is full");
    await tab.inspect("overview-backups");
    await tab.go("#/operations");
    await tab.button("all").click();
    await tab.sees("GET /v1/groups/0/backup");
  });
});
