// Slots and lanes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  blockEventLoop, connect, eventually, isForGroup, refuse, startCalls, startNode,
} from "./mock_node.mjs";

test("a burst of calls that get no response starts at most 512 of them", async (t) => {
  const keys = new Set();
  const node = await startNode(t, { handle: (_, { url }) => keys.add(url) });
  const db = connect(t, node);
  let started = 0;
  // These calls keep the number of open attempts from being a multiple of the number of slots.
  startCalls(20, () => db.get(String(started++)));
  await eventually(() => node.probes > 1);
  startCalls(1000, () => db.get(String(started++)));
  // After a stall, the end of a probe makes all calls give up their slots in the same turn.
  node.probe = (response) => {
    response.end();
    if (keys.size < 512 && node.probes < 8) blockEventLoop(600);
  };
  await eventually(() => keys.size >= 512);
  await sleep(1000); // Without the limit, 128 more calls would start every half second.
  assert.equal(keys.size, 512);
});

test("a call keeps its spare slot when its hedge is rejected", async (t) => {
  const keys = new Set();
  const handle = (response, { url }) =>
    keys.has(url) ? refuse(response, 503, "unavailable") : keys.add(url);
  const node = await startNode(t, { handle });
  const db = connect(t, node);
  let started = 0;
  startCalls(1000, () => db.get(String(started++)));
  await eventually(() => keys.size >= 512 && node.requests.length > keys.size + 32);
  await sleep(600); // The calls that wait for a spare slot look for one every half second.
  assert.equal(keys.size, 512);
});

for (const status of [429, 503]) {
  test(`a call without a spare slot keeps its slot when its hedge gets a ${status}`, async (t) => {
    const keys = new Set();
    const node = await startNode(t, {
      headers: { "Multiraft-Time": "" }, // The writes, which take all spare slots, cannot hedge.
      handle: (response, { url }) =>
        keys.has(url) ? refuse(response, status, "unavailable") : keys.add(url),
    });
    const db = connect(t, node);
    let started = 0;
    startCalls(384, () => db.put(String(started++), "value"));
    await eventually(() => keys.size === 384);
    startCalls(500, () => db.get(String(started++)));
    await eventually(() => keys.size >= 512 && node.requests.length > keys.size + 32);
    await sleep(600);
    assert.equal(keys.size, 512);
  });
}

test("calls that get no response give their slots to others", async (t) => {
  const node = await startNode(t, {
    handle: (response, request) => isForGroup(request) || response.end("value"),
  });
  const db = connect(t, node);
  startCalls(200, () => db.group(7).get("a"));
  assert.equal((await db.get("a", { signal: AbortSignal.timeout(30_000) })).text, "value");
});

test("the retries for a group without a majority share eight slots", async (t) => {
  const rejected = new Set();
  let held = [];
  const node = await startNode(t, {
    headers: { "Multiraft-Time": "" }, // This rules out hedges, which would look like retries.
    handle(response, request) {
      const key = request.url;
      if (!isForGroup(request)) return response.end();
      if (rejected.has(key)) return held ? held.push([key, response]) : response.end();
      rejected.add(key);
      refuse(response, 503, "unavailable", { "Multiraft-Group": "7" });
    },
  });
  const db = connect(t, node);
  const writes = Array.from({ length: 200 }, (_, i) => db.group(7).put(String(i), "1"));
  await eventually(() => rejected.size === 200 && held.length >= 8);
  await db.put("a", "1");
  assert.equal(new Set(held.map(([key]) => key)).size, 8);
  for (const [, response] of held) response.end();
  held = undefined;
  await Promise.all(writes);
});

test("many calls that are rejected at once share a low rate of retries", async (t) => {
  const node = await startNode(t, { handle: (response) => refuse(response, 503, "no_owner") });
  const db = connect(t, node);
  const began = performance.now();
  startCalls(200, () => db.get("a"));
  await eventually(() => node.requests.length >= 300);
  const retries = node.requests.length - 200;
  assert.ok(retries <= 8 + 40 * (performance.now() - began) / 1000, `${retries} retries`);
});

test("calls that wait in a lane resume when their group has a leader", async (t) => {
  const node = await startNode(t, { handle: (response) => refuse(response, 503, "no_leader") });
  const db = connect(t, node);
  const writes = Array.from({ length: 400 }, () => db.put("a", "1"));
  await eventually(() => node.requests.length >= 450);
  node.handle = (response) => response.end();
  const elected = performance.now();
  await Promise.all(writes);
  // At the pace of rejections, these calls would need more than twelve seconds.
  assert.ok(performance.now() - elected < 8000);
});

test("a queued write is not sent with less than 100 ms left", async (t) => {
  const held = [];
  const node = await startNode(t, { handle: (response) => held.push(response) });
  const db = connect(t, node, { timeout: 0.15 });
  await eventually(() => db.get("a").catch(() => held.length > 0));
  const reads = Array.from({ length: 128 }, () => new AbortController());
  for (const { signal } of reads) db.get("a", { signal }).catch(() => {});
  const write = db.put("a", "1");
  blockEventLoop(80);
  for (const read of reads) read.abort();
  await assert.rejects(write, { name: "Unavailable", code: "queued" });
});
