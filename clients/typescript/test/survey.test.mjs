// The measurement of the distances. tests/clients/test_nearest.py shows where the client moves.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, eventually, startNodes } from "./mock_node.mjs";

test("a survey outlasts a call that ends before the survey has connected", async (t) => {
  const nodes = await startNodes(t, {}, {});
  const db = connect(t, nodes);
  await db.get("a");
  await sleep(1100);
  const controller = new AbortController();
  const call = db.get("a", { signal: controller.signal });
  controller.abort();
  await assert.rejects(call, { code: "cancelled" });
  // The survey opens a new connection to the current address.
  await eventually(() => nodes.every(({ surveys }) => surveys > 0));
});
