// Replays clients/policy.json.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Budget } from "../dist/budget.js";
import * as policy from "../dist/policy.js";
import { performance } from "../dist/timers.js";

const { decisions } = JSON.parse(readFileSync(new URL("../../policy.json", import.meta.url)));

function countTokens({ taken, rewards, laterMs }, t) {
  let now = 0;
  const clock = t.mock.method(performance, "now", () => now);
  const [budget, wake] = [new Budget(), () => {}];
  for (let i = 0; i < taken; i++) budget.take(wake);
  for (let i = 0; i < rewards; i++) budget.reward();
  now = laterMs;
  let tokens = 0;
  while (budget.take(wake)) tokens++;
  budget.withdraw(wake);
  clock.mock.restore();
  return { tokens };
}

const DECIDERS = {
  refusal: (facts) =>
    ({ ...policy.onRefusal(facts), error: policy.errorKind(facts.status, facts.code).name }),
  failure: (facts) => policy.onFailure(facts, facts.isWrite),
  send: (facts) => ({ maySend: policy.maySend(facts) }),
  node_timeout: ({ leftMs }) => ({ timeoutMs: policy.nodeTimeoutMs(leftMs) }),
  pause: ({ failures, retryAfter, chance }) =>
    ({ pauseMs: policy.pauseMs(failures, retryAfter, chance) }),
  hedge: policy.hedge,
  room: (facts) => ({ mayHedge: policy.hasRoom(facts) }),
  overtaking: policy.onOvertaking,
  usual_time: ({ usualMs, tookMs }) => ({ usualMs: policy.usualTimeMs(usualMs, tookMs) }),
  tokens: countTokens,
  slot: ({ usualMs }) => ({ tradeAfterMs: policy.slotTimeMs(usualMs) }),
  leaving: policy.onLeaving,
  learning: (facts) => ({ learns: policy.learns(facts) }),
  spread: (facts) => ({ moves: policy.spreads(facts) }),
  survey: ({ medianMs, distanceMs, pauseMs }) => ({
    moves: policy.isClearlyNearer(medianMs, distanceMs),
    pauseMs: policy.nextSurveyPauseMs(pauseMs),
  }),
  limit: ({ name }) => ({ value: policy[name.toUpperCase()] }),
};

const inCamelCase = (fields) => Object.fromEntries(Object.entries(fields).map(([name, value]) =>
  [name.replace(/_(.)/g, (_, letter) => letter.toUpperCase()), value]));

for (const [name, decision] of Object.entries(decisions)) {
  test(`the decision "${name}" is that of the table`, (t) => {
    for (const { rule, cases } of decision.rules) {
      for (const each of cases) {
        const decided = DECIDERS[name](inCamelCase({ ...decision.if, ...each.if }), t);
        const expected = inCamelCase({ ...decision.then, ...each.then });
        const where = { rule, if: each.if };
        assert.deepEqual({ where, ...decided }, { where, ...expected });
      }
    }
  });
}
