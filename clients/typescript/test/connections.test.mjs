// What the client writes to its sockets, and when it reuses or closes them.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import { createServer } from "node:net";
import { test } from "node:test";
import { Client } from "multiraft";
import { Exchange } from "../dist/exchange.js";
import { Pool } from "../dist/pool.js";
import { connect, eventually, refuse, startNode } from "./mock_node.mjs";

const HEAD = "HTTP/1.1 200 OK\r\nMultiraft-Served-By: 1\r\nMultiraft-Cluster: ours\r\n";

/** Does what global-agent does. */
function replaceAgents(t) {
  for (const module of [http, https]) {
    const { request } = module;
    module.request = (options) => request({ ...options, agent: module.globalAgent });
    t.after(() => (module.request = request));
  }
}

async function listen(t, onConnection) {
  const server = createServer((socket) => onConnection(socket.on("error", () => {})));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return server.address().port;
}

test("a client with a token sends nothing but TLS, although the agents are replaced", async (t) => {
  replaceAgents(t);
  const received = [];
  const port = await listen(t, (socket) => socket.once("data", (data) => {
    received.push(data);
    socket.end(`${HEAD}Content-Length: 0\r\n\r\n`);
  }));
  const db = new Client([`127.0.0.1:${port}`], { token: "hunter2" });
  t.after(() => db.close());
  await assert.rejects(db.get("a"), { code: "tls" });
  const TLS_HANDSHAKE = 0x16;
  assert.deepEqual(new Set(received.map((data) => data[0])), new Set([TLS_HANDSHAKE]));
});

test("calls reuse their connections, although the agents are replaced", async (t) => {
  replaceAgents(t);
  const node = await startNode(t);
  const db = connect(t, node);
  const countSockets = () =>
    process.report.getReport().libuv.filter(({ type }) => type === "tcp").length;
  const before = countSockets();
  for (let i = 0; i < 100; i++) await db.get("a");
  assert.ok(countSockets() - before < 20);
  await db.close();
  await eventually(() => countSockets() <= before);
});

test("keys and values of any bytes and sizes arrive unchanged", async (t) => {
  const node = await startNode(t, {
    async handle(response, request) {
      if (request.method === "PUT") node.value = Buffer.concat(await request.toArray());
      response.setHeader("ETag", '"1"').write(request.method === "GET" ? node.value : "");
      response.end();
    },
  });
  const db = connect(t, node);
  const key = "a HTTP/1.1\r\nInjected: 1\r\n\r\n";
  for (const size of [0, 1, 1023, 1024, 65_536, 65_537, 1 << 20]) {
    const value = randomBytes(size);
    await db.put(key, value);
    assert.ok(value.equals((await db.get(key)).value), `${size} bytes`);
  }
  assert.ok(node.requests.every(({ headers }) => !headers.injected));
  const refusal = { name: "InvalidRequest" };
  await assert.rejects(db.put("a", "", { ifMatch: '1"\r\nInjected: 1' }), refusal);
  assert.throws(() => connect(t, node, { token: "a\r\nInjected: 1" }), refusal);
});

for (const [name, respond] of Object.entries({
  "Connection: close": (s) => s.write(`${HEAD}Connection: close\r\nContent-Length: 2\r\n\r\nab`),
  "bytes after its end": (s) => s.write(`${HEAD}Content-Length: 2\r\n\r\nab${HEAD}\r\n`),
  "a body that ends with the connection": (s) => s.end(`HTTP/1.1 100 Go\r\n\r\n${HEAD}\r\nab`),
})) {
  test(`a response with ${name} is used, but its connection is not`, async (t) => {
    const node = await startNode(t, { handle: (_, { socket }) => respond(socket.setTimeout(0)) });
    const db = connect(t, node);
    for (let i = 0; i < 2; i++) assert.equal((await db.get("a")).text, "ab");
    assert.equal(node.requests.length, 2);
    await eventually(() => node.requests.every(({ socket }) => socket.destroyed));
  });
}

for (const [name, respond] of Object.entries({
  "is closed at the next request": (socket) => socket.destroy(), // nodejs/node#47130
  "is reset": (socket) => socket.resetAndDestroy(),
  "ends within a body": (socket) => socket.end(`${HEAD}Content-Length: 3\r\n\r\nab`),
  "ends between chunks": (s) => s.end(`${HEAD}Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n`),
  "delivers an endless head": (socket) => socket.write(HEAD + "a: b\r\n".repeat(20_000)),
})) {
  test(`a write is retried as being in doubt if its connection ${name}`, async (t) => {
    const node = await startNode(t, {
      handle: (response, { socket }) =>
        (node.requests.length === 2 ? respond(socket) : response.end()),
    });
    const db = connect(t, node);
    for (let i = 0; i < 2; i++) await db.put("a", "1");
    // Only a write in doubt keeps the time of its first attempt.
    const stamps = node.requests.slice(1).map(({ headers }) =>
      [headers["idempotency-key"], headers["idempotency-time"]]);
    assert.ok(stamps.length > 1 && stamps[0].every(Boolean));
    assert.deepEqual(stamps.at(-1), stamps[0]);
  });
}

test("a refusal during an upload is reported", async (t) => {
  const node = await startNode(t, { handle: (response) => refuse(response, 403, "forbidden") });
  await assert.rejects(connect(t, node).put("a", Buffer.alloc(1 << 20)), { name: "Forbidden" });
});

/** Starts an exchange with a server that passes its socket to `serve` at the first bytes. */
async function startExchange(t, serve, body) {
  const port = await listen(t, (socket) => {
    t.after(() => socket.destroy());
    socket.once("data", () => serve(socket));
  });
  const pool = new Pool({ host: "127.0.0.1", port }, "127.0.0.1", new Set());
  const connection = pool.open();
  const stream = await new Promise((resolve, onError) => {
    const onHead = () => resolve(exchange.streamBody());
    const compose = () => ({ head: "request", body });
    const exchange = new Exchange(connection, { compose, onSent() {}, onHead, onError });
  });
  return { pool, socket: connection.socket, stream };
}

test("a connection is closed if the response overtakes the request", async (t) => {
  const serve = (socket) => socket.pause().write(`${HEAD}Content-Length: 0\r\n\r\n`);
  const { pool, socket } = await startExchange(t, serve, Buffer.alloc(64 << 20));
  assert.ok(socket.destroyed && !pool.hasIdle);
});

test("a stream is received only as fast as it is read, and then frees its socket", async (t) => {
  const body = randomBytes(8 << 20);
  const { pool, socket, stream } = await startExchange(t, (server) => {
    server.write(`${HEAD}Content-Length: ${body.length}\r\n\r\n`);
    server.write(body);
  });
  await eventually(() => socket.isPaused());
  assert.ok(socket.bytesRead < 1 << 20);
  assert.ok(body.equals(Buffer.concat(await stream.toArray())));
  stream.destroy();
  assert.ok(pool.hasIdle && !socket.destroyed && !socket.isPaused());
});

test("a stream and its socket are destroyed together", async (t) => {
  const serve = (socket) => socket.write(`${HEAD}\r\n`);
  const first = await startExchange(t, serve);
  first.stream.destroy();
  assert.ok(first.socket.destroyed);
  const second = await startExchange(t, serve);
  second.socket.destroy();
  await assert.rejects(second.stream.toArray());
});
