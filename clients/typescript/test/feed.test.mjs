import assert from "node:assert/strict";
import { test } from "node:test";
import { Compacted, ConditionFailed, FeedInUse, FeedTakenOver, InvalidRequest } from "multiraft";
import {
  checkpoint, inTurn, json, listing, noContent, progress, put, refusal, startHistoryNode, take,
  TIME,
} from "./history_node.mjs";
import { connect, eventually } from "./mock_node.mjs";

const FEED = "GET /v1/feeds/shop";
const [OPEN, READ] = ["POST /v1/feeds/shop/open", "POST /v1/feeds/shop/read"];
const [ACK, RELEASE] = ["POST /v1/feeds/shop/ack", "DELETE /v1/snapshots/s1"];

test("a feed lists a snapshot page by page, and continues at its position", async (t) => {
  const expiring = put("p/c", { expires_at: new Date(Date.now() + 3_600_000).toISOString() });
  const node = await startHistoryNode(t, {
    "GET /v1/kv": inTurn(listing, refusal(503, "no_space"), listing),
    [READ]: inTurn(refusal(503, "no_space"), (r) => r.write(expiring + checkpoint("h:1"))),
  });
  const feed = connect(t, node).feed("shop", { position: null, checkpoint: 0.25 });
  assert.deepEqual(await take(feed, 1), ["put p/a"]);
  assert.deepEqual(node.calls().map(({ route }) => route),
    ["GET /v1/feeds/shop", "POST /v1/feeds/shop/restart", "POST /v1/snapshots", "GET /v1/kv"]);
  assert.deepEqual(await take(feed, 2), ["put p/b", "checkpoint h:0"]);
  assert.equal(node.calls(RELEASE).length, 1);
  assert.ok(Math.abs((await feed.poll(60)).ttl - 3600) < 100);
  const expected = { type: "checkpoint", position: "h:1", time: new Date(TIME) };
  assert.deepEqual(await feed.poll(60), expected);
  assert.deepEqual(node.calls(READ)[1].body, { checkpoint: "250ms", idle: false, position: "h:0" });
});

test("a stream that breaks at any byte delivers each change once", async (t) => {
  const parts = [
    put("a") + progress("h:1"), put("b") + put("c") + checkpoint("h:2"), checkpoint("h:3"),
  ];
  const { length } = parts.join("");
  const node = await startHistoryNode(t, {
    // The interval tells the node where to break the first connection.
    [READ](response, { body }) {
      const cut = parseInt(body.checkpoint) - 1000;
      const rest = parts.slice(Number(body.position.slice(2))).join("");
      if (broken.has(cut)) return response.write(rest);
      broken.add(cut);
      response.flushHeaders();
      response.write(rest.slice(0, cut), () => (cut % 2 ? response.destroy() : response.end()));
    },
  });
  const [db, broken] = [connect(t, node), new Set()];
  await Promise.all(Array.from({ length }, async (_, cut) => {
    const feed = db.feed("shop", { position: "h:0", checkpoint: 1 + cut / 1000 });
    const expected = ["put a", "put b", "put c", "checkpoint h:2", "checkpoint h:3"];
    assert.deepEqual(await take(feed, 5), expected, `cut at ${cut}`);
    await feed.close();
  }));
  assert.equal(broken.size, length);
});

test("a feed keeps a binary span and the longest position", async (t) => {
  const long = `h:${"2".repeat((32 << 20) - 2)}`;
  const node = await startHistoryNode(t, {
    [FEED]: json({ start_base64: "/w==", compact: false }),
    "GET /v1/kv": json({ items: [] }),
    [READ]: inTurn((r) => r.end(progress(long)), (r) => r.write(checkpoint("h:3"))),
  });
  const feed = connect(t, node).feed("shop");
  assert.deepEqual(await take(feed, 2), ["checkpoint h:0", "checkpoint h:3"]);
  assert.ok(node.calls(READ).at(-1).body.position === long);
  const [{ body }] = node.calls("POST /v1/snapshots");
  assert.deepEqual([...Buffer.from(body.start_base64, "base64")], [255]);
});

