import assert from "node:assert/strict";
import { test } from "node:test";
import { Compacted, InvalidRequest } from "multiraft";
import {
  checkpoint, inTurn, json, listing, progress, put, refusal, startHistoryNode, take,
} from "./history_node.mjs";
import { connect } from "./mock_node.mjs";

const named = (response, history) => response.setHeader("Multiraft-History", history);

/** The stream ends, resumes with a change, ends again, and has then lost its history. */
const eventfulRoutes = () => ({
  "GET /v1/watch": inTurn(
    (response) => named(response, "h").end(progress(5)),
    (response) => named(response, "h").end(put("p/c", { etag: "6" }) + checkpoint(6)),
    refusal(410, "compacted"),
    (response) => named(response, "i").write(progress(2)),
  ),
  "GET /v1/kv": inTurn(listing, listing, json({ items: [] })),
});

test("a watch with status says where it is", async (t) => {
  const db = connect(t, await startHistoryNode(t, eventfulRoutes()));
  const expected = [
    "put p/a", "put p/b", "synced", "connected", "progress h:5", "disconnected",
    "connected", "put p/c", "progress h:6", "disconnected",
    "delete p/a", "delete p/b", "delete p/c", "synced", "connected", "progress i:2",
  ];
  const watch = db.watch({ initial: true, status: true });
  assert.deepEqual(await take(watch, expected.length), expected);
});

test("a watch without status has only changes", async (t) => {
  const db = connect(t, await startHistoryNode(t, eventfulRoutes()));
  const expected = ["put p/a", "put p/b", "put p/c", "delete p/a", "delete p/b", "delete p/c"];
  assert.deepEqual(await take(db.watch({ initial: true }), 6), expected);
});

// mongodb/specifications#533
test("a watch has its given position before a node has sent an event", async (t) => {
  const silent = (response) => response.flushHeaders();
  const node = await startHistoryNode(t, { "GET /v1/watch": silent, "POST /v1/watch": silent });
  const db = connect(t, node);
  const long = `h:${"1".repeat(14 << 10)}`;
  for (const [position, id] of [["h:5", "h:5"], [long]]) {
    const watch = db.watch({ position, status: true });
    assert.deepEqual(await take(watch, 2), ["connected", `progress ${position}`]);
    const { headers, body } = node.calls().at(-1);
    assert.equal(headers["last-event-id"], id);
    assert.equal(body.position, id ? undefined : long);
  }
});

test("a position that is gone or malformed fails the opening", async (t) => {
  const db = connect(t, await startHistoryNode(t, { "GET /v1/watch": refusal(410, "compacted") }));
  await assert.rejects(db.watch({ position: "h:5" }).ready, Compacted);
  for (const position of ["", "a b", "é", 5, null, "1".repeat((32 << 20) + 1)]) {
    assert.throws(() => db.watch({ position }), InvalidRequest);
  }
  assert.throws(() => db.watch({ position: "h:5", initial: true }), InvalidRequest);
});
