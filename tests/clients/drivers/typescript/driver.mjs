// Lets the scenario suite use the TypeScript client. tests/clients/README.md has the protocol.
// The process never calls exit, so it ends only if the closed clients have left nothing running.
import { appendFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, MultiraftError } from "../../../../clients/typescript/dist/index.js";

const BYTE_FIELDS = ["key", "value", "prefix", "start", "end", "from", "to"];
const ABORTED = new Error("aborted by the scenario");
const CANCELLED = new Error("cancelled by the scenario");
const clients = new Map();
const watches = new Map();
const locks = new Map();
const snapshots = new Map();
const shares = new Map();

function decode(name, value) {
  if (value === null) return undefined;
  if (["keys", "parts"].includes(name)) return value.map((key) => Buffer.from(key, "base64"));
  return BYTE_FIELDS.includes(name) ? Buffer.from(value, "base64") : value;
}

function encode(name, value) {
  if (Buffer.isBuffer(this[name])) return this[name].toString("base64");
  if (this[name] instanceof Date) return this[name].getTime();
  if (value?.ttl) return { ...value, ttl: value.ttl };
  return typeof value === "bigint" ? String(value) : value;
}

async function load(db, { key, seconds, workers, pause, write }) {
  const result = { done: Array(Math.ceil(seconds)).fill(0), failed: 0 };
  const began = performance.now();
  const elapsed = () => (performance.now() - began) / 1000;
  await Promise.all(Array.from({ length: workers }, async () => {
    while (elapsed() < seconds) {
      try {
        await (write ? db.add(key) : db.get(key));
        const second = Math.floor(elapsed());
        if (second < result.done.length) result.done[second]++;
      } catch {
        result.failed++;
      }
      if (pause) await sleep(pause * 1000);
    }
  }));
  return result;
}

async function scan(source, { prefix, start, end, limit, reverse, keys_only, take }, more) {
  const items = [];
  const options = { prefix, start, end, limit, reverse, keysOnly: keys_only, ...more };
  for await (const item of source.scan(options)) {
    if (items.push(item) === take) break;
  }
  return items;
}

/** A snapshot refuses the option, even if it is undefined. */
const near = (local) => local && { local };

const addOptions = ({ ttl, at_least, at_most, delete_at_zero }) => ({
  ttl, atLeast: at_least && BigInt(at_least), atMost: at_most && BigInt(at_most),
  deleteAtZero: delete_at_zero,
});

function toOp(step) {
  const { op, key, value, ttl, keep_ttl, by, sum, number } = step;
  if (op === "put") return { put: { key, value, ttl, keepTtl: keep_ttl } };
  if (op === "append") return { append: { prefix: step.prefix, value, ttl } };
  if (op === "max") return { max: { key, to: BigInt(number) } };
  return { [op]: op === "add" ? { key, by: BigInt(by), sum, ...addOptions(step) } : { key } };
}

async function takeStep(db, txn, step, { runs, reads }) {
  const { op, key, value, ttl } = step;
  const isDisturbance = op === "interfere" || op === "abort";
  if (!(step.runs ?? [isDisturbance ? 1 : runs]).includes(runs)) return;
  if (op === "get") reads.push((await txn.get(key))?.value ?? null);
  if (op === "get_many") reads.push(await txn.getMany(step.keys));
  if (op === "scan") reads.push(await scan(txn, step));
  if (op === "put") txn.put(key, value, { ttl, keepTtl: step.keep_ttl });
  if (op === "delete") txn.delete(key);
  if (op === "add") txn.add(key, BigInt(step.by), addOptions(step));
  if (op === "max") txn.max(key, BigInt(step.number));
  if (op === "append") txn.append(step.prefix, value, { ttl });
  if (op === "require") txn.require(locks.get(step.name));
  if (op === "interfere") await (value ? db.put(key, value) : db.delete(key));
  if (op === "abort") throw ABORTED;
}