test("a consumer that does not read holds the node back", async (t) => {
  const piece = put("a", { value: "v".repeat(1 << 20) }) + progress("h:1");
  let pieces = 0;
  const flood = (response) => response.write(piece, (error) => {
    if (!error && ++pieces < 200) flood(response);
  });
  const node = await startHistoryNode(t, { [READ]: flood });
  const feed = connect(t, node).feed("shop", { position: "h:0" });
  await take(feed, 1);
  for (let i = 0; i < 300; i++) await feed.ack("h:1");
  assert.ok(pieces < 64, `${pieces} MiB were sent`);
});

test("lost changes are Compacted at every read, and the feed does not start over", async (t) => {
  const gone = refusal(410, "compacted");
  for (const [position, delivered, routes] of [
    [undefined, ["put p/a"], { "GET /v1/kv": inTurn(listing, refusal(410, "snapshot_expired")) }],
    ["h:0", [], { "GET /v1/feeds/shop": json({ state: "lost", compact: false }) }],
    ["h:0", [], { [READ]: gone }],
    ["h:0", ["put a"], { [READ]: inTurn((r) => r.end(put("a") + progress("h:1")), gone) }],
  ]) {
    const node = await startHistoryNode(t, routes);
    const feed = connect(t, node).feed("shop", { position });
    assert.deepEqual(await take(feed, delivered.length), delivered);
    await assert.rejects(feed.next(), Compacted);
    await assert.rejects(feed.poll(1), Compacted);
    assert.equal(node.calls("POST /v1/snapshots").length, position ? 0 : 1);
  }
});

test("a feed that ends during its listing releases the snapshot", async (t) => {
  for (const ending of ["return", "abort", "client"]) {
    const node = await startHistoryNode(t, { "GET /v1/kv": inTurn(listing, () => {}) });
    const [db, controller] = [connect(t, node), new AbortController()];
    const feed = db.feed("shop", { signal: controller.signal });
    await take(feed, 1);
    const last = feed.next().then(({ done }) => done, ({ code }) => code);
    await eventually(() => node.calls("GET /v1/kv").length > 1);
    if (ending === "abort") controller.abort();
    else await (ending === "client" ? db.close() : feed.return());
    assert.equal(await last, ending === "abort" ? "cancelled" : true);
    await eventually(() => node.calls(RELEASE).length === 1);
  }
});

test("only the latest ack is retried in an outage, and other errors are reported", async (t) => {
  const node = await startHistoryNode(t, { [ACK]: refusal(503, "no_space") });
  const feed = connect(t, node).feed("shop", { position: "h:0" });
  await feed.ack("h:1");
  await feed.ack("h:2");
  const sent = node.calls(ACK).length;
  await eventually(() => node.calls(ACK).length >= sent + 2);
  assert.deepEqual(node.calls(ACK).slice(sent).map(({ body }) => body.position), ["h:2", "h:2"]);
  node.routes[ACK] = inTurn(refusal(410, "compacted"), refusal(404, "no_such_feed"), noContent);
  await assert.rejects(feed.ack("h:3"), Compacted);
  await assert.rejects(feed.ack("h:3"), { code: "no_such_feed" });
  await feed.close();
  await assert.rejects(feed.ack("h:3"), { code: "closed" });
});

const span = (bounds) =>
  `event: delete_span\ndata: ${JSON.stringify({ ...bounds, etag: "3" })}\n\n`;
const idle = (id) => `id: ${id}\nevent: idle\ndata: {"time":"1970-01-01T00:00:00Z"}\n\n`;
const feedRoutes = (compact, read) => ({
  [FEED]: json({ state: "active", compact }), [OPEN]: json({ session: "7" }), [READ]: read,
});

