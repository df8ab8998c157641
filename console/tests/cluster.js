// Real nodes on loopback for the tests. They end with the test's process.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import os from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as pause } from "node:timers/promises";

export const BUILD = join(import.meta.dirname, "../../build");
export const BIN = process.env.MULTIRAFT_BIN_DIR ?? `${BUILD}/release/bin`;
export const DEADLINE_MS = Number(process.env.CONSOLE_DEADLINE_MS ?? 60_000);

/** Returns the first true value of `condition`. */
export async function eventually(condition, what) {
  for (const end = Date.now() + DEADLINE_MS; Date.now() < end; await pause(100)) {
    const value = await condition();
    if (value) return value;
  }
  throw new Error(`not within ${DEADLINE_MS} ms: ${what}`);
}

/** Below the ports of outgoing connections, and of tests/cluster. */
let nextPort = 10_000 + (process.pid % 50) * 40;

export async function freePort() {
  for (;;) {
    const port = nextPort++;
    const probe = net.createServer().listen(port, "127.0.0.1");
    const isFree = await once(probe, "listening").then(() => true, () => false);
    await new Promise((resolve) => probe.close(resolve));
    if (isFree) return port;
  }
}

class Node {
  constructor(cluster, id, raftPort, apiPort, flags) {
    Object.assign(this, { cluster, id, raft: `127.0.0.1:${raftPort}`, apiPort, flags });
    this.url = `${cluster.token ? "https" : "http"}://127.0.0.1:${apiPort}`;
  }

  start() {
    const state = `${this.cluster.folder}/${this.id}`;
    if (fs.mkdirSync(state, { recursive: true })) fs.writeFileSync(`${state}/reserve`, "");
    const log = fs.openSync(`${state}.log`, "a");
    this.process = spawn("setpriv", [
      "--pdeathsig", "KILL", "--", `${BIN}/multiraft`, `-state_dir=${state}`, `-id=${this.id}`,
      `-raft=${this.raft}`, `-api=127.0.0.1:${this.apiPort}`, "-log_segment_mb=13", ...this.flags,
    ], { stdio: ["ignore", log, log] });
    fs.closeSync(log);
    return this;
  }

  async kill() {
    if (this.process.kill("SIGKILL")) await once(this.process, "exit");
  }

  /** A body that is not a string is sent as JSON. Status 0: no answer. */
  request(method, path, body, token = this.cluster.token) {
    const { ca } = this.cluster;
    const headers = token ? { Authorization: `Bearer ${token}` } : {};
    return new Promise((resolve) => {
      const options = { method, path, headers, ca, agent: false };
      (token ? https : http).request(this.url, options, async (response) => {
        let text = "";
        for await (const piece of response.setEncoding("utf8")) text += piece;
        resolve({ status: response.statusCode, text });
      }).on("error", () => resolve({ status: 0, text: "" }))
        .end(typeof body === "object" ? JSON.stringify(body) : body);
    });
  }

  /** Repeats the request while an election is in its way. Returns the body; JSON is parsed. */
  async ask(method, path, body) {
    const { status, text } = await eventually(async () => {
      const answer = await this.request(method, path, body);
      return ![0, 429, 503, 504].includes(answer.status) && answer;
    }, `an answer to ${method} ${path}`);
    if (status >= 300) throw new Error(`${method} ${path}: ${status} ${text}`);
    return /^[[{]/.test(text) && text.endsWith("\n") ? JSON.parse(text) : text;
  }
}

export class Cluster {
  nodes = [];

  static async start(size, { flags = [], isSecure = false, zones = [] } = {}) {
    const cluster = new Cluster();
    const memory = fs.existsSync("/dev/shm") && fs.statfsSync("/dev/shm");
    const parent = memory && memory.bavail * memory.bsize > 4e9 ? "/dev/shm" : os.tmpdir();
    cluster.folder = fs.mkdtempSync(`${parent}/multiraft-console-`);
    cluster.flags = [...flags];
    cluster.zones = zones;
    if (isSecure) {
      const security = `${cluster.folder}/security`;
      execFileSync(`${BIN}/multiraftctl`, ["security", "init", security]);
      cluster.token = fs.readFileSync(`${security}/admin.token`, "utf8").trim();
      cluster.ca = fs.readFileSync(`${security}/ca.crt`);
      cluster.flags.push(`-security_dir=${security}`);
    }
    while (cluster.nodes.length < size) await cluster.add();
    const [first] = cluster.nodes;
    await eventually(async () => {
      const { ranges } = await first.ask("GET", "/v1/ranges");
      return [await first.ask("GET", "/v1/groups/0"), ranges[0]].every((group) =>
        group?.members.filter(({ type }) => type === "voter").length >= Math.min(size, 3));
    }, "the registry and the first range have their voters");
    return cluster;
  }

  async add(flags = []) {
    const id = this.nodes.length + 1;
    const join = id > 1 ? [`-join=${this.nodes[0].raft}`] : [];
    const zone = this.zones[id - 1] ? `,zone=${this.zones[id - 1]}` : "";
    const node = new Node(this, id, await freePort(), await freePort(),
      [...this.flags, ...join, `-labels=host=h${id}${zone}`, ...flags]);
    this.nodes.push(node.start());
    await node.ask("GET", "/readyz");
    return node;
  }

  async close() {
    await Promise.all(this.nodes.map((node) => node.kill()));
    fs.rmSync(this.folder, { recursive: true });
  }
}
