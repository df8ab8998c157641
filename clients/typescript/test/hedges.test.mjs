// The limits on hedges.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, eventually, lockHandler, refuse, startNode, startNodes } from "./mock_node.mjs";

const PROXY = { Server: "nginx" };

const getAll = (db, count) =>
  Promise.all(Array.from({ length: count }, (_, i) => db.get(String(i))));

test("a burst at a node that serves in order is hardly hedged, and keeps its slots", async (t) => {
  const queue = [];
  let longest = 0;
  const node = await startNode(t, {
    headers: PROXY,
    handle: (response) => (longest = Math.max(longest, queue.push(response))),
  });
  const timer = setInterval(() => queue.shift()?.end(), 15);
  t.after(() => clearInterval(timer));
  await getAll(connect(t, node), 300);
  assert.ok(node.requests.length <= 340, `${node.requests.length} requests`);
  assert.ok(longest <= 170, `${longest} at once`);
});

test("an attempt is not hedged before it is overdue", async (t) => {
  const node = await startNode(t, { handle: (response) => setTimeout(() => response.end(), 1000) });
  const db = connect(t, node);
  await db.get("a");
  node.headers = PROXY;
  await db.get("a");
  await db.get("a");
  assert.equal(node.requests.length, 3);
});

test("hedges that do not help wait for tokens, without polling", async (t) => {
  const node = await startNode(t, { headers: PROXY, handle() {} });
  const began = performance.now();
  getAll(connect(t, node), 100).catch(() => {});
  await eventually(() => node.requests.length >= 134);
  const timers = t.mock.method(globalThis, "setTimeout");
  await sleep(2000);
  const [hedges, seconds] = [node.requests.length - 100, (performance.now() - began) / 1000];
  assert.ok(hedges > 34 && hedges <= 32 + 4 * seconds, `${hedges} hedges`);
  assert.ok(timers.mock.callCount() < 100 * 4 * seconds, `${timers.mock.callCount()} timers`);
});

test("hedges that help pay for further ones", async (t) => {
  const seen = new Set();
  const node = await startNode(t, {
    headers: PROXY,
    handle: (response, { url }) => (seen.has(url) ? response.end() : seen.add(url)),
  });
  // Without a reward, the tokens for these calls would take more than a minute to return.
  await getAll(connect(t, node, { timeout: 30 }), 300);
});

test("calls need no tokens to leave an address that is down", async (t) => {
  const held = [];
  const nodes = await startNodes(t, {}, {});
  const db = connect(t, nodes, { timeout: 15 });
  await db.get("a");
  for (const node of nodes) {
    node.isFrozen = node.requests.length > 0;
    // No hedge is served, and earns tokens, until all calls have moved.
    node.handle = (response) => held.push(response) === 120 && held.forEach((each) => each.end());
  }
  await getAll(db, 120);
});

test("the renewal of a lock needs no token", async (t) => {
  let renewals = 0;
  const locks = lockHandler((succeed) => ++renewals % 2 === 0 && succeed());
  const node = await startNode(t, {
    headers: PROXY,
    handle: (response, request) => request.method === "GET" || locks(response, request),
  });
  const db = connect(t, node);
  const lock = await db.lock("a", { ttl: 9 });
  getAll(db, 128).catch(() => {});
  await eventually(() => renewals >= 4 || lock.lost.aborted);
  assert.ok(!lock.lost.aborted);
});

test("a write keeps six attempts until a slow node has rejected them", async (t) => {
  const held = [];
  const node = await startNode(t, { headers: PROXY, handle: (response) => held.push(response) });
  // A minute passes with each attempt, so that the next hedge is due.
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + 60_000 * held.length);
  const write = connect(t, node, { timeout: 3600 }).put("a", "1");
  await eventually(() => held.length >= 6);
  await sleep(1500);
  assert.equal(held.length, 6);
  for (const response of held) refuse(response, 507, "no_space");
  await assert.rejects(write, { name: "Unavailable", code: "no_space" });
});

test("at an address that loses requests, a seventh attempt replaces the second", async (t) => {
  const node = await startNode(t, {
    headers: PROXY,
    handle: (response) => node.requests.length === 2 && response.end(),
  });
  const db = connect(t, node);
  await db.get("a");
  db.put("a", "1").catch(() => {});
  await eventually(() => node.requests[3]?.socket.destroyed);
  assert.ok(node.requests.length >= 8);
  assert.ok(!node.requests[2].socket.destroyed);
});
