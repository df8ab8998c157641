// The tests of an application may replace the timers and clocks of its process.
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, getAll, lockHandler, refuse, startNode } from "./mock_node.mjs";

const LIMIT = { timeout: 60_000 };

test("concurrent calls are sent under fake timers", LIMIT, async (t) => {
  const node = await startNode(t, { headers: { "Multiraft-Bundles": "true" } });
  node.handle = (response, { url }) =>
    (url === "/v1/bundle" ? refuse(response, 404, "no_such_path") : response.end("value"));
  t.mock.timers.enable();
  assert.equal((await getAll(connect(t, node), 5)).length, 5);
  assert.ok(node.requests.some(({ url }) => url === "/v1/bundle"));
});

test("a call is retried and times out under fake timers", LIMIT, async (t) => {
  const node = await startNode(t, { handle: (response) => refuse(response, 503, "unavailable") });
  t.mock.timers.enable();
  t.mock.method(performance, "now", () => 0);
  await assert.rejects(connect(t, node, { timeout: 3 }).get("a"), { name: "Unavailable" });
  assert.ok(node.requests.length > 1);
});

test("a lock is renewed under fake timers, and survives their jumps", LIMIT, async (t) => {
  let onRenewal = () => {};
  const handle = lockHandler((succeed) => {
    succeed();
    onRenewal();
  });
  const db = connect(t, await startNode(t, { handle }));
  t.mock.timers.enable({ now: Date.now() });
  const lock = await db.lock("a", { ttl: 15 });
  t.mock.timers.tick(3_600_000);
  await new Promise((resolve) => (onRenewal = resolve));
  assert.equal(lock.lost.aborted, false);
});
