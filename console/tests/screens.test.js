// Every screen and action, on an open cluster.

import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, describe, test } from "node:test";
import { gzipSync } from "node:zlib";
import { Tab, startBrowser } from "./browser.js";
import { Cluster, eventually, freePort } from "./cluster.js";

const HOSTILE = `<img src=x onerror=alert(1)>"'&amp;\u202e`;

describe("an open cluster", () => {
  let cluster, node, browser, tab, page;
  before(async () => {
    cluster = await Cluster.start(3, { flags: ["-election_ms=4000", "-history_max_mb=1"] });
    await cluster.add(["-etcd=127.0.0.1"]);
    [node] = cluster.nodes;
    browser = await startBrowser();
  });
  after(() => Promise.all([browser.close(), cluster.close()]));
  beforeEach(async () => ({ page } = tab = await Tab.open(browser, node)));
  afterEach(() => tab.close());

  const put = (key, value) => node.ask("PUT", `/v1/kv/${encodeURIComponent(key)}`, value);
  const read = (key) => node.ask("GET", `/v1/kv/${encodeURIComponent(key)}`);
  const ranges = async () => (await node.ask("GET", "/v1/ranges")).ranges;
  const columns = () =>
    page.getByRole("group", { name: "Ranges in key order" }).getByRole("button");

  test("the page is small, and forbids foreign scripts", async () => {
    const response = await page.reload();
    assert.equal(page.url(), `${node.url}/console/`);
    assert.match(response.headers()["content-security-policy"],
      /script-src 'self';.*frame-ancestors 'none'/);
    let bytes = 0;
    for (const file of ["", "console.js", "console.css", "icon.svg"]) {
      bytes += gzipSync((await node.request("GET", `/console/${file}`)).text).length;
    }
    assert.ok(bytes > 20_000 && bytes < 100_000, `${bytes} bytes`);
    assert.equal((await node.request("GET", "/")).status, 404);
  });

  test("the overview shows health and the requests to other nodes", async () => {
    await tab.sees("The cluster is healthy");
    await tab.sees("4 live");
    const figure = page.getByRole("region", { name: "Requests" }).locator(".figure");
    await eventually(async () => {
      await cluster.nodes[1].ask("PUT", "/v1/kv/load", "1");
      return parseFloat(await figure.textContent()) > 0;
    }, "a rate");
    await tab.inspect("overview");
  });

  test("keys are browsed, created, edited, followed and deleted", async () => {
    await node.ask("POST", "/v1/batch", { ops: Array.from({ length: 300 }, (_, i) =>
      ({ put: { key: `orders/${1000 + i}`, value: `{"id":12345678901234567890,"n":[${i}]}` } })) });
    await put("zoo/a", "1");
    await page.getByRole("link", { name: "Keys" }).click();
    await tab.sees("zoo/");
    await page.getByRole("link", { name: "orders/" }).click();
    await page.getByRole("link", { name: "Next" }).click();
    await page.getByRole("link", { name: "1100" }).click();
    await tab.sees('"id": 12345678901234567890');
    await tab.inspect("keys");
    await tab.button("hex").click();
    await tab.sees("7b 22 69 64");

    await tab.act("Create a key", { Key: "orders/0", Value: "a\nb", "Time to live": "600" });
    assert.equal(await read("orders/0"), "a\nb");
    await put("orders/0", "from elsewhere");
    await tab.sees("from elsewhere");
    await tab.button("Edit").click();
    await put("orders/0", "theirs");
    tab.expected = /412/;
    await tab.submit(null, { Value: "mine" });
    await tab.sees("Somebody has changed this key");
    await tab.inspect("conflict");
    assert.equal(await read("orders/0"), "theirs");
    await tab.button("Close").click();
    await page.getByRole("region", { name: "Value" }).getByText("theirs").waitFor();
    await tab.act("Edit", { "Written as": "hex", Value: "6d 69" });
    await page.getByRole("region", { name: "Value" }).getByText(/^mi$/).waitFor();
    await tab.act("Delete", { confirm: "0" });
    await tab.sees("There is no such key.");
  });

  test("hostile text stays text", async () => {
    await put(`x/${HOSTILE}`, `<script>alert(1)</script>${"w".repeat(5000)}`);
    await node.ask("PUT", `/v1/kv/x/%FF%00${"%FE".repeat(4092)}`, "\r\n");
    await node.ask("POST", "/v1/ranges/split", { keys: [`x/${HOSTILE}`] });
    await tab.go("#/keys?prefix=x%2F");
    await page.getByRole("link", { name: "&amp;\\xe2\\x80\\xae" }).click();
    await tab.sees("<script>alert(1)</script>");
    await tab.inspect("hostile");
    await page.getByRole("link", { name: "\\xff\\x00" }).click();
    await tab.sees("2 B");
    await tab.act("Edit");
    assert.equal(await node.ask("GET", `/v1/kv/x/%FF%00${"%FE".repeat(4092)}`), "\r\n");
    await tab.act("Create a key", { Key: "..", Value: "dots" });
    await tab.sees("dots");
    await tab.go("#/ranges");
    await columns().last().click();
    await tab.sees("Range x/<img src=x");
    assert.equal(await page.locator("main img, main script").count(), 0);
  });

  test("ranges are split, moved and merged, under rules", async () => {
    await tab.go("#/ranges");
    // The rule with a mistake; and a range that is asked for while it is merged away.
    tab.expected = /400.*rules|404.*ranges\/\d/;
    await tab.act("Pause");
    await tab.sees("Paused.");
    const count = (await ranges()).length;
    await tab.act("Split at a key", { "First key of the new range": "m" });
    await columns().nth(count).waitFor();
    await columns().first().click();
    await page.keyboard.press("ArrowRight");
    await tab.sees("Range m …");
    await tab.inspect("ranges");
    await tab.button("load").click();
    const members = async () => (await ranges())[1].members.map(({ id }) => id);
    await eventually(async () => (await members()).length === 3, "no move is under way");
    const before = await members();
    await tab.act("Move");
    await eventually(async () => !(await members()).includes(before[0]), "the replica has moved");
    await page.keyboard.press("Escape");
    await columns().first().click();
    await tab.act("Merge");
    await eventually(async () => await columns().count() === count, "the merge is shown");
    await tab.act("Resume");

    await tab.submit("Add a rule", { Name: "fast", "From key": "zz", Constraints: "<b>" });
    await tab.sees("LABEL=VALUE");
    await tab.submit(null, { Constraints: "host!=h9" });
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await tab.act("Edit rule fast", { Priority: "3" });
    assert.equal((await node.ask("GET", "/v1/placement/rules/fast")).priority, 3);
    await tab.act("Delete rule fast", { confirm: "fast" });
    await tab.sees("host!=h9", { state: "detached" });
  });

  test("a group is created, changed and deleted", async () => {
    await tab.go("#/groups");
    // Without the node that serves the page, so that everything has to be forwarded.
    await tab.act("Create a group", { Number: "7", Nodes: "2, 3" });
    await tab.inspect("groups");
    await page.getByRole("link", { name: "Group 7" }).click();
    await tab.act("Add a member", { Node: "4", Role: "learner" });
    await tab.sees("replicate");
    await tab.inspect("group");
    await tab.act("Promote node 4");
    await tab.act("Make leader node 4");
    await page.getByRole("row", { name: /^Node 4.* leader replicate/ }).waitFor();
    await tab.act("Remove node 2", { confirm: "node 2" });
    await tab.button("Remove node 2").waitFor({ state: "detached" });
    await page.getByRole("link", { name: "Browse its keys" }).click();
    await tab.sees("No keys here yet");
    await tab.act("Create a key", { Key: "k", Value: "in seven" });
    assert.equal(await node.ask("GET", "/v1/groups/7/kv/k?forward=1"), "in seven");
    await tab.go("#/groups?id=7");
    await tab.button("Delete the group").click();
    assert.ok(await tab.button("Delete").isDisabled());
    await tab.inspect("danger");
    tab.expected = /404.*groups\/7/; // A request for it may be under way.
    await tab.act(null, { confirm: "group 7" });
    await tab.sees("1 group and the registry");
  });

  test("an etcd store is created, shown and changed", async () => {
    const port = await freePort();
    await tab.go("#/groups");
    await tab.act("Create an etcd store", { Number: "9", Nodes: "3, 4", Port: String(port) });
    await tab.sees(`etcd, port ${port}`);
    await page.getByRole("link", { name: "Group 9" }).click();
    await tab.sees(`http://127.0.0.1:${port}`);
    assert.equal(await page.getByRole("link", { name: "Browse its keys" }).count(), 0);
    await tab.act("Change the limits", { "Compact after seconds": "300" });
    await tab.sees("after 5 min");
    await tab.inspect("store");
    assert.equal((await node.ask("GET", "/v1/groups/9")).etcd.compact_after_s, 300);
    await tab.go("#/groups");
    await node.ask("DELETE", "/v1/groups/9");
  });

  test("an operation is shown and cancelled; events are filtered", async () => {
    await node.ask("POST", "/v1/groups", { id: 8, members: [1, 2, 3] });
    cluster.nodes[3].process.kill("SIGSTOP");
    const { operation } =
      await node.ask("POST", "/v1/groups/8/members?wait=0s&force=true", { id: 4 });
    await tab.go("#/operations");
    await page.getByRole("progressbar", { name: `operation ${operation}` }).waitFor();
    await tab.inspect("operations");
    await tab.act(`Cancel operation ${operation}`);
    cluster.nodes[3].process.kill("SIGCONT");
    await page.getByRole("listitem").filter({ hasText: `operation ${operation},` })
      .getByText("cancelled", { exact: true }).waitFor();
    await page.getByLabel("Filter events").fill("EMPTY state");
    await eventually(async () => await page.locator(".events li").count() === 1, "one event");
    await page.getByLabel("Filter events").fill("at term");
    await tab.sees("No event matches");
    await tab.button("all").click();
    await tab.sees("is leader at term");
  });

  test("snapshots are listed, and can be released", async () => {
    await page.getByRole("link", { name: "Snapshots" }).click();
    await tab.sees("No snapshots");
    await node.ask("POST", "/v1/snapshots", { start: "m", end: "p" });
    await tab.sees("from m before p");
    await tab.inspect("snapshots");
    const { snapshots: [{ number }] } = await node.ask("GET", "/v1/snapshots");
    await tab.act(`Release ${number}`);
    await tab.sees("No snapshots");
  });

  test("feeds show their state, their lag and their share of the limit", async () => {
    await page.getByRole("link", { name: "Feeds" }).click();
    await tab.sees("No feeds yet");
    // Each feed has a range of its own, in which it may keep 1 MiB.
    await node.ask("PUT", "/v1/placement", { paused: true });
    await node.ask("POST", "/v1/ranges/split", { keys: ["m", "q"] });
    const feeds = {
      billing: [{ prefix: HOSTILE }, `${HOSTILE}1`, 4_096],
      middle: [{ start: "m", end: "p" }, "n", 700 * 1_024],
      search: [{ prefix: "s" }, "s", 3_000 * 1_024],
    };
    for (const [name, [span, key, bytes]] of Object.entries(feeds)) {
      await node.ask("PUT", `/v1/feeds/${name}`, span);
      for (const value of ["a".repeat(bytes), "b"]) await put(key, value);
    }
    const cells = (name, ...texts) => Promise.all(texts.map((text) =>
      page.getByRole("row").filter({ hasText: name }).getByText(text).waitFor()));
    await cells("billing", "active", /^4\.\d KiB$/, /^[1-9]\d* s$/, "up to 1 %");
    await cells("middle", "from m before p", "lagging", "up to 69 %");
    await cells("search", /^lost$/, /^–$/, "exceeded -history_max_mb");
    assert.deepEqual((await node.ask("GET", "/v1/health")).lagging_feeds, ["middle"]);
    await tab.sees("must begin again");
    await tab.sees("Each range keeps at most 1.0 MiB");
    await tab.inspect("feeds");
    for (const name of Object.keys(feeds)) await node.ask("DELETE", `/v1/feeds/${name}`);
    await node.ask("PUT", "/v1/placement", { paused: false });
  });

  test("a lagging feed counts the feeds that fill its range with it", async () => {
    await node.ask("PUT", "/v1/placement", { paused: true });
    const kib = { ta: 400, tb: 440, tc: 160 };
    for (const [name, amount] of Object.entries(kib)) {
      await node.ask("PUT", `/v1/feeds/${name}`, { prefix: name });
      for (const value of ["a".repeat(amount * 1_024), "b"]) await put(name, value);
    }
    await tab.go("#/feeds");
    await page.getByRole("row", { name: /^ta .*lagging.*over 50 %, up to 9[89] %/ }).waitFor();
    for (const name of Object.keys(kib)) await node.ask("DELETE", `/v1/feeds/${name}`);
    await node.ask("PUT", "/v1/placement", { paused: false });
  });

  test("backups show their restore points and their last error", async () => {
    await page.getByRole("link", { name: "Backups" }).click();
    await tab.sees("No backups yet");
    const point = new Date(Date.now() - 3 * 3_600_000).toISOString();
    const oldest = new Date(Date.now() - 5 * 86_400_000).toISOString();
    await node.ask("PUT", "/v1/backups/backup-1", {
      location: "s3://bucket/<b>prod", max_age: 300, period: { oldest, newest: point },
      base_at: oldest, groups: [{ id: "7" }], error: "the bucket is <b>full",
    });
    await node.ask("PUT", "/v1/backups/backup-2", {
      follower: "ab12", checks: { agent_version: 7 },
    });
    const card = page.getByRole("region", { name: "backup-1" });
    for (const text of ["stale", "s3://bucket/<b>prod", "3 h ago; limit 5 min", "5 days ago",
      "7: not saved yet", "the bucket is <b>full"]) await card.getByText(text).first().waitFor();
    await tab.sees("starting");
    await tab.inspect("backups");
    await tab.go("#/");
    await tab.sees("The newest restore point is 3 h old.");
    await tab.sees("multiraftctl backup list");
    for (const name of ["backup-1", "backup-2"]) await node.ask("DELETE", `/v1/backups/${name}`);
  });

  test("nodes are drained and removed", async () => {
    await tab.go("#/users");
    await tab.sees("This cluster is open");
    await tab.go("#/nodes");
    await tab.sees("host=h4");
    await tab.sees("unreachable for", { state: "detached" });
    await tab.act("Drain node 2");
    await tab.sees("draining");
    await tab.inspect("nodes");
    await tab.act("Undrain node 2");
    await tab.act("Remove node 4", { confirm: "node 4" });
    await tab.sees("host=h4", { state: "detached" });
  });

  test("-console=false turns it off", async () => {
    const plain = await cluster.add(["-console=false"]);
    assert.match((await plain.request("GET", "/console/")).text, /"status":404.*-console=false/);
  });
});
