// A process runs for as long as it waits for a call, and no longer.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { test } from "node:test";
import { promisify } from "node:util";
import { startHistoryNode } from "./history_node.mjs";
import { lockHandler, refuse, startNode } from "./mock_node.mjs";

/** Runs a script that never closes its client `db`, and returns its output. */
async function run(addresses, script) {
  const source = `import { Client } from "multiraft";
    const db = new Client(${JSON.stringify(addresses)});
    ${script};
    // This timer runs only if something else, such as a probe of ten seconds, is still running.
    setTimeout(() => console.log("still running"), 8000).unref();`;
  const options = { cwd: new URL(".", import.meta.url), timeout: 60_000 };
  const args = ["--input-type=module", "--eval", source];
  return (await promisify(execFile)(process.execPath, args, options)).stdout.trim();
}

/** Returns an address that ignores new connections, because its backlog is full. */
async function startSwitchedOffMachine(t, host = "127.0.0.1", wantedPort = 0) {
  const child = spawn(process.execPath, ["--eval", `
    const server = require("net").createServer().listen(${wantedPort}, "${host}", 1, () => {
      require("fs").writeSync(1, String(server.address().port));
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120_000);
      process.exit();
    });`]);
  const port = Number(await once(child.stdout, "data"));
  const sockets = [1, 2].map(() => connectTcp(port, host).on("error", () => {}));
  t.after(() => child.kill("SIGKILL"));
  await Promise.all(sockets.map((socket) => once(socket, "connect")));
  return `${host}:${port}`;
}

test("a script that does not release its lock exits", async (t) => {
  const { address } = await startNode(t, { handle: lockHandler() });
  const script = `const lock = await db.lock("a");
    await new Promise((resolve) => setTimeout(resolve, 300));
    process.on("exit", () => console.log(lock.lost.aborted));`;
  assert.equal(await run([address], script), "false");
});

test("a script with a lock exits although its cluster has been switched off", async (t) => {
  const grant = lockHandler();
  const node = await startNode(t, {
    handle: (response, request) =>
      (request.method === "GET" ? node.stop() : grant(response, request)),
  });
  await startSwitchedOffMachine(t, "127.0.0.2", node.port);
  const script = `let address = "127.0.0.1";
    (await import("node:dns")).default.lookup = (_name, _options, callback) =>
      callback(null, [{ address }]);
    const lock = await db.lock("a", { ttl: 3600 });
    address = "127.0.0.2";
    await new Promise((resolve) => setTimeout(resolve, 3000));
    console.log(lock.lost.aborted);`;
  assert.equal(await run([`kv.test:${node.port}`], script), "false");
});

test("a script waits for its retries and for the events of its watch", async (t) => {
  const node = await startNode(t, {
    handle(response) {
      if (node.requests.length < 4) return refuse(response, 503, "unavailable");
      response.write("id: 1\n\n");
      setTimeout(() => response.write('id: 2\nevent: put\ndata: {"key":"a","etag":"2"}\n\n'), 300);
    },
  });
  assert.equal(await run([node.address], "console.log((await db.watch().next()).value.etag)"), "2");
});

test("a script exits with an open snapshot, a feed, and an ack that it retries", async (t) => {
  const { address } = await startHistoryNode(t, {
    "POST /v1/feeds/shop/ack": (response) => refuse(response, 503, "no_space"),
    "PATCH /v1/snapshots/s1": () => {},
  });
  const script = `await db.snapshot({ ttl: 3 });
    const feed = db.feed("shop");
    console.log((await feed.next()).value.type);
    await feed.ack("h:1");
    await new Promise((resolve) => setTimeout(resolve, 1200));`;
  assert.equal(await run([address], script), "put");
});

test("a script does not wait for the probes of other addresses", async (t) => {
  const [healthy, frozen] = [await startNode(t), await startNode(t, { isFrozen: true })];
  const addresses = [await startSwitchedOffMachine(t), frozen.address, healthy.address];
  assert.equal(await run(addresses, 'console.log((await db.get("a")).text)'), "value");
});
