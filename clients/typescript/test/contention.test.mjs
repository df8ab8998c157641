// The reservations of a transaction at a node that lets every commit conflict.
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, refuse, startNode } from "./mock_node.mjs";

/** Runs `body` until `lastRun`, which throws. Returns the bodies of refreshes and releases. */
async function conflict(t, body, lastRun = 9) {
  const [refreshes, releases] = [[], []];
  const node = await startNode(t, {
    async handle(response, request) {
      if (request.method === "GET") return refuse(response, 404, "no_such_key");
      const fields = JSON.parse(Buffer.concat(await request.toArray()));
      if (request.url === "/v1/txn") return response.end('{"succeeded":false,"results":[]}');
      (request.url === "/v1/txn/release" ? releases : refreshes).push(fields);
      response.end(JSON.stringify({ consistent: false, reserved: !!fields.reserve }));
    },
  });
  let runs = 0;
  await assert.rejects(connect(t, node).transact((txn) => {
    if (++runs === lastRun) throw new Error("stop");
    return body(txn, runs);
  }), /stop/);
  return { refreshes, releases };
}

test("reservations grow to their limit, and are released after an exception", async (t) => {
  const { refreshes, releases } = await conflict(t, async (txn) => {
    await txn.get("a");
    txn.put("a", "");
  });
  const reservations = refreshes.flatMap(({ reserve }) => reserve ?? []);
  assert.equal(new Set(reservations.map(({ id }) => id)).size, 7);
  reservations.forEach(({ ms }, i) => assert.ok(ms >= Math.min(50 << i, 2000) && ms <= 2000, ms));
  assert.equal(releases.at(-1).id, reservations.at(-1).id);
});

test("the keys of earlier runs are forgotten beyond the limit of a refresh", async (t) => {
  const { refreshes } = await conflict(t, (txn, run) => {
    for (let i = 0; i < 300; i++) txn.put(`${run}/${i}`, "");
    return txn.get("a");
  }, 18);
  // The history has started again with every third run, last with the 16th.
  assert.equal(refreshes.at(-1).keys.length, 601);
});
