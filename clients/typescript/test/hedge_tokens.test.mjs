// The tokens that hedges cost.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import ownTimers from "../dist/timers.js";
import {
  PROXY, connect, eventually, getAll, lockHandler, startNode, startNodes,
} from "./mock_node.mjs";

test("hedges that do not help wait for tokens, without polling", async (t) => {
  const node = await startNode(t, { headers: PROXY, handle() {} });
  const began = performance.now();
  getAll(connect(t, node), 100).catch(() => {});
  await eventually(() => node.requests.length >= 134);
  const timers = t.mock.method(ownTimers, "setTimeout");
  await sleep(2000);
  const [hedges, seconds] = [node.requests.length - 100, (performance.now() - began) / 1000];
  assert.ok(hedges > 34 && hedges <= 32 + 4 * seconds, `${hedges} hedges`);
  assert.ok(timers.mock.callCount() > 0);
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
