// A producer submits jobs, and two workers move each one from the pending jobs to the results.

import { setTimeout as pause } from "node:timers/promises";
import multiraft from "../../../clients/typescript/dist/index.js";

const PENDING = "queue/pending/";
const DONE = "queue/done/";
const PAUSE_MS = 600;

const db = new multiraft.Client();
let calls = 0;
let isStopping = false;
let isProducing = true;

function report(fields) {
  console.log(JSON.stringify(fields));
}

/** Reports `work` as one call, and returns its outcome. */
async function call(name, work) {
  const number = calls++;
  report({ begin: number, call: name });
  try {
    await work();
  } catch (error) {
    if (!(error instanceof multiraft.MultiraftError)) throw error;
    report({ end: number, error: `${error}` });
    return error instanceof multiraft.OutcomeUnknown ? "unknown" : "not_applied";
  }
  report({ end: number });
  return "applied";
}

async function produce() {
  for (let number = 0; !isStopping; number++) {
    const job = `${number}`.padStart(8, "0");
    const outcome = await call("submit", () => db.put(PENDING + job, job, { ifAbsent: true }));
    report({ fact: "submitted", job, outcome });
    await pause(PAUSE_MS);
  }
  isProducing = false;
}

async function finish(job, worker) {
  const isOurs = await db.transact(async (txn) => {
    if (!(await txn.get(PENDING + job))) return false;
    txn.delete(PENDING + job);
    txn.put(DONE + job, worker);
    return true;
  });
  if (isOurs) report({ fact: "finished", job, worker });
}

/** The workers start at opposite ends of the queue, so they compete only for its last job. */
async function work(worker, reverse) {
  for (;;) {
    const isLastRound = !isProducing;
    const jobs = [];
    const outcome = await call("list", async () => {
      for await (const item of db.scan({ prefix: PENDING, limit: 1, reverse })) jobs.push(item.text);
    });
    if (jobs.length > 0) await call("finish", () => finish(jobs[0], worker));
    else if (isLastRound && outcome === "applied") return;
    else await pause(PAUSE_MS);
  }
}

process.stdin.on("end", () => (isStopping = true)).resume();
report({ ready: true });
await Promise.all([produce(), work("ada", false), work("bob", true)]);
const results = {};
for await (const item of db.scan({ prefix: DONE })) {
  results[`${item.key}`.slice(DONE.length)] = item.text;
}
report({ fact: "drained", results });
await db.close();
