// These tests cover the API. The scenarios in tests/clients use real nodes.
import assert from "node:assert/strict";
import { getEventListeners, once } from "node:events";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { ConditionFailed, InvalidRequest, LockTaken, OutcomeUnknown, Unavailable } from "multiraft";
import { wallClock } from "../dist/timers.js";
import { blockEventLoop, connect, eventually, lockHandler, startNode } from "./mock_node.mjs";

const serve = async (t, handle, options) => connect(t, await startNode(t, { handle }), options);

test("an aborted write has an unknown outcome only if it was sent", async (t) => {
  const controller = new AbortController();
  const db = await serve(t, () => controller.abort());
  await assert.rejects(db.put("a", "1", { signal: controller.signal }), OutcomeUnknown);
  await assert.rejects(db.put("a", "1", { signal: controller.signal }), Unavailable);
});

test("many calls add one listener to a signal", async (t) => {
  const db = connect(t, await startNode(t));
  const { signal } = new AbortController();
  await Promise.all(Array.from({ length: 20 }, () => db.get("a", { signal })));
  assert.equal(getEventListeners(signal, "abort").length, 1);
});

test("mistakes that plain JavaScript allows are refused before anything is sent", async (t) => {
  const db = await serve(t, () => assert.fail("a request was sent"));
  for (const call of [
    () => db.put("a", "1", { if_absent: true }),
    () => db.put("a", "1", { ifMatch: null }),
    () => db.put("a", "1", 60),
    () => db.put("a", 1),
    () => db.get("\ud800"),
    () => db.add("a", 2 ** 53),
    () => db.add("a", 2n ** 63n),
    () => db.scan("a").next(),
    () => db.getMany("key"),
    () => db.transact((txn) => txn.getMany("key")),
    () => db.transact((txn) => txn.require("key")),
    () => db.deletePrefix(undefined),
    () => db.txn({ else: [] }),
    () => db.txn({ compare: [{ key: "a", etag: undefined }] }),
    () => db.txn({ compare: [{ key: "a", exists: true, value: "b" }] }),
    () => db.batch([{ put: { key: "a", value: "b", ifAbsent: true } }]),
    async () => db.watch({ key: "a", start: "b" }),
    async () => db.watch({ prefix: "a", end: "b" }),
    async () => (await db.transact((txn) => txn)).put("a", "1"),
  ]) {
    await assert.rejects(call, InvalidRequest, String(call));
  }
});

test("a client that is logged does not show its token", async (t) => {
  const db = connect(t, await startNode(t), { token: "secret" });
  assert.doesNotMatch(inspect(db, { depth: null, showHidden: true }), /secret/);
});

test("the ttl of an item does not take part in equality", async (t) => {
  let left = 60;
  const db = await serve(t, (response) => response.setHeader("Multiraft-Expires-In", left--).end());
  const [first, second] = [await db.get("a"), await db.get("a")];
  assert.deepEqual([first.ttl, second.ttl], [60, 59]);
  assert.deepEqual(first, second);
});

test("a transaction that keeps conflicting sends no commit just before its deadline", async (t) => {
  const failed = JSON.stringify({ succeeded: false, results: [] });
  const db = await serve(t, (response) => response.end(failed), { timeout: 4 });
  const deadline = performance.now() + 4000;
  let runs = 0;
  const conflict = db.transact(async (txn) => {
    if (runs++ > 0) await sleep(deadline - 200 - performance.now());
    txn.put("a", "1");
  });
  await assert.rejects(conflict, { name: "Unavailable", code: "conflict" });
  assert.equal(runs, 2);
});

