// Probes, lookups and hedges.
import assert from "node:assert/strict";
import dns from "node:dns";
import { test } from "node:test";
import {
  PROXY, blockEventLoop, connect, eventually, refuse, startNode, startNodes,
} from "./mock_node.mjs";

test("clients with the same endpoints start at different nodes", async (t) => {
  const nodes = await startNodes(t, {}, {}, {});
  for (let i = 0; i < 60; i++) await connect(t, nodes).get("a");
  assert.ok(nodes.every(({ requests }) => requests.length > 0));
});

test("one aborted call is enough to leave a frozen node", async (t) => {
  const nodes = await startNodes(t, {}, {});
  const db = connect(t, nodes);
  await db.get("a");
  const frozen = nodes.find(({ requests }) => requests.length > 0);
  const { probes } = frozen;
  frozen.isFrozen = true;
  const controller = new AbortController();
  const aborted = db.get("a", { signal: controller.signal });
  await eventually(() => frozen.requests.length === 2);
  controller.abort();
  await assert.rejects(aborted, { code: "cancelled" });
  await eventually(() => frozen.probes > probes);
  await eventually(() => db.get("a", { signal: AbortSignal.timeout(100) }).catch(() => false));
});

test("a response that arrives while the event loop is blocked is not silence", async (t) => {
  const node = await startNode(t, {
    handle: (response) => response.end("value", () => blockEventLoop(2500)),
  });
  assert.equal((await connect(t, node).get("a")).text, "value");
  assert.deepEqual([node.requests.length, node.probes], [1, 1]);
});

test("a write whose attempts were all rejected is not in doubt", async (t) => {
  let first;
  const node = await startNode(t, {
    headers: PROXY,
    handle(response) {
      if (response === (first ??= response)) return;
      refuse(response, 507, "no_space");
      setTimeout(() => refuse(first, 503, "unavailable"), 50);
    },
  });
  await assert.rejects(connect(t, node).put("a", "1"), { name: "Unavailable", code: "no_space" });
  const [one, two] = node.requests.map(({ headers }) => headers);
  assert.equal(one["idempotency-time"], two["idempotency-time"]);
});

test("a write without the cluster's time is not hedged", async (t) => {
  const node = await startNode(t, { headers: { ...PROXY, "Multiraft-Time": "" }, handle() {} });
  await assert.rejects(connect(t, node, { timeout: 2 }).put("a", "1"), { name: "OutcomeUnknown" });
  assert.equal(node.requests.length, 1);
});

test("a call gets past a proxy that loses its first probe and three attempts", async (t) => {
  const node = await startNode(t, {
    headers: PROXY,
    probe: (response) => node.probes > 1 && response.end(),
    handle: (response) => node.requests.length > 3 && response.end("value"),
  });
  assert.equal((await connect(t, node, { timeout: 9 }).get("a")).text, "value");
});

test("a node is told less time than the call has", async (t) => {
  const node = await startNode(t);
  await connect(t, node).get("a");
  const { headers } = node.requests[0];
  assert.ok(headers["multiraft-timeout"] > 0 && headers["multiraft-timeout"] <= 59_500);
  assert.equal(headers["multiraft-leader-wait"], "250");
});

test("a slow lookup is shared by all calls and clients, and outlives them", async (t) => {
  const node = await startNode(t);
  const callbacks = [];
  t.mock.method(dns, "lookup", (_name, _options, callback) => callbacks.push(callback));
  const named = { address: `kv.test:${node.port}` };
  const clients = [connect(t, named), connect(t, named, { timeout: 0.3 })];
  await assert.rejects(clients[0].get("a", { signal: AbortSignal.timeout(10) }));
  await assert.rejects(clients[1].get("a"), { code: "unreachable", message: /name servers/ });
  assert.equal(callbacks.length, 1);
  // Nothing listens at the first address. Any further lookup never ends.
  callbacks[0](null, [{ address: "127.0.0.2" }, { address: "127.0.0.1" }]);
  assert.equal((await clients[0].get("a")).text, "value");
  assert.equal(node.requests[0].headers.host, named.address);
});

test("a name is resolved again when its address fails", async (t) => {
  const node = await startNode(t);
  const db = connect(t, { address: `moved.test:${node.port}` });
  const found = (address) => (_name, _options, callback) => callback(null, [{ address }]);
  const lookup = t.mock.method(dns, "lookup", found("127.0.0.2"));
  await assert.rejects(db.get("a"), { code: "unreachable" });
  lookup.mock.mockImplementation(found("127.0.0.1"));
  await eventually(() => db.get("a").catch(() => false));
});
