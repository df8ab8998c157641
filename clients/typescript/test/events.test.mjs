import assert from "node:assert/strict";
import { test } from "node:test";
import { EventParser } from "../dist/events.js";

// Entry 7 has two changes, of which the first has an older etag. A merged stream follows.
const STREAM = 'id: 6\nevent: put\ndata: {"key":"a","value":": ","etag":"5","index":"7"}\n\n' +
  'id: 7\nevent: delete\ndata: {"key_base64":"Yg==","etag":"7"}\n\n' +
  'event: put\ndata: {"key":"c","value":"","etag":"9"}\n\n' +
  'event: delete_span\ndata: {"start":"d","end_base64":"/w==","etag":"9"}\n\n' +
  "event: progress\ndata: {}\n\nid: 7.Yw.9\nevent: progress\ndata: {}\n\n";
const COVERED = { 7: "ab", "7.Yw.9": "abcd" };

test("a stream that is cut anywhere delivers what its position covers", () => {
  for (let cut = 0; cut <= STREAM.length; cut++) {
    const parser = new EventParser();
    const keysIn = (text) => parser.feed(text).map((event) => event.key ?? event.start).join("");
    const first = keysIn(STREAM.slice(0, cut));
    assert.equal(first, COVERED[parser.position] ?? "");
    assert.equal(first + keysIn(STREAM.slice(cut)), "abcd");
  }
});

const FRAGMENTS = ["", "\n", "\n\n", "\r", "\0", ": ", '"', "-", "null", "1e999", "[", "id: ", "€"];

function parse(pieces) {
  const parser = new EventParser();
  try {
    return { events: pieces.flatMap((piece) => parser.feed(piece)), position: parser.position };
  } catch {
    return { events: [] }; // A watch reconnects after any error of the parser.
  }
}

test("a damaged stream has the same result however it is split", () => {
  for (let seed = 1; seed <= Number(process.env.FUZZ_SEEDS ?? 3000); seed++) {
    let state = seed;
    const below = (limit) => (state = (state * 48_271) % 0x7fffffff) % limit;
    let text = STREAM;
    for (let edits = below(4); edits >= 0; edits--) {
      const at = below(text.length);
      const insert = below(4) ? FRAGMENTS[below(FRAGMENTS.length)] : text.slice(below(text.length));
      text = text.slice(0, at) + insert + text.slice(at + below(6));
    }
    const whole = parse([text]);
    assert.deepEqual(parse(text.match(RegExp(`.{1,${1 + below(40)}}`, "gs"))), whole, text);
    assert.match(whole.position ?? "", /^[!-~]*$/, text);
    assert.ok(whole.events.length < text.split(/event: (?:put|delete)/).length, text);
  }
});
