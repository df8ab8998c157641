// The parsers of the environment, and files of credentials. FUZZ_SEEDS sets the number of inputs.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { rootCertificates } from "node:tls";
import { Client, InvalidRequest, Unauthenticated } from "multiraft";
import { Credentials } from "../dist/credentials.js";
import { parseSeconds, parseTokenFile } from "../dist/environment.js";
import { seededRandom } from "./mock_node.mjs";

const SEEDS = Number(process.env.FUZZ_SEEDS ?? 2000);

function newFile(t, content) {
  const directory = mkdtempSync(join(tmpdir(), "multiraft-"));
  t.after(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, "file"), content);
  return join(directory, "file");
}

test("a duration is whole seconds in any units", () => {
  const valid = { "2": 2, "90s": 90, "1m30s": 90, "1.5h": 5400, "1.1h": 3960, "2000ms": 2 };
  for (const [text, seconds] of Object.entries(valid)) assert.equal(parseSeconds(text), seconds);
  assert.equal(parseSeconds("1d12h"), 129_600);
  for (const text of ["1.5", "500ms", "-1s", "s", ".s", "1m30", "1w", "1 s", "x1s", "1e3"]) {
    assert.equal(parseSeconds(text), undefined, text);
  }
  for (let seed = 0; seed < SEEDS; seed++) {
    const random = seededRandom(seed);
    const [hundredths, minutes, seconds] = [random(100), random(100), random(100)];
    const text = `0.${String(hundredths).padStart(2, "0")}h${minutes}m${seconds}000ms`;
    assert.equal(parseSeconds(text), 36 * hundredths + 60 * minutes + seconds, `seed ${seed}`);
  }
});

test("any text is parsed or refused, and a token never has other characters", () => {
  const parts = ["a", "1", ".", "s", "m", "+", "#", " ", '"', "'", "\r", "\n", "\ufeff", "\0"];
  for (let seed = 0; seed < SEEDS; seed++) {
    const random = seededRandom(seed);
    const text = Array.from({ length: random(8) }, () => parts[random(parts.length)]).join("");
    assert.ok(Number.isInteger(parseSeconds(text) ?? 0), `seed ${seed}`);
    try {
      assert.match(parseTokenFile(text), /^[a1.sm+]+$/);
    } catch (error) {
      assert.ok(error instanceof InvalidRequest, `seed ${seed}: ${error}`);
    }
  }
});

test("a token file may have a byte order mark, blank lines, comments and quotes", () => {
  for (const text of ["\ufeffabc\r\n", "\n# old\n abc # new\ndef\n", '"abc" # new', "\u200babc"]) {
    assert.equal(parseTokenFile(text), "abc");
  }
});

test("a changed file is used after a second, or at once after a refusal", (t) => {
  const tokenFile = newFile(t, "first");
  const before = performance.now();
  const credentials = new Credentials({ tokenFile }, true);
  const used = credentials.current(before);
  const refusal = { kind: Unauthenticated, code: "unauthenticated" };
  assert.equal(credentials.haveChanged(used, refusal), false);
  writeFileSync(tokenFile, "second");
  assert.equal(credentials.current(before), used);
  assert.equal(credentials.haveChanged(used, refusal), true);
  writeFileSync(tokenFile, "third");
  const { authorization, tls } = credentials.current(performance.now() + 1001);
  assert.equal(authorization, "Bearer third");
  assert.equal(tls, used.tls);
});

test("the last valid CA stays in use while its file is replaced", (t) => {
  const [first, second] = rootCertificates;
  const ca = newFile(t, first);
  const credentials = new Credentials({ ca }, true);
  const context = () => credentials.current(performance.now() + 1001).tls;
  const old = context();
  for (const partial of ["", second.slice(0, 200), `${second}\n${first.slice(0, 200)}`]) {
    writeFileSync(ca, partial);
    assert.equal(context(), old);
  }
  rmSync(ca);
  assert.equal(context(), old);
  assert.throws(() => new Client("127.0.0.1:1", { ca }), InvalidRequest);
  writeFileSync(ca, second);
  assert.notEqual(context(), old);
});
