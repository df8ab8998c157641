// The window of uploads.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, isForGroup, refuse, startCalls, startNode } from "./mock_node.mjs";

const MIB = Buffer.alloc(1 << 20);

test("uploads that the operating system has accepted at once are not sent again", async (t) => {
  const node = await startNode(t, {
    async handle(response, request) {
      await sleep(3000);
      request.resume().on("end", () => response.end());
    },
  });
  const db = connect(t, node);
  await Promise.all([db.put("a", MIB), db.put("b", MIB)]);
  assert.equal(node.requests.length, 2);
});

test("uploads wait for the window without delaying small calls", async (t) => {
  const node = await startNode(t, {
    handle: (response, { method }) => method === "GET" && response.end("value"),
  });
  const db = connect(t, node);
  startCalls(130, () => db.put("a", MIB.subarray(0, 400_000)));
  await db.get("a");
  assert.ok(node.requests.length < 64, `${node.requests.length} requests`);
});

test("uploads to a group that does not respond let other uploads pass", async (t) => {
  const node = await startNode(t, {
    handle: (response, request) =>
      request.resume().on("end", () => isForGroup(request) || response.end()),
  });
  const db = connect(t, node);
  startCalls(50, () => db.group(7).put("a", MIB));
  await db.put("a", MIB, { signal: AbortSignal.timeout(20_000) });
});

test("a refusal that comes before the end of an upload is its result", async (t) => {
  const node = await startNode(t, { handle: (response) => refuse(response, 403, "forbidden") });
  const upload = connect(t, node).put("a", Buffer.alloc(8 << 20));
  await assert.rejects(upload, { name: "Forbidden" });
});
