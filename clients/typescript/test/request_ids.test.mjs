// A response must belong to its request.
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, eventually, refuse, startNode } from "./mock_node.mjs";

test("a response with another request id is discarded with its connection", async (t) => {
  const node = await startNode(t, {
    handle(response) {
      if (node.requests.length > 1) return response.end("own");
      response.setHeader("X-Request-Id", "other").end("foreign");
    },
  });
  assert.equal((await connect(t, node).get("a")).text, "own");
  assert.notEqual(node.requests[0].socket, node.requests[1].socket);
});

for (const [status, code, connection, name] of [
  [503, "too_many_connections", "close", "Unavailable"],
  [408, "timeout", "close", "Unavailable"],
  [431, "header_too_large", "close", "InvalidRequest"],
  [503, "too_many_connections", "keep-alive", "OutcomeUnknown"],
  [503, "unavailable", "close", "OutcomeUnknown"],
]) {
  test(`${code} with another id and Connection: ${connection} means ${name}`, async (t) => {
    const headers = { "X-Request-Id": "of the node", "Connection": connection };
    const node = await startNode(t, { handle: (reply) => refuse(reply, status, code, headers) });
    await assert.rejects(connect(t, node, { timeout: 2 }).put("a", "1"), { name });
  });
}

test("a proxy may replace the id of every request", async (t) => {
  const node = await startNode(t, { headers: { "X-Request-Id": "of the proxy" } });
  assert.equal((await connect(t, node).get("a")).text, "value");
  assert.equal(node.requests.length, 1);
});

test("bytes that arrive on an idle connection close it", async (t) => {
  const node = await startNode(t);
  const db = connect(t, node);
  await db.get("a");
  const { socket } = node.requests[0];
  socket.setTimeout(0).write("HTTP/1.1 200 OK\r\nMultiraft-Served-By: 1\r\n\r\n");
  await eventually(() => socket.destroyed);
  assert.equal((await db.get("a")).text, "value");
});
