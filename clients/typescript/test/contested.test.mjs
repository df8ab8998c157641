// The memory of contested keys. The shared scenarios cover what needs no clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ContestedKeys } from "../dist/contested.js";

test("a contested key is marked until it rests for a minute, in its own cluster", () => {
  const [keys, body] = [new ContestedKeys(), { then: [{ put: { key_base64: "YQ==" } }] }];
  const isMarked = (era, now) => !!keys.marked(body, era, now).then[0].put.contested;
  keys.learn(body, 0, 0, 1000);
  assert.ok(!isMarked(1, 1000) && isMarked(0, 60_999) && isMarked(0, 120_000));
  assert.ok(!isMarked(0, 180_000));
});
