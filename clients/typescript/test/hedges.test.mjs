// When an attempt is hedged, and how many attempts a call keeps open.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { performance } from "../dist/timers.js";
import { PROXY, connect, eventually, getAll, refuse, startNode } from "./mock_node.mjs";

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
