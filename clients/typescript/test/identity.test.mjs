// A response must belong to the client's cluster.
import assert from "node:assert/strict";
import { test } from "node:test";
import { inTurn, json, refusal, startHistoryNode } from "./history_node.mjs";
import { connect, eventually, lockHandler, refuse, startNode, startNodes } from "./mock_node.mjs";

const responds = (text) => (response) => response.end(text);

test("the client takes the cluster of most addresses, unless it is named", async (t) => {
  const nodes = await startNodes(t, { cluster: "other", handle: responds("other") }, {}, {});
  assert.equal((await connect(t, nodes).get("a")).text, "value");
  assert.equal((await connect(t, nodes, { cluster: "other" }).get("a")).text, "other");
  assert.equal((await connect(t, nodes.slice(0, 2)).get("a")).text, "other");
});

test("nodes of another cluster than the named one get no request", async (t) => {
  const node = await startNode(t);
  const write = connect(t, node, { cluster: "named" }).put("a", "1");
  await assert.rejects(write, { name: "Unavailable", code: "wrong_cluster" });
  assert.equal(node.requests.length, 0);
});

test("learned addresses are used only in the same cluster", async (t) => {
  const peers = await startNodes(t, { cluster: "other" }, { isOld: true }, {});
  const given = await startNode(t, { peers });
  const db = connect(t, given);
  await db.get("a");
  given.handle = (response) => refuse(response, 503, "unavailable");
  await eventually(async () => (await db.get("a")) && peers[0].probes > 0 && peers[1].probes > 0);
  assert.deepEqual(peers.map(({ requests }) => requests.length > 0), [false, false, true]);
});

test("a cluster that is too old is refused", async (t) => {
  const tooOld = { name: "Unavailable", code: "upgrade_needed", message: /library of its release/ };
  const old = await startNode(t, { isOld: true });
  await assert.rejects(connect(t, old, { timeout: 3600 }).put("a", "1"), tooOld);
  assert.equal(old.requests.length, 0);

  const unknownField = (response) =>
    response.writeHead(400, { "Content-Type": "application/problem+json" })
      .end('{"code":"bad_request","detail":"an add has the unknown field sum"}');
  const node = await startHistoryNode(t, {
    "GET /v1/feeds/shop": json({ state: "active" }),
    "POST /v1/snapshots": undefined,
    "GET /v1/kv": refusal(404, "no_such_key"),
    "POST /v1/txn": inTurn(json({ succeeded: false, results: [] }), unknownField),
  });
  const db = connect(t, node);
  await assert.rejects(db.feed("shop").ready, tooOld);
  assert.equal(node.calls().length, 1);
  await assert.rejects(db.snapshot(), tooOld);
  // The first transaction fails at its refresh, and the second at its commit.
  for (let i = 0; i < 2; i++) {
    await assert.rejects(db.transact((txn) => txn.get("a").then(() => txn.add("b"))), tooOld);
  }
  assert.equal(node.calls("POST /v1/txn/refresh").length, 1);
});

test("a replacement of the cluster is followed, and ends what began before it", async (t) => {
  const locks = lockHandler();
  const node = await startNode(t, {
    handle(response, request) {
      if (request.method === "PUT") return;
      if (request.url.includes("limit=")) {
        return response.end('{"items":[{"key":"a"}],"next_page_token":"b"}');
      }
      return locks(response, request);
    },
  });
  const db = connect(t, node);
  const lock = await db.lock("a", { ttl: 300 });
  const scan = db.scan();
  await scan.next();
  const write = db.put("a", "1").catch((error) => error);
  await eventually(() => node.requests.some(({ method }) => method === "PUT"));
  let runs = 0;
  await db.transact(async (txn) => {
    await Promise.all([txn.get("a"), txn.get("b")]);
    runs++;
    node.cluster = "restored";
  });
  assert.equal(runs, 2);
  assert.ok(node.probes > 5);
  assert.equal((await write).name, "OutcomeUnknown");
  await assert.rejects(scan.next(), { code: "wrong_cluster" });
  await eventually(() => lock.lost.aborted);
  assert.match(lock.lost.reason.message, /replaced/);
});

test("a replacement is not followed while a node of the old cluster may return", async (t) => {
  const nodes = await startNodes(t, {}, {});
  const db = connect(t, nodes, { timeout: 4 });
  await db.get("a");
  nodes[0].cluster = "other";
  nodes[1].stop();
  await assert.rejects(db.get("a"), { name: "Unavailable", code: "wrong_cluster" });
});

test("a watch of another history reports a new value that has the old etag", async (t) => {
  let [history, stream] = ["first"];
  const node = await startNode(t, {
    handle(response, { url, headers }) {
      if (url.startsWith("/v1/kv")) {
        return response.end(JSON.stringify({ items: [{ key: "a", value: history, etag: "1" }] }));
      }
      if (headers["last-event-id"] === "first:1") return refuse(response, 410, "compacted");
      (stream = response).setHeader("Multiraft-History", history).write("id: 1\n\n");
    },
  });
  const watch = connect(t, node).watch({ initial: true });
  assert.equal((await watch.poll(60)).text, "first");
  history = "second";
  stream.end();
  assert.equal((await watch.poll(60)).text, "second");
});
