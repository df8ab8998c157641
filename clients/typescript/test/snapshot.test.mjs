import assert from "node:assert/strict";
import { test } from "node:test";
import { InvalidRequest, SnapshotExpired } from "multiraft";
import { inTurn, json, noContent, refusal, startHistoryNode, TIME } from "./history_node.mjs";
import { connect, eventually } from "./mock_node.mjs";

const [RENEW, RELEASE] = ["PATCH /v1/snapshots/s1", "DELETE /v1/snapshots/s1"];
const boundsOf = ({ query }) => [query.get("start_base64"), query.get("end_base64")];

test("every read names the snapshot, and stays within its keys", async (t) => {
  const node = await startHistoryNode(t);
  const snapshot = await connect(t, node).snapshot({ prefix: "p/" });
  assert.deepEqual(node.calls()[0].body, { prefix_base64: "cC8=", ttl: 60 });
  assert.deepEqual([snapshot.position, snapshot.time], ["h:0", new Date(TIME)]);
  const values = [];
  for await (const item of snapshot.scan()) values.push(item.text);
  assert.deepEqual(values, ["1", "2"]);
  node.routes["GET /v1/kv"] = inTurn(json({ count: 7 }), refusal(404, "no_such_key"));
  assert.equal(await snapshot.count({ start: "p/k" }), 7);
  assert.equal(await snapshot.get("p/x"), null);

  const outside = [{ prefix: "p" }, { start: "a" }, { start: "q" }, { end: "q" }, { end: "a" }];
  for (const span of outside) {
    await assert.rejects(snapshot.count(span), /outside of the snapshot/);
    await assert.rejects(snapshot.scan(span).next(), /outside of the snapshot/);
  }
  await assert.rejects(snapshot.get("p0"), /outside of the snapshot/);
  const reads = node.calls("GET /v1/kv");
  assert.deepEqual(reads.map(({ query }) => query.get("snapshot")), ["s1", "s1", "s1", "s1"]);
  assert.deepEqual([reads[0], reads[2]].map(boundsOf), [[null, null], ["cC9r", null]]);
});

test("wrong arguments send nothing", async (t) => {
  const node = await startHistoryNode(t);
  const db = connect(t, node);
  for (const options of [{ ttl: 2 }, { ttl: 3.5 }, { prefix: "p", start: "pa" }, { key: "a" }]) {
    await assert.rejects(db.snapshot(options), InvalidRequest);
  }
  await assert.rejects(db.group(1).snapshot(), /sharded keyspace/);
  assert.deepEqual(node.calls(), []);
});

test("a snapshot that expires between two pages fails the scan", async (t) => {
  const node = await startHistoryNode(t);
  const items = (await connect(t, node).snapshot()).scan();
  await items.next();
  node.routes["GET /v1/kv"] = refusal(410, "snapshot_expired");
  await assert.rejects(items.next(), SnapshotExpired);
});

// etcd-io/etcd#7732
test("renewals outlast errors and the signal of the creation", async (t) => {
  const node = await startHistoryNode(t, { [RENEW]: inTurn(refusal(503, "no_space"), noContent) });
  const [db, creation] = [connect(t, node), new AbortController()];
  await db.snapshot({ ttl: 3, signal: creation.signal });
  creation.abort();
  await eventually(() => node.calls(RENEW).length >= 3);
  assert.deepEqual(node.calls(RENEW)[2].body, { ttl: 3 });
});

test("renewals end with a snapshot that has expired or is closed", async (t) => {
  const nodes = await Promise.all([refusal(410, "snapshot_expired"), noContent, noContent]
    .map((renew) => startHistoryNode(t, { [RENEW]: renew })));
  const [expired, closed, witness] = nodes;
  await connect(t, expired).snapshot({ ttl: 3 });
  await (await connect(t, closed).snapshot({ ttl: 3 })).close();
  await eventually(() => expired.calls(RENEW).length > 0);
  await connect(t, witness).snapshot({ ttl: 3 });
  await eventually(() => witness.calls(RENEW).length > 0);
  const before = [expired, closed].map((node) => node.calls(RENEW).length);
  await eventually(() => witness.calls(RENEW).length > 2);
  assert.deepEqual([expired, closed].map((node) => node.calls(RENEW).length), before);
});

test("closing a snapshot or its client releases it once, and reports no error", async (t) => {
  for (const closesClient of [false, true]) {
    const node = await startHistoryNode(t, { [RELEASE]: refusal(403, "forbidden") });
    const db = connect(t, node);
    const snapshot = await db.snapshot();
    await (closesClient ? db : snapshot).close();
    assert.equal(node.calls(RELEASE).length, 1);
    await assert.rejects(snapshot.get("a"), { name: "InvalidRequest", code: "closed" });
    await Promise.all([snapshot.close(), db.close()]);
    assert.equal(node.calls(RELEASE).length, 1);
  }
});

test("another cluster has neither the snapshot nor the feed", async (t) => {
  const node = await startHistoryNode(t);
  const db = connect(t, node);
  const [snapshot, feed] = [await db.snapshot(), db.feed("shop")];
  await feed.ready;
  node.cluster = "restored";
  await assert.rejects(snapshot.get("a"), SnapshotExpired);
  await assert.rejects(feed.ack("h:0"), { name: "Compacted" });
  await assert.rejects(feed.next(), { name: "Compacted" });
});