test("each way to end a waiting watch closes its connection", { timeout: 60_000 }, async (t) => {
  let closed;
  const db = await serve(t, (response) => {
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

test("a poll that ends without an event loses none", async (t) => {
  let stream;
  const db = await serve(t, (response) => (stream = response).write("id: 1\n\n"));
  const watch = db.watch();
  await watch.ready;
  assert.deepEqual([await watch.poll(0), await watch.poll(0.01)], [null, null]);
  const polls = [watch.poll(60), watch.poll(Infinity)];
  for (const n of [2, 3, 4]) {
    stream.write(`id: ${n}\nevent: put\ndata: {"key":"a","value":"","etag":"${n}"}\n\n`);
  }
  const events = [...(await Promise.all(polls)), (await watch.next()).value];
  assert.deepEqual(events.map(({ etag }) => etag), ["2", "3", "4"]);
  const last = watch.poll(60);
  watch.close();
  await assert.rejects(last, { name: "InvalidRequest", code: "closed" });
});

test("a taken lock is also a failed condition", async (t) => {
  const taken = { succeeded: false, results: [{ get: { key: "a", value: "other", etag: "1" } }] };
  const db = await serve(t, (response) => response.end(JSON.stringify(taken)));
  const error = await db.lock("a", { wait: 0 }).catch((reason) => reason);
  assert.ok(error instanceof LockTaken && error instanceof ConditionFailed);
  assert.equal(error.code, "lock_taken");
});

test("a holder watches its key, unless it releases the lock at once", async (t) => {
  const node = await startNode(t, { handle: lockHandler() });
  const db = connect(t, node);
  const watches = () => node.requests.filter(({ url }) => url.startsWith("/v1/watch")).length;
  for (let i = 0; i < 10; i++) await (await db.lock("a")).release();
  assert.equal(watches(), 0);
  await db.lock("a");
  await eventually(watches);
});

test("a lock is lost as soon as the event loop was blocked for too long", async (t) => {
  const db = await serve(t, lockHandler());
  const { lost: first } = await db.lock("a", { ttl: 3 });
  const { lost: second } = await (await serve(t, lockHandler())).lock("a", { ttl: 3 });
  blockEventLoop(1800);
  assert.equal(first.aborted, true);
  assert.throws(() => second.throwIfAborted(), { code: "lock_lost" });
});

test("a lock is lost after a suspend, which only the wall clock shows", async (t) => {
  const db = await serve(t, lockHandler());
  const lock = await db.lock("a", { ttl: 15 });
  assert.equal(lock.lost.aborted, false);
  const later = Date.now() + 9000;
  t.mock.method(wallClock, "now", () => later);
  assert.equal(lock.lost.reason.code, "lock_lost");
});

test("a timer reports the loss of a lock whose renewal hangs", async (t) => {
  let renewals; // On a busy machine, taking the lock includes a renewal, which must succeed.
  const db = await serve(t, lockHandler((succeed) => renewals?.push(succeed) ?? succeed()));
  const { lost } = await db.lock("a", { ttl: 3 });
  renewals = [];
  let hasFired = false;
  lost.addEventListener("abort", () => (hasFired = true));
  await eventually(() => hasFired);
  for (const succeed of renewals) succeed();
  await db.get("a");
  assert.equal(lost.aborted, true);
});

test("the error for a common mistake names it", async (t) => {
  const db = await serve(t, () => assert.fail("a request was sent"));
  function* write(txn) { yield txn.put("a", "1"); }
  for (const [call, detail] of [
    [() => db.scan("p/").next(), /{ prefix }/],
    [() => db.count(Buffer.from("p/")), /{ prefix }/],
    [async () => db.watch("p/"), /{ prefix }/],
    [() => db.transact((txn) => txn.scan("p/")), /{ prefix }/],
    [() => db.getMany("a", "b"), /keys must be an array/],
    [() => db.batch({ get: { key: "a" } }, { get: { key: "b" } }), /must be an array/],
    [() => db.retry(Buffer.from("text")), /not Buffer/],
    [() => db.retry(null), /not null/],
    [() => db.txn({ compare: [{ count: 10 }] }), /needs a prefix/],
    [() => db.transact((txn) => txn.require("L")), /lock object.*not string/],
    [() => db.transact(write), /generator/],
    [() => db.transact((txn) => write(txn)), /generator/],
    [() => db.transact(async function* (txn) { yield* write(txn); }), /generator/],
  ]) {
    await assert.rejects(call, { constructor: InvalidRequest, detail }, String(call));
  }
});

test("a compressed response is refused, and leaves a write in doubt", async (t) => {
  const node = await startNode(t, {
    handle: (response) => response.setHeader("Content-Encoding", "zstd").end("packed"),
  });
  const db = connect(t, node, { timeout: 2 });
  const refusal = { code: "encoded_response", message: /turn off compression/ };
  await Promise.all([
    assert.rejects(db.get("a"), { name: "Unavailable", ...refusal }),
    assert.rejects(db.put("a", "b"), { name: "OutcomeUnknown", ...refusal }),
  ]);
  assert.equal(node.requests[0].headers["accept-encoding"], "identity");
});