test("a compact feed keeps its session, and reports spans and its age", async (t) => {
  const spans = span({ start: "b", end: "d" }) + span({ start_base64: "Yg==", end: "" });
  const node = await startHistoryNode(t, feedRoutes(true, inTurn(
    (r) => r.end(progress("h:1") + span({ start: "a" }) + progress("h:2")),
    (r) => r.write(spans + idle("h:3")),
  )));
  const feed = connect(t, node).feed("shop", { compact: true, checkpoint: 1 });
  const [bounded, unbounded] = [await feed.poll(60), await feed.poll(60)];
  assert.deepEqual([..."abcd"].map((key) => bounded.covers(key)), [false, true, true, false]);
  assert.ok(unbounded.end === undefined && unbounded.covers("z") && feed.staleness === Infinity);
  assert.deepEqual(await feed.poll(60), { type: "idle", time: new Date(0) });
  assert.ok(feed.staleness > 0 && feed.staleness < Infinity);
  await feed.ack("h:3");
  assert.deepEqual(node.calls(ACK)[0].body, { position: "h:3", session: "7" });
  assert.equal(node.calls(READ).at(-1).body.session, "7");
  assert.equal(node.calls(OPEN).length, 1);
});

test("progress follows the changes that it covers, once it is due", async (t) => {
  let stream;
  const read = (response) => (stream = response).write(progress("h:0"));
  const node = await startHistoryNode(t, feedRoutes(false, read));
  const feed = connect(t, node).feed("shop", { position: "h:0", status: true, checkpoint: 0.1 });
  assert.deepEqual(await take(feed, 1), ["connected"]);
  assert.equal(await feed.poll(0.2), null);
  stream.write(put("a") + progress("h:1"));
  assert.deepEqual(await take(feed, 2), ["put a", "progress h:1"]);
  stream.end(put("b") + checkpoint("h:2"));
  assert.deepEqual(await take(feed, 3), ["put b", "checkpoint h:2", "disconnected"]);
  assert.deepEqual(node.calls(READ)[0].body, { checkpoint: "100ms", idle: true, position: "h:0" });
});

test("a takeover, and a conversion under an old program, fail every read", async (t) => {
  for (const [options, read, expected] of [
    [{ exclusive: true }, refusal(409, "feed_taken_over"), FeedTakenOver],
    [{}, (r) => r.write(span({ start: "", end: "" }) + progress("h:2")), { code: "compact_feed" }],
  ]) {
    const reads = inTurn((r) => r.end(progress("h:1")), read);
    const node = await startHistoryNode(t, feedRoutes(false, reads));
    const feed = connect(t, node).feed("shop", { position: "h:0", ...options });
    await assert.rejects(feed.next(), expected);
    await assert.rejects(feed.next(), expected);
  }
  const routes = { ...feedRoutes(true), [OPEN]: refusal(409, "feed_in_use") };
  const node = await startHistoryNode(t, routes);
  const { ready } = connect(t, node).feed("shop", { compact: true });
  await assert.rejects(ready, (e) => e instanceof FeedInUse && e instanceof ConditionFailed);
});

test("wrong arguments are refused at once", async (t) => {
  const db = connect(t, await startHistoryNode(t));
  for (const name of ["", "a/b", "..", "a\n", "a".repeat(65), 7]) {
    assert.throws(() => db.feed(name), InvalidRequest);
  }
  for (const options of [{ position: "" }, { position: "a\r\nb" }, { checkpoint: NaN }, { a: 1 }]) {
    assert.throws(() => db.feed("shop", options), InvalidRequest);
  }
  for (const options of [{ peek: true, takeOver: true }, { compact: "false" }]) {
    assert.throws(() => db.feed("shop", options), InvalidRequest);
  }
  assert.throws(() => db.group(1).feed("shop"), /sharded keyspace/);
});
