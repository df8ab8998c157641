// The console behind nginx, and in many tabs.

import assert from "node:assert/strict";
import { after, before, beforeEach, describe, test } from "node:test";
import { Tab, startBrowser } from "./browser.js";
import { Cluster, eventually } from "./cluster.js";
import { Nginx } from "./nginx.js";

const AWKWARD_KEYS = ["/services/mail", "cache/https://shop.example/", "a/../b", "a%2Fb?c#d +"];

describe("surroundings", () => {
  let cluster, node, browser;
  before(async () => {
    cluster = await Cluster.start(1, { flags: ["-allowed_hosts=kv.example.com"] });
    [node] = cluster.nodes;
    browser = await startBrowser();
  });
  after(() => Promise.all([browser.close(), cluster.close()]));
  beforeEach(() => node.ask("DELETE", "/v1/kv?start=%00"));

  const stored = async () =>
    (await node.ask("GET", "/v1/kv")).items.map(({ key, value }) => [key, value]);

  /** Opens the keys through a proxy that serves the node below /kv/, and so normalizes paths. */
  async function openBelowPath(context, { host = "$http_host", more = "", target = node } = {}) {
    const nginx = await Nginx.start((port) => `server {
      listen 127.0.0.1:${port}; proxy_set_header Host ${host};
      location /kv/ { proxy_pass ${target.url}/; } ${more} }`);
    context.after(() => nginx.close());
    return Tab.open(browser, { url: `http://kv.example.com:${nginx.port}/kv` }, "#/keys");
  }

  async function changeAwkwardKeys(tab) {
    for (const key of AWKWARD_KEYS) {
      await tab.act("Create a key", { Key: key, Value: "first" });
      assert.deepEqual(await stored(), [[key, "first"]]);
      await tab.act("Edit", { Value: "second" });
      assert.deepEqual(await stored(), [[key, "second"]]);
      await tab.page.getByRole("region", { name: "Value" }).getByText("second").waitFor();
      await tab.act("Delete", { confirm: key.split("/").findLast(Boolean) });
      assert.deepEqual(await stored(), []);
    }
  }

  test("keys keep their names below a path of nginx", async (context) => {
    const tab = await openBelowPath(context);
    await changeAwkwardKeys(tab);
    await tab.close();
  });

  test("it works behind the nginx of the manual", async (context) => {
    const nginx = await Nginx.ofManual(node);
    context.after(() => nginx.close());
    const tab = await Tab.open(browser, { url: `https://kv.example.com:${nginx.port}` });
    await tab.sees("The cluster is healthy");
    await tab.go("#/keys");
    await changeAwkwardKeys(tab);
    await tab.close();
  });

  test("a Host header without its port is named as the cause", async (context) => {
    const tab = await openBelowPath(context, { host: "$host" });
    tab.expected = /403/;
    await tab.submit("Create a key", { Key: "k" });
    await tab.sees(/the Host header has another port.*\$http_host/);
    assert.deepEqual(await stored(), []);
    await tab.close();
  });

  for (const [status, expected] of [
    [401, /A proxy has returned HTTP status 401.*password/],
    [404, /A proxy has returned HTTP status 404/],
    [413, /A proxy has returned HTTP status 413.*client_max_body_size/],
    [502, /a proxy has returned HTTP status 502. The request may have been applied/],
  ]) {
    test(`a proxy's ${status} for a write is shown as such`, async (context) => {
      const tab = await openBelowPath(context, { more: `default_type text/html;
        if ($request_method = PUT) { return ${status} "<p>A page of the proxy</p>"; }` });
      tab.expected = new RegExp(`status of ${status}`);
      await tab.submit("Create a key", { Key: "k" });
      const text = await tab.page.locator("dialog .notice").textContent();
      assert.match(text, expected);
      assert.equal(text.includes("may have been applied"), status === 502);
      await tab.close();
    });
  }

  test("a proxy's sign-in page is not taken for a successful write", async (context) => {
    const tab = await openBelowPath(context, { more: `
      if ($request_method = PUT) { rewrite ^ /page? last; }
      location /page { proxy_method GET; proxy_pass_request_headers off;
        proxy_pass ${node.url}/console/; }` });
    await tab.submit("Create a key", { Key: "k" });
    await tab.sees(/A proxy has returned HTTP status 200.*sign-in page/);
    await tab.close();
  });

  test("the proxy of a node that is down is named, and events continue", async (context) => {
    const other = await Cluster.start(1, { flags: ["-allowed_hosts=kv.example.com"] });
    context.after(() => other.close());
    const [target] = other.nodes;
    const tab = await openBelowPath(context, { target });
    tab.expected = /status of 50[234]/;
    await tab.go("#/operations");
    await tab.page.getByLabel("Filter events").fill("empty state");
    const events = tab.page.locator(".events li");
    await eventually(async () => await events.count() === 1, "the event of the first start");
    await target.kill();
    await tab.sees("A proxy returns HTTP status 502 in its place");
    target.start();
    await eventually(async () => await events.count() === 0, "the events of the second start");
    await tab.close();
  });

  test("ten tabs show and follow their keys, and can write", async (context) => {
    // All of these tabs count as visible, like windows side by side.
    const shared = await browser.newContext({ reducedMotion: "reduce" });
    context.after(() => shared.close());
    const tabs = [];
    for (let i = 0; i < 10; ++i) {
      await node.ask("PUT", `/v1/kv/key-${i}`, `old value ${i}`);
      tabs.push(await Tab.open(shared, node, `#/keys?key=key-${i}`));
      await tabs[i].sees(`old value ${i}`);
    }
    for (const [i, tab] of tabs.entries()) {
      await node.ask("PUT", `/v1/kv/key-${i}`, `new value ${i}`);
      await tab.sees(`new value ${i}`);
    }
    await tabs[9].act("Create a key", { Key: "from-the-last-tab" });
    for (const tab of tabs) await tab.sees("from-the-last-tab");

    for (const tab of tabs) await tab.go("#/operations");
    for (const tab of tabs) await tab.page.locator(".events li").first().waitFor();
    for (const tab of tabs) await tab.close();
  });
});
