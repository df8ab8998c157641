// The syntax of requests and responses, without a socket.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  EncodedResponse, formatHead, formatHeaders, HEAD_BYTES_MAX, ResponseParser,
} from "../dist/http.js";
import { seededRandom } from "./mock_node.mjs";

const { cases } = JSON.parse(readFileSync(new URL("../../responses.json", import.meta.url)));
const OK = "HTTP/1.1 200 OK\r\n";
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`;

/** Feeds the pieces, and then the end of the connection if the response is not complete. */
function parse(...pieces) {
  const parser = new ResponseParser();
  let body = "";
  try {
    for (const piece of pieces) {
      parser.feed(Buffer.from(piece, "latin1"));
      body += parser.takeBody()?.toString("latin1") ?? "";
    }
  } catch (error) {
    assert.ok(error instanceof SyntaxError, error);
    return error instanceof EncodedResponse ? "encoded" : "malformed";
  }
  if (!parser.isComplete) parser.feedEnd();
  if (!parser.isComplete) return "truncated";
  const { head: { status, headers }, closes } = parser;
  return { status, headers: { ...headers }, body, closes };
}

for (const { name, text, then, error, ends_with_connection: endsWithConnection } of cases) {
  test(`responses.json: ${name}`, () => {
    const expected = error ?? { headers: {}, closes: false, ...then };
    const parseCase = (...pieces) => {
      const result = parse(...pieces);
      if (!result.headers) return result;
      const headers = Object.keys(then?.headers ?? {}).map((key) => [key, result.headers[key]]);
      return { ...result, headers: Object.fromEntries(headers) };
    };
    assert.deepEqual(parseCase(...text), expected);
    for (let cut = 0; cut < text.length; cut++) {
      assert.deepEqual(parseCase(text.slice(0, cut), text.slice(cut)), expected);
    }
    if (error || endsWithConnection) return;
    assert.deepEqual(parseCase(`${text}H`), { ...expected, closes: true });
    for (let cut = 0; cut < text.length; cut++) {
      assert.equal(parse(text.slice(0, cut)), "truncated");
    }
  });
}

test("repeated headers are joined, and any name is allowed", () => {
  const { headers } = parse(`${OK}Via: a\r\nvia: b\r\nConstructor: \xe4\r\n\r\n`);
  assert.deepEqual(headers, { via: "a, b", constructor: "\xe4" });
});

test("a malformed or ambiguous response is refused", () => {
  const lengths = ["", "-1", "+1", "1e3", "0x1", "1 1", "9".repeat(16), "1\r\nContent-Length: 2"];
  for (const text of [
    "\x15\x03\x03", "SSH-2.0", "HTTP/2 200\r\n", "HTTP/1.1 20 OK\r\n", "HTTP/1.1 2000\r\n",
    "HTTP/1.1 200 OK\n", "HTTP/1.1 101 Switching\r\n",
    ...["a", ": b", "a : b", "a: b\rc", "a: \0", "a: b\nc: d"].map((line) =>
      `${OK}${line}\r\n`),
    ...lengths.map((length) => `${OK}Content-Length: ${length}\r\n\r\n`),
    ...["", "-1", "0x1", "g", "f".repeat(13), "1\r\nab", "0\r\nHTTP/1.1 200 OK"].map((line) =>
      `${CHUNKED}${line}\r\n`),
  ]) {
    assert.equal(parse(text), "malformed", text);
  }
});

test("everything but the body has a limit", () => {
  const head = (bytes) => `${`${OK}a: `.padEnd(bytes - 4, "b")}\r\n\r\n`;
  assert.equal(parse(head(HEAD_BYTES_MAX)).status, 200);
  assert.equal(parse(head(HEAD_BYTES_MAX + 1)), "malformed");
  for (const [start, repeated] of [
    [OK, "a"], [OK, "a: b\r\n"], ["", "HTTP/1.1 100 Continue\r\n\r\n"], [`${CHUNKED}1;`, "a"],
    [`${CHUNKED}0\r\n`, "a: b\r\n"],
  ]) {
    assert.equal(parse(start, ...Array(70).fill(repeated.repeat(1000))), "malformed", repeated);
  }
  assert.equal(parse(CHUNKED, "1\r\na\r\n".repeat(20_000), "0\r\n\r\n").body.length, 20_000);
});

test("a body shares its memory with nothing else", () => {
  const parser = new ResponseParser();
  parser.feed(Buffer.from(`${OK}Content-Length: 2\r\n\r\nab`));
  assert.equal(parser.takeBody().buffer.byteLength, 2);
});

const SEEDS = Number(process.env.FUZZ_SEEDS ?? 3000);
const FRAGMENTS = ["", "\r", "\n", "\r\n", "\r\n\r\n", ":", " ", ";", "0", "f", "-", OK, CHUNKED];

function split(text, below) {
  const pieces = [];
  const longest = 1 + below(60);
  for (let at = 0; at < text.length;) pieces.push(text.slice(at, (at += 1 + below(longest))));
  return pieces;
}

const noise = (below) =>
  (below(2) ? FRAGMENTS[below(FRAGMENTS.length)] : String.fromCharCode(below(256)));

test("any body is returned as it was sent, in any framing and any packets", () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const below = seededRandom(seed);
    const body = Array.from({ length: below(30) }, () => noise(below)).join("");
    const chunks = split(body, below).map((data) => `${data.length.toString(16)}\r\n${data}\r\n`);
    for (const text of [
      `${OK}Content-Length: ${body.length}\r\n\r\n${body}`, `${OK}\r\n${body}`,
      `${CHUNKED}${chunks.join("")}0\r\n\r\n`,
    ]) {
      assert.equal(parse(...split(text, below)).body, body, `seed ${seed}`);
    }
  }
});

test("a damaged response has the same result however it is split", () => {
  const texts = cases.map(({ text }) => text);
  for (let seed = 1; seed <= SEEDS; seed++) {
    const below = seededRandom(seed);
    let text = texts[below(texts.length)];
    for (let edits = below(3); edits >= 0; edits--) {
      const at = below(text.length + 1);
      text = text.slice(0, at) + noise(below) + text.slice(at + below(3));
    }
    const whole = parse(text);
    assert.deepEqual(parse(...split(text, below)), whole, `seed ${seed}`);
    // The client sends some of these values back in its own headers.
    assert.doesNotThrow(() => formatHeaders(whole.headers ?? {}), `seed ${seed}`);
  }
});

test("a request has a length if it has a body, or if its method usually has one", () => {
  const lines = formatHeaders({ Host: "c" });
  assert.equal(formatHead("GET", "/a?b", lines), "GET /a?b HTTP/1.1\r\nHost: c\r\n\r\n");
  assert.equal(formatHead("DELETE", "/", ""), "DELETE / HTTP/1.1\r\n\r\n");
  assert.equal(formatHead("POST", "/", ""), "POST / HTTP/1.1\r\nContent-Length: 0\r\n\r\n");
  assert.equal(formatHead("PUT", "/", "", 12), "PUT / HTTP/1.1\r\nContent-Length: 12\r\n\r\n");
});

test("no value can end its line, and the error does not repeat it", () => {
  const isRefusal = (error) => error.name === "InvalidRequest" && !/hunter2/.test(error.message);
  // In Latin-1, U+010A would become a line feed.
  for (const text of ["\r", "\n", "\0", "\x7f", "\u010a"].map((bad) => `hunter2${bad}a: b`)) {
    assert.throws(() => formatHeaders({ Authorization: text }), isRefusal);
    assert.throws(() => formatHead("GET", `/${text.replace(" ", "")}`, ""), isRefusal);
  }
  assert.throws(() => formatHead("GET", "/hunter2 HTTP/1.0", ""), isRefusal);
});
