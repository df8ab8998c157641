// A server that stands in for a node, and helpers that all tests share.
// The test files run side by side, so keep each one shorter than about twelve seconds.
import { once } from "node:events";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "multiraft";

export const PROXY = { Server: "nginx" };

const clients = new WeakMap();

/**
 * Serves probes and discovery, and passes the responses of all other requests to `handle`. A test
 * can change the fields of the result at any time. A node with `isOld` behaves like release 0.3.0.
 */
export async function startNode(t, fields = {}) {
  const node = {
    cluster: "ours",
    peers: [],
    headers: {},
    handle: (response) => response.end("value"),
    probe: (response) => response.end(),
    probes: 0,
    surveys: 0,
    discoveries: 0,
    requests: [],
    ...fields,
  };
  const server = createServer((request, response) => {
    if (request.url === "/livez") node.probes++;
    else if (request.url === "/readyz") node.surveys++;
    else if (request.url !== "/v1/nodes") node.requests.push(request);
    if (node.isFrozen) return;
    response.setHeader("Multiraft-Served-By", node.port).setHeader("Multiraft-Time", Date.now());
    response.setHeader("X-Request-Id", request.headers["x-request-id"]);
    if (!node.isOld) response.setHeader("Multiraft-Cluster", node.cluster);
    for (const [name, value] of Object.entries(node.headers)) response.setHeader(name, value);
    const expected = request.headers["multiraft-cluster"] ?? node.cluster;
    if (!node.isOld && expected !== node.cluster) return refuse(response, 421, "wrong_cluster");
    if (request.url === "/livez") return node.probe(response);
    // The tests rely on the client's first choice, so no survey may move it.
    if (request.url === "/readyz") return refuse(response, 404, "no_such_path");
    if (request === node.requests.at(-1)) return node.handle(response, request);
    const nodes = [node, ...node.peers].map((each) =>
      ({ id: each.port, api_address: each.advertised ?? each.address, self: each === node }));
    response.end(JSON.stringify({ nodes }));
    node.discoveries++;
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  node.port = server.address().port;
  node.address = `127.0.0.1:${node.port}`;
  node.stop = () => {
    server.close();
    server.closeAllConnections();
  };
  // The clients are closed first, so that they can release their locks.
  t.after(() => Promise.all((clients.get(t) ?? []).map((db) => db.close())).then(node.stop));
  return node;
}

export const startNodes = (t, ...fields) => Promise.all(fields.map((each) => startNode(t, each)));

export function refuse(response, status, code, headers = {}) {
  response.writeHead(status, { "Content-Type": "application/problem+json", ...headers });
  response.end(JSON.stringify({ code, detail: code, outcome: "not_applied", request_id: "1" }));
}

export function connect(t, nodes, options = {}) {
  const db = new Client([nodes].flat().map(({ address }) => address), { timeout: 60, ...options });
  clients.set(t, [...(clients.get(t) ?? []), db]);
  return db;
}

export const getAll = (db, count) =>
  Promise.all(Array.from({ length: count }, (_, i) => db.get(String(i))));

export const isForGroup = ({ url }) => url.startsWith("/v1/groups/");

/** Starts calls that end only when the client is closed. */
export function startCalls(count, call) {
  for (let i = 0; i < count; i++) call().catch(() => {});
}

export async function eventually(condition) {
  for (const deadline = Date.now() + 60_000; !(await condition()); await sleep(10)) {
    if (Date.now() > deadline) throw new Error(`this has not become true: ${condition}`);
  }
}

export function blockEventLoop(ms) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Returns a function whose results are below its argument, and depend only on the seed. */
export function seededRandom(seed) {
  let state = Math.imul(seed + 1, 0x9e3779b9);
  return (limit) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * limit);
  };
}

/** A handler that grants every lock, and then responds to renewals with `renew`. */
export function lockHandler(renew = (succeed) => succeed()) {
  let value;
  return async (response, request) => {
    if (request.url.startsWith("/v1/watch")) return response.write("id: 1\n\n");
    if (request.method === "GET") return response.setHeader("ETag", '"1"').end(value);
    const { compare, then } = JSON.parse(Buffer.concat(await request.toArray()));
    const succeed = () => response.end('{"succeeded":true,"index":"1","results":[]}');
    if (!then[0]?.put) return succeed();
    value = Buffer.from(then[0].put.value_base64, "base64");
    return compare[0].exists === false ? succeed() : renew(succeed);
  };
}
