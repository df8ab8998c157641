// The TypeScript workload of bench/calls/run, which describes its jobs.
import { createInterface } from "node:readline";
import { Client, Subspace } from "../../clients/typescript/dist/index.js";

const db = new Client();
const subspace = new Subspace("tuples/");
let events;
// The input of the current job.
let prefix, keys, value, tuple, packed;

const puts = () => keys.map((key) => ({ put: { key, value } }));

async function drain(items) {
  for await (const _ of items);
}

const rewrite = (read) => db.transact(async (txn) => {
  await read(txn);
  for (const key of keys) txn.put(key, value);
});

async function awaitEvents(type, count) {
  while (count > 0) if ((await events.next()).value.type === type) count--;
}

const calls = {
  get: () => db.get(keys[0]),
  get_local: () => db.get(keys[0], { local: true }),
  put: () => db.put(keys[0], value),
  delete: () => db.delete(keys[0]),
  add: () => db.add(keys[0], 1),
  add_bounded: () => db.add(keys[0], 1, { atMost: 1e9 }),
  max: () => db.max(keys[0], 1),
  append: () => db.append(prefix, value),
  lock: async () => (await db.lock(keys[0])).release(),
  get_many: () => db.getMany(keys),
  batch: () => db.batch(puts()),
  txn: () => db.txn({ compare: keys.map((key) => ({ key, exists: true })), then: puts() }),
  transact: () => rewrite((txn) => txn.getMany(keys)),
  transact_scan: () => rewrite((txn) => drain(txn.scan({ prefix }))),
  scan: () => drain(db.scan({ prefix })),
  count: () => db.count({ prefix }),
  delete_span: () => db.deleteSpan(prefix, `${prefix}~`),
  async snapshot() {
    await using snapshot = await db.snapshot({ prefix });
    await drain(snapshot.scan());
  },
  open_watch: () => (events = db.watch({ prefix })).ready,
  open_feed() {
    events = db.feed("application.calls");
    return awaitEvents("checkpoint", 1);
  },
  events: () => awaitEvents("put", keys.length),
  close: () => events.close(),
  pack: () => void subspace.pack(tuple),
  unpack: () => void subspace.unpack(packed),
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, keyPrefix, count, bytes, seconds] = line.split(" ");
  prefix = keyPrefix;
  keys = Array.from({ length: count }, (_, i) => prefix + String(i).padStart(6, "0"));
  value = Buffer.alloc(Number(bytes), "v");
  if (name.endsWith("pack")) {
    tuple = keys.flatMap((_, i) => [i * 1000, value.toString()]);
    packed = subspace.pack(tuple);
  }
  let done = 0;
  for (const end = performance.now() + seconds * 1000; !done || performance.now() < end; done++) {
    const pending = calls[name]();
    if (pending) await pending;
  }
  console.log(String(done));
}
await db.close();
