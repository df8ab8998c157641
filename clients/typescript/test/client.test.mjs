// These tests cover what is specific to Node.js. The scenarios in tests/clients use real nodes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { inspect } from "node:util";
import { Client, InvalidRequest, OutcomeUnknown, Unavailable } from "multiraft";

/** Serves the routes of discovery, and passes the responses of requests for keys to `handle`. */
async function startNode(t, id, handle, peer = "") {
  const server = createServer((request, response) => {
    response.setHeader("Multiraft-Served-By", "1").setHeader("Multiraft-Time", "1000");
    if (!["/livez", "/v1/cluster", "/v1/nodes"].includes(request.url)) return handle(response);
    response.end(JSON.stringify({ id, nodes: [{ api_address: peer }] }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return `127.0.0.1:${server.address().port}`;
}

async function connect(t, handle, peer) {
  const db = new Client([await startNode(t, "ours", handle, peer)], { timeout: 300 });
  t.after(() => db.close());
  return db;
}

test("an aborted write has an unknown outcome only if it was sent", async (t) => {
  const controller = new AbortController();
  const db = await connect(t, () => controller.abort());
  await assert.rejects(db.put("a", "1", { signal: controller.signal }), OutcomeUnknown);
  await assert.rejects(db.put("a", "1", { signal: controller.signal }), Unavailable);
});

test("mistakes that plain JavaScript allows are refused before anything is sent", async (t) => {
  const db = await connect(t, () => assert.fail("a request was sent"));
  for (const call of [
    () => db.put("a", "1", { if_absent: true }),
    () => db.put("a", "1", { ifMatch: null }),
    () => db.put("a", "1", 60),
    () => db.put("a", 1),
    () => db.get("\ud800"),
    () => db.add("a", 2 ** 53),
    () => db.add("a", 2n ** 63n),
    () => db.scan("a").next(),
    () => db.transact((txn) => txn.scan()),
    async () => (await db.transact((txn) => txn)).put("a", "1"),
  ]) {
    await assert.rejects(call, InvalidRequest, String(call));
  }
});

test("a learned address is used only in the same cluster", async (t) => {
  for (const [id, expected] of [["ours", "learned"], ["other", "given"]]) {
    const peer = await startNode(t, id, (response) => response.end("learned"));
    let attempts = 0;
    const failOnce = (response) => (attempts++ ? response.end("given") : response.destroy());
    const db = await connect(t, failOnce, peer);
    assert.equal((await db.get("a")).text, expected);
  }
});

test("each way to end a waiting watch closes its connection", { timeout: 60_000 }, async (t) => {
  let closed;
  const db = await connect(t, (response) => {
    closed = once(response, "close");
    response.write("id: 1\n\n");
  });
  for (const [end, expected] of [
    [(watch) => watch.return(), "done"],
    [(_, controller) => controller.abort(), "cancelled"],
    [() => db.close(), "done"],
  ]) {
    const controller = new AbortController();
    const watch = db.watch({ signal: controller.signal });
    await watch.ready;
    const next = watch.next().then(({ done }) => done && "done", ({ code }) => code);
    await end(watch, controller);
    assert.equal(await next, expected);
    await closed;
  }
});

test("a burst of calls shares a limited number of connections", async (t) => {
  const open = new Set();
  let peak = 0;
  const db = await connect(t, (response) => {
    const { socket } = response.req;
    if (!open.has(socket)) open.add(socket.on("close", () => open.delete(socket)));
    peak = Math.max(peak, open.size);
    response.end("1");
  });
  await Promise.all(Array.from({ length: 500 }, () => db.get("a")));
  assert.ok(peak < 400, `${peak} connections`);
});

test("a client that is logged does not show its token", async (t) => {
  const db = new Client([await startNode(t, "ours", () => {})], { token: "secret" });
  assert.doesNotMatch(inspect(db, { depth: null, showHidden: true }), /secret/);
});
