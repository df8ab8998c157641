// The TypeScript workload of bench/clients/run. The arguments are the endpoints.
import { Agent, request } from "node:http";
import { createInterface } from "node:readline";
import { Client } from "../../clients/typescript/dist/index.js";

const VALUE = Buffer.alloc(128, "v");
const db = new Client(process.argv.slice(2));
const [host, port] = process.argv[2].split(":");
const agent = new Agent({ keepAlive: true });

const bare = (method, body) => new Promise((resolve, reject) => {
  request({ host, port, method, agent, path: "/v1/kv/key" }, (response) => {
    const chunks = [];
    if (response.statusCode >= 300) reject(new Error(`status ${response.statusCode}`));
    response.on("data", (chunk) => chunks.push(chunk));
    response.on("end", () => resolve(Buffer.concat(chunks)));
  }).on("error", reject).end(body);
});

const calls = {
  "get": () => db.get("key"),
  "put": () => db.put("key", VALUE),
  "bare get": () => bare("GET"),
  "bare put": () => bare("PUT", VALUE),
};

async function repeat(call, end, result) {
  for (let began; (began = performance.now()) < end; result.count++) {
    await call().catch((error) => {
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
    const end = performance.now() + seconds * 1000;
    await Promise.all(Array.from({ length: tasks }, () => repeat(calls[op], end, result)));
  }
  console.log(JSON.stringify(result));
}
await db.close();
