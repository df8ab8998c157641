// The parser of bundles, and the cases that need exact control of the event loop.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BundleParser } from "../dist/bundle_parser.js";
import { connect, eventually, getAll, seededRandom, startNode } from "./mock_node.mjs";

const TYPE = "application/vnd.multiraft.bundle";
const BODY = "1 200 9 12\r\nETag: 7\r\n0 200 0 0\r\nx0 204 0 0\r\n";

function parse(pieces) {
  const parser = new BundleParser({ via: "proxy" });
  try {
    return pieces.flatMap((piece) => parser.feed(Buffer.from(piece, "latin1")));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return "malformed";
  }
}

test("the parts of a bundle do not depend on the pieces in which they arrive", () => {
  const body = Buffer.from("0 200 0 0\r\nx");
  assert.deepEqual(parse([...BODY]), [
    { number: 1, status: 200, headers: { via: "proxy", etag: "7" }, body },
    { number: 0, status: 204, headers: { via: "proxy" }, body: Buffer.alloc(0) },
  ]);
  for (let seed = 0; seed < Number(process.env.FUZZ_SEEDS ?? 2000); seed++) {
    const below = seededRandom(seed);
    const fragment = ["", "\r\n", "\n", " ", ": ", "9", "9".repeat(30), "-", "\xff"][below(9)];
    const at = below(BODY.length);
    const text = BODY.slice(0, at) + fragment + BODY.slice(at + below(3));
    const cut = below(text.length);
    assert.deepEqual(parse([text.slice(0, cut), text.slice(cut)]), parse([text]), `seed ${seed}`);
  }
});

/** Its bundles stay open in `node.bundles`. */
async function startBundlingNode(t) {
  const node = await startNode(t, { headers: { "Multiraft-Bundles": "true" }, bundles: [] });
  node.handle = async (response, request) => {
    if (request.url !== "/v1/bundle") return response.end("alone");
    const count = Buffer.concat(await request.toArray()).toString().match(/^GET /gm).length;
    node.bundles.push({ count, response: response.setHeader("Content-Type", TYPE) });
  };
  const db = connect(t, node);
  await db.get("first");
  return { node, db };
}

test("a response does not wait for the others of its bundle", async (t) => {
  const { node, db } = await startBundlingNode(t);
  const [lone, slow, fast] = ["a", "b", "c"].map((key) => db.get(key));
  await eventually(() => node.bundles.length === 1);
  node.bundles[0].response.write("1 200 0 4\r\nfast");
  assert.deepEqual([(await lone).text, (await fast).text], ["alone", "fast"]);
  node.bundles[0].response.end("0 200 0 4\r\nslow");
  assert.equal((await slow).text, "slow");
});

test("an aborted call is not sent, and the last one closes its bundle", async (t) => {
  const { node, db } = await startBundlingNode(t);
  const controllers = Array.from({ length: 4 }, () => new AbortController());
  const calls = controllers.map(({ signal }) => db.get("a", { signal }).catch(() => {}));
  controllers[1].abort();
  await eventually(() => node.bundles.length === 1);
  assert.equal(node.bundles[0].count, 2);
  for (const controller of controllers) controller.abort();
  await Promise.all(calls);
  await eventually(() => node.bundles[0].response.destroyed);
});

test("a burst is divided into bundles that a node accepts", async (t) => {
  const { node, db } = await startBundlingNode(t);
  getAll(db, 100).catch(() => {});
  await eventually(() => node.bundles.length === 2);
  assert.deepEqual(node.bundles.map(({ count }) => count).sort(), [35, 64]);
});