const operations = {
  open(_, { client, endpoints, token, token_file, ca, cert, key_file, timeout, cluster, discovery }) {
    const credentials = { token, tokenFile: token_file, ca, cert, key: key_file };
    const options = { ...credentials, timeout, cluster, discovery };
    clients.set(client, new Client(endpoints, options));
  },
  close: (db) => db.close(),
  get: (db, { key, local, signal }) => db.get(key, { ...near(local), signal }),
  get_many: (db, { keys, signal }) => db.getMany(keys, { signal }),
  put: (db, { key, value, ttl, keep_ttl, if_match, if_absent, signal }) =>
    db.put(key, value, { ttl, keepTtl: keep_ttl, ifMatch: if_match, ifAbsent: if_absent, signal }),
  delete: (db, { key, if_match, signal }) => db.delete(key, { ifMatch: if_match, signal }),
  add: (db, { key, by, signal, ...rest }) =>
    db.add(key, BigInt(by), { ...addOptions(rest), signal }),
  max: (db, { key, number, signal }) => db.max(key, BigInt(number), { signal }),
  append: (db, { prefix, value, ttl, signal }) => db.append(prefix, value, { ttl, signal }),
  load,
  scan: (db, request) => scan(db, request, { ...near(request.local), signal: request.signal }),
  count: (db, { prefix, start, end, signal }) => db.count({ prefix, start, end, signal }),
  delete_prefix: (db, { prefix, signal }) => db.deletePrefix(prefix, { signal }),
  delete_span: (db, { start, end, signal }) => db.deleteSpan(start, end, { signal }),
  txn: (db, { compare, then, otherwise, signal }) =>
    db.txn({ compare, then: then?.map(toOp), otherwise: otherwise?.map(toOp) }, { signal }),
  batch: (db, { steps, signal }) => db.batch(steps.map(toOp), { signal }),
  retry: (db, { text, same_user, signal }) => db.retry(text, { sameUser: same_user, signal }),
  book: (db, { prefix, key, limit, local, signal }) => db.transact(async (txn) => {
    const hasRoom = (await scan(txn, { prefix })).length < limit;
    if (hasRoom) txn.put(key, "");
    return hasRoom;
  }, { local, signal }),
  transact(db, { steps, local, signal }) {
    let runs = 0;
    return db.transact(async (txn) => {
      const reads = [];
      runs++;
      for (const step of steps) {
        await takeStep(db, txn, step, { runs, reads }).catch((error) => {
          if (!step.catch) throw error;
        });
      }
      return { runs, reads };
    }, { local, signal });
  },
  transfer: (db, { from, to, amount, local, signal }) => db.transact(async (txn) => {
    const [source, target] = await Promise.all([txn.get(from), txn.get(to)]);
    txn.put(from, String(Number(source.text) - amount));
    txn.put(to, String(Number(target.text) + amount));
  }, { local, signal }),
  watch(db, { name, key, prefix, start, end, initial, status, position, signal }) {
    watches.set(name, db.watch({ key, prefix, start, end, initial, status, position, signal }));
    return watches.get(name).ready;
  },
  feed(db, { name, feed, position, checkpoint, signal, ...request }) {
    const { compact, status, exclusive, take_over: takeOver, peek } = request;
    const options = { position, checkpoint, compact, status, exclusive, takeOver, peek, signal };
    watches.set(name, db.feed(feed, { ...options, part: request.part }));
    return watches.get(name).ready;
  },
  create_feed: (db, { feed, prefix, start, end, compact, parts, signal }) =>
    db.createFeed(feed, { prefix, start, end, compact, parts, signal }),
  delete_feed: (db, { feed, signal }) => db.deleteFeed(feed, { signal }),
  share(db, { name, prefix, count, ttl }) {
    const ending = new AbortController();
    shares.set(name, { ending, parts: db.share(prefix, count, { ttl, signal: ending.signal }) });
  },
  async next_part(_, { name }) {
    const { value } = await shares.get(name).parts.next();
    if (value) locks.set(`${name}/${value.part}`, value.lock);
    return value?.part;
  },
  async unshare(_, { name }) {
    shares.get(name).ending.abort();
    await shares.get(name).parts.return();
  },
  ack: (_, { name, position, signal }) => watches.get(name).ack(position, { signal }),
  staleness: (_, { name }) => watches.get(name).staleness, // JSON turns infinity into null.
  async snapshot(db, { name, prefix, start, end, ttl, signal }) {
    const snapshot = await db.snapshot({ prefix, start, end, ttl, signal });
    snapshots.set(name, snapshot);
    return { id: snapshot.id, position: snapshot.position, time: snapshot.time };
  },
  async open_snapshot(db, { name, text, ttl, signal }) {
    snapshots.set(name, await db.openSnapshot(text, { ttl, signal }));
  },
  detach: (_, { name }) => snapshots.get(name).detach(),
  release: (_, { name }) => snapshots.get(name).close(),
  // A signal would end the whole watch, so an application cancels one wait by limiting it.
  async next(_, { name, wait = Infinity, cancel_after = Infinity }) {
    const watch = watches.get(name);
    const limit = Math.min(wait, cancel_after);
    const event = limit === Infinity ? (await watch.next()).value : await watch.poll(limit);
    if (event === null && cancel_after < wait) throw CANCELLED;
    if (event?.type === "delete_span") return { ...event, end: event.end ?? null };
    return event?.type === "delete" ? { ...event, value: null } : event;
  },
  unwatch: (_, { name }) => watches.get(name).close(),
  async lock(db, { name, key, ttl, wait, signal }) {
    locks.set(name, await db.lock(key, { ttl, wait, signal }));
    return locks.get(name).token;
  },
  lost: (_, { name }) => locks.get(name).lost.aborted,
  unlock: (_, { name }) => locks.get(name).release(),
};

async function writeJournal({ journal, crash }, text) {
  await appendFile(journal, `${text}\n`);
  if (crash) throw ABORTED;
}

function kindOf(error) {
  if (error === CANCELLED || error.cause === CANCELLED) return "Cancelled";
  if (error === ABORTED) return "Aborted";
  return error instanceof MultiraftError ? error.name : "Other";
}

async function serve(request) {
  let timer;
  if (request.cancel_after !== undefined) {
    const controller = new AbortController();
    timer = setTimeout(() => controller.abort(CANCELLED), request.cancel_after * 1000);
    request.signal = controller.signal;
  }
  try {
    const client = clients.get(request.client);
    let db = request.group === undefined ? client : client.group(request.group);
    if (request.journal) db = db.withRetryHook((text) => writeJournal(request, text));
    const source = request.snapshot === undefined ? db : snapshots.get(request.snapshot);
    return { result: (await operations[request.op](source, request)) ?? null };
  } catch (error) {
    const { code = "", message, requestId = "", retryText: retry_text } = error;
    return { error: { kind: kindOf(error), code, message, request_id: requestId, retry_text } };
  } finally {
    clearTimeout(timer);
  }
}

createInterface({ input: process.stdin }).on("line", async (line) => {
  const request = JSON.parse(line, decode);
  console.log(JSON.stringify({ id: request.id, ...(await serve(request)) }, encode));
});
