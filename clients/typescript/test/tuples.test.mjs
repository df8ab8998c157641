// Replays clients/tuples.json, and checks random tuples.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Float64, InvalidRequest, Subspace, Uuid } from "../dist/index.js";

const vectors = JSON.parse(readFileSync(new URL("../../tuples.json", import.meta.url)));
const plain = new Subspace();
const fromHex = (hex) => Buffer.from(hex, "hex");

function parsed(element) {
  if (Array.isArray(element)) return element.map(parsed);
  if (element === null || typeof element !== "object") return element;
  if ("int" in element) return BigInt(element.int);
  if ("float" in element) return new Float64(Number(element.float));
  return "uuid" in element ? new Uuid(element.uuid) : fromHex(element.bytes);
}

function assertRefused(call, problem) {
  assert.throws(call, (error) =>
    error instanceof InvalidRequest && error.code === "bad_tuple" && error.detail.includes(problem),
  problem);
}

/** Returns a function that draws integers below its argument. */
const generator = (state) => (bound) => {
  state = state * 48271 % 2147483647;
  return state % bound;
};

function randomTuple(below, depth = 0) {
  const some = (choices) => Array.from({ length: below(4) }, () => choices[below(choices.length)]);
  const bytes = (length) => Buffer.from(Array.from({ length }, () => below(256)));
  const makers = [
    () => null,
    () => Buffer.from(some([0, 1, 97, 255])),
    () => some(["\0", "a", "a".repeat(23), "é", "\uffff", "\u{10000}"]).join(""),
    () => (depth < 3 ? randomTuple(below, depth + 1) : []),
    () => bytes(8).readBigInt64BE() >> BigInt(below(64)),
    () => bytes(8).readBigUInt64BE(),
    () => new Float64([0, -0, bytes(8).readDoubleBE() || Infinity][below(3)]),
    () => below(2) === 0,
    () => new Uuid(`${bytes(4).toString("hex")}-0000-00ff-ff00-${bytes(6).toString("hex")}`),
  ];
  return Array.from({ length: below(4) }, () => makers[below(makers.length)]());
}

/** The order that the manual promises, without the encoding. */
function compare(a, b) {
  const sign = (x, y) => (x < y ? -1 : Number(x > y));
  const types = [undefined, Buffer, String, Array, BigInt, Float64, Boolean, Uuid];
  const byType = types.indexOf(a?.constructor) - types.indexOf(b?.constructor);
  if (byType !== 0 || a === null) return byType;
  if (Array.isArray(a)) {
    const differences = a.slice(0, b.length).map((element, i) => compare(element, b[i]));
    return differences.find(Boolean) ?? a.length - b.length;
  }
  if (typeof a === "string" || Buffer.isBuffer(a)) return Buffer.from(a).compare(Buffer.from(b));
  if (a.value === 0 && b.value === 0) return sign(1 / a.value, 1 / b.value);
  return sign(a.value ?? a, b.value ?? b);
}

test("the vectors are packed and unpacked", () => {
  for (const { tuple, key } of vectors.ordered) {
    assert.equal(plain.pack(parsed(tuple)).toString("hex"), key);
    assert.deepEqual(plain.unpack(fromHex(key)), parsed(tuple));
  }
});

test("a NaN with any bits is unpacked, and packed as one key", () => {
  for (const key of vectors.other_nans) {
    assert.deepEqual(plain.pack(plain.unpack(fromHex(key))), plain.pack([new Float64(NaN)]));
  }
});

test("a malformed key is refused", () => {
  for (const { key, error } of vectors.malformed) {
    assertRefused(() => plain.unpack(fromHex(key)), error);
  }
  assertRefused(() => plain.unpack(Buffer.alloc(1e6, 5)), "levels deep");
  assertRefused(() => plain.unpack("text"), "must be a Uint8Array");
});

test("a span has the tuple and longer ones", () => {
  for (const { prefix, tuple, start, end, inside, outside } of vectors.spans) {
    const outer = new Subspace(fromHex(prefix));
    const inner = outer.subspace(parsed(tuple));
    assert.deepEqual(outer.span(parsed(tuple)), { start: fromHex(start), end: fromHex(end) });
    assert.deepEqual(inner.span(), { start: inner.prefix, end: fromHex(end) });
    for (const key of inside.map(fromHex)) {
      assert.deepEqual(outer.unpack(key), [...parsed(tuple), ...inner.unpack(key)]);
    }
    for (const key of outside.map(fromHex)) {
      assert.equal(inner.contains(key), false);
      assertRefused(() => inner.unpack(key), "not in this subspace");
    }
  }
});

test("a safe integer has the key of its bigint", () => {
  const numbers = Array.from({ length: 53 }, (_, bits) => [2 ** bits, 2 ** (bits + 1) - 1]).flat();
  for (const number of [0, ...numbers].flatMap((each) => [each, -each])) {
    assert.deepEqual(plain.unpack(plain.pack([number])), [BigInt(number)]);
  }
});

test("an element without an encoding is refused", () => {
  const cycle = [];
  cycle.push(cycle);
  const deepest = plain.unpack(fromHex("05".repeat(32) + "00".repeat(32)));
  for (const [element, problem] of [
    [1.5, "Float64"], [NaN, "Float64"], [2 ** 53, "bigint"], [2n ** 64n, "range"],
    [-(2n ** 63n) - 1n, "range"], ["\ud800", "UTF-8"], ["a\udc00", "UTF-8"],
    [undefined, "type undefined"], [new Array(1), "type undefined"], [new Date(0), "type Date"],
    [new Uint16Array(1), "type Uint16Array"], [cycle, "levels deep"], [deepest, "levels deep"],
  ]) {
    assertRefused(() => plain.pack([element]), problem);
  }
  assertRefused(() => plain.pack("ada"), "must be an array");
  assertRefused(() => new Uuid("0011"), "Uuid needs");
  assertRefused(() => new Float64("1"), "Float64 needs");
});

test("results share no memory with arguments, and a view is read only within its bounds", () => {
  const space = new Subspace("a");
  space.prefix.fill(0);
  const key = space.pack([Uint8Array.of(7), 256]);
  assertRefused(() => space.unpack(new Uint8Array(key).subarray(0, -1)), "is truncated");
  const tuple = new Subspace("a").unpack(key);
  key.fill(0);
  assert.deepEqual(tuple, [Buffer.of(7), 256n]);
});

test("elements survive each growth of the key's buffer", () => {
  for (let length = 0; length < 200; length++) {
    const tuple = [[["a".repeat(length)], Buffer.alloc(length)], ...Array(length).fill(-1n), "é"];
    assert.deepEqual(plain.unpack(plain.pack(tuple)), tuple);
  }
});

for (const seed of [1, 2, 3]) {
  test(`random tuples round-trip, and sort like their keys (seed ${seed})`, () => {
    const [below, space] = [generator(seed), new Subspace("app/")];
    const tuples = Array.from({ length: 1000 }, () => randomTuple(below));
    const keys = tuples.map((tuple) => space.pack(tuple)).sort(Buffer.compare);
    assert.deepEqual(keys.map((key) => space.unpack(key)), tuples.sort(compare));
  });
}
