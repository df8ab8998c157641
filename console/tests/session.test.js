// Nothing of a sign-in is left for the next user of the tab.

import assert from "node:assert/strict";
import { URL } from "node:url";
import { after, afterEach, before, describe, test } from "node:test";
import { Tab, startBrowser } from "./browser.js";
import { Cluster, eventually } from "./cluster.js";

/* global window */

describe("the end of a sign-in", () => {
  let cluster, node, browser, tab, page, guest;
  before(async () => {
    cluster = await Cluster.start(1, { isSecure: true });
    [node] = cluster.nodes;
    await node.ask("PUT", "/v1/kv/secret", "the combination");
    await node.ask("PUT", "/v1/auth/users/boss", { grants: [{ role: "admin" }] });
    await node.ask("PUT", "/v1/auth/users/guest",
      { grants: [{ role: "reader", group: "sharded", prefix: "public/" }] });
    guest = await newToken("guest");
    browser = await startBrowser();
  });
  after(() => Promise.all([browser.close(), cluster.close()]));
  afterEach(() => tab.close());

  const newToken = (name) => node.ask("POST", `/v1/auth/users/${name}/tokens`, {});

  async function open(hash) {
    ({ page } = tab = await Tab.open(browser, node, hash));
    tab.expected = /401/;
  }

  /** Returns the function that revokes the token of this sign-in. */
  async function openAsBoss(hash) {
    const { id, token } = await newToken("boss");
    await open(hash);
    await tab.signIn(token);
    await tab.button("Sign out").waitFor();
    return async () => {
      await node.ask("DELETE", `/v1/auth/users/boss/tokens/${id}`);
      await tab.sees("was revoked");
    };
  }

  async function signInAsGuest() {
    await tab.signIn(guest.token);
    await page.locator(".about").getByText("guest").waitFor();
  }

  async function assertNothingIsLeft() {
    assert.equal(await page.locator("dialog, .toast, .notice").count(), 0);
    assert.equal(new URL(page.url()).hash, "#/");
  }

  /** Holds back the next request with this method and path, and returns its route. */
  function hold(method, path) {
    let isHeld = false;
    return new Promise((resolve) => void page.route((url) => url.pathname === path, (route) => {
      if (isHeld || route.request().method() !== method) return route.fallback();
      isHeld = true;
      resolve(route);
    }));
  }

  const isAborted = (route) => eventually(() => route.request().failure(), "an aborted request");

  test("the next user does not see a new token", async () => {
    const revoke = await openAsBoss("#/users?name=boss");
    await tab.submit("Create a token");
    await tab.sees("The new token of boss");
    await revoke();
    await signInAsGuest();
    await assertNothingIsLeft();
  });

  test("the next user does not see an open editor, even after Back", async () => {
    const revoke = await openAsBoss("#/keys?key=secret");
    await tab.sees("the combination");
    await tab.go("#/keys?prefix=s&key=secret");
    await tab.button("Edit").click();
    await revoke();
    await signInAsGuest();
    await assertNothingIsLeft();
    await page.goBack();
    await tab.sees("You may not read this key");
    assert.doesNotMatch(await page.content(), /the combination/);
  });

  test("the next user sees no message, address, title or storage of the last one", async () => {
    await openAsBoss("#/keys");
    await tab.act("Create a key", { Key: "plans" });
    await tab.sees("Create a key: done.");
    await tab.button("Sign out").click();
    await eventually(async () => await page.title() === "multiraft", "the neutral title");
    assert.equal(await page.evaluate(() =>
      window.sessionStorage.length + window.localStorage.length), 0);
    await signInAsGuest();
    await assertNothingIsLeft();
  });

  test("a write in flight cannot show its result to the next user", async () => {
    await openAsBoss("#/users?name=boss");
    const held = hold("POST", "/v1/auth/users/boss/tokens");
    await tab.submit("Create a token");
    const route = await held;
    await tab.button("Close").click();
    await tab.button("Sign out").click();
    await signInAsGuest();
    await isAborted(route);
    await assertNothingIsLeft();
  });

  test("a read in flight cannot sign out the next user, or report an outage", async () => {
    await openAsBoss("#/keys");
    const held = hold("GET", "/v1/auth/users");
    await tab.go("#/users");
    const route = await held;
    await tab.button("Sign out").click();
    await signInAsGuest();
    await isAborted(route);
    await assertNothingIsLeft();
  });

  test("Back closes a dialog", async () => {
    await openAsBoss("#/nodes");
    await tab.go("#/keys?key=secret");
    await tab.button("Edit").click();
    await page.goBack();
    await tab.sees("host=h1");
    assert.equal(await page.locator("dialog").count(), 0);
  });

  test("a page that the browser keeps for Back holds no sign-in", async () => {
    // Playwright disables the back/forward cache, so the test sends its events.
    const send = (type) => page.evaluate((name) =>
      window.dispatchEvent(new window.PageTransitionEvent(name, { persisted: true })), type);
    await openAsBoss("#/keys?key=secret");
    await tab.button("Edit").click();
    await send("pagehide");
    assert.doesNotMatch(await page.content(), /the combination/);
    await send("pageshow");
    await tab.sees("the combination");
    assert.equal(await page.locator("dialog").count(), 0);

    await send("pagehide");
    // This is what remains of a sign-out in a later page of the tab.
    await page.evaluate(() => window.sessionStorage.clear());
    await send("pageshow");
    await tab.button("Sign in").waitFor();
  });

  test("another identity starts afresh, as with another client certificate", async () => {
    await openAsBoss("#/keys?key=secret");
    await tab.button("Edit").click();
    await page.route("**/v1/**", (route) => route.continue(
      { headers: { ...route.request().headers(), authorization: `Bearer ${guest.token}` } }));
    tab.expected = /403/;
    await page.locator(".about").getByText("guest").waitFor();
    await assertNothingIsLeft();
  });

  test("a link survives a mistyped token, and a sign-in survives a reload", async () => {
    await open("#/keys?key=secret");
    await tab.signIn("wrong");
    await tab.sees("This token is wrong");
    await tab.signIn(cluster.token);
    await tab.sees("the combination");
    await page.reload();
    await tab.sees("the combination");
  });
});
