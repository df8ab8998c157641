// The TypeScript workload of bench/clients/run. The argument is the setup, as JSON.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import pg from "pg";
import { Client } from "../../clients/typescript/dist/index.js";

const setup = JSON.parse(process.argv[2]);
const KEYS = Array.from({ length: setup.keys }, (_, i) => `key-${String(i).padStart(5, "0")}`);
const VALUE = "v".repeat(128);
const SELECT = "SELECT value FROM records WHERE key = $1";
const UPDATE = "UPDATE records SET value = $2 WHERE key = $1";
const { ca, token_file: tokenFile } = setup.credentials;
const db = new Client(setup.endpoints, { ca, tokenFile });
const connections = [];

async function connect() {
  const fields = Object.fromEntries(setup.postgres.split(" ").map((field) => field.split("=")));
  const { host, port, user, dbname: database, sslrootcert } = fields;
  const ssl = sslrootcert ? { host, ca: readFileSync(sslrootcert) } : false;
  const connection = new pg.Client({ host, port, user, database, ssl });
  await connection.connect();
  return connection;
}

const calls = {
  "get": (key) => db.get(key),
  "put": (key) => db.put(key, VALUE),
  "sql get": (key, sql) => sql.query({ name: "get", text: SELECT, values: [key] }),
  "sql put": (key, sql) => sql.query({ name: "put", text: UPDATE, values: [key, VALUE] }),
};

async function repeat(call, sql, end, result) {
  for (let began; (began = performance.now()) < end; result.count++) {
    await call(KEYS[Math.floor(Math.random() * KEYS.length)], sql).catch((error) => {
      console.error(error);
      result.errors++;
    });
    result.slowest_s = Math.max(result.slowest_s, (performance.now() - began) / 1000);
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const { op, seconds, tasks, limit } = JSON.parse(line);
  const result = { count: 0, errors: 0, slowest_s: 0 };
  if (op === "scan") {
    for await (const _ of db.scan({ prefix: "scan/", limit })) result.count++;
  } else {
    while (op.startsWith("sql") && connections.length < tasks) connections.push(await connect());
    const end = performance.now() + seconds * 1000;
    const task = (_, i) => repeat(calls[op], connections[i], end, result);
    await Promise.all(Array.from({ length: tasks }, task));
  }
  console.log(JSON.stringify(result));
}
await Promise.all([db.close(), ...connections.map((connection) => connection.end())]);
