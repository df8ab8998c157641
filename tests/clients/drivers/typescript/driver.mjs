// Lets the scenario suite use the TypeScript client. tests/clients/README.md has the protocol.
// The process never calls exit, so it ends only if the closed clients have left nothing running.
import { createInterface } from "node:readline";
import { Client, MultiraftError } from "../../../../clients/typescript/dist/index.js";

const BYTE_FIELDS = ["key", "value", "prefix", "start", "end", "from", "to"];
const ABORTED = new Error("aborted by the scenario");
const clients = new Map();
const watches = new Map();
const locks = new Map();

function decode(name, value) {
  if (value === null) return undefined;
  return BYTE_FIELDS.includes(name) ? Buffer.from(value, "base64") : value;
}

function encode(name, value) {
  if (Buffer.isBuffer(this[name])) return this[name].toString("base64");
  return typeof value === "bigint" ? String(value) : value;
}

const operations = {
  open(_, { client, endpoints, token, ca, timeout }) {
    clients.set(client, new Client(endpoints, { token, ca, timeout }));
  },
  close: (db) => db.close(),
  get: (db, { key }) => db.get(key),
  put: (db, { key, value, ttl, if_match, if_absent }) =>
    db.put(key, value, { ttl, ifMatch: if_match, ifAbsent: if_absent }),
  delete: (db, { key, if_match }) => db.delete(key, { ifMatch: if_match }),
  add: (db, { key, by }) => db.add(key, BigInt(by)),
  async scan(db, { prefix, start, end, limit, reverse }) {
    const items = [];
    for await (const item of db.scan({ prefix, start, end, limit, reverse })) items.push(item);
    return items;
  },
  transact(db, { steps }) {
    let runs = 0;
    return db.transact(async (txn) => {
      const reads = [];
      runs++;
      for (const { op, key, value } of steps) {
        if (op === "get") reads.push((await txn.get(key))?.value ?? null);
        if (op === "put") txn.put(key, value);
        if (op === "delete") txn.delete(key);
        if (op === "interfere" && runs === 1) await db.put(key, value);
        if (op === "abort" && runs === 1) throw ABORTED;
      }
      return { runs, reads };
    });
  },
  transfer: (db, { from, to, amount }) => db.transact(async (txn) => {
    const [source, target] = await Promise.all([txn.get(from), txn.get(to)]);
    txn.put(from, String(Number(source.text) - amount));
    txn.put(to, String(Number(target.text) + amount));
  }),
  watch(db, { name, prefix, initial }) {
    watches.set(name, db.watch({ prefix, initial }));
    return watches.get(name).ready;
  },
  async next(_, { name }) {
    const { value: event } = await watches.get(name).next();
    return event.type === "put" ? event : { ...event, value: null };
  },
  unwatch: (_, { name }) => watches.get(name).close(),
  async lock(db, { name, key, ttl }) {
    locks.set(name, await db.lock(key, { ttl }));
    return locks.get(name).token;
  },
  lost: (_, { name }) => locks.get(name).lost.aborted,
  unlock: (_, { name }) => locks.get(name).release(),
};

async function serve(request) {
  try {
    const client = clients.get(request.client);
    const db = request.group === undefined ? client : client.group(request.group);
    return { result: (await operations[request.op](db, request)) ?? null };
  } catch (error) {
    const otherKind = error === ABORTED ? "Aborted" : "Other";
    const kind = error instanceof MultiraftError ? error.name : otherKind;
    const { code = "", message, requestId = "" } = error;
    return { error: { kind, code, message, request_id: requestId } };
  }
}

createInterface({ input: process.stdin }).on("line", async (line) => {
  const request = JSON.parse(line, decode);
  console.log(JSON.stringify({ id: request.id, ...(await serve(request)) }, encode));
});
