import assert from "node:assert/strict";
import { test } from "node:test";
import { EventParser } from "../dist/events.js";

// Entry 7 has two changes, of which the first has an older etag. A merged stream follows.
const STREAM = 'id: 6\nevent: put\ndata: {"key":"a","value":": ","etag":"5","index":"7"}\n\n' +
  'id: 7\nevent: delete\ndata: {"key_base64":"Yg==","etag":"7"}\n\n' +
  'event: put\ndata: {"key":"c","value":"","etag":"9"}\n\n' +
  "event: progress\ndata: {}\n\nid: 7.Yw.9\nevent: progress\ndata: {}\n\n";
const COVERED = { 7: "ab", "7.Yw.9": "abc" };

test("a stream that is cut anywhere delivers what its position covers", () => {
  for (let cut = 0; cut <= STREAM.length; cut++) {
    const parser = new EventParser();
    const keysIn = (text) => parser.feed(text).map((event) => event.key).join("");
    const first = keysIn(STREAM.slice(0, cut));
    assert.equal(first, COVERED[parser.position] ?? "");
    assert.equal(first + keysIn(STREAM.slice(cut)), "abc");
  }
});
