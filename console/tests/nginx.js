// The real nginx on loopback. It ends with the test's process.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import os from "node:os";
import process from "node:process";
import { URL } from "node:url";
import { eventually, freePort } from "./cluster.js";

/** scripts/deps only unpacks nginx, because its package would start a service on port 80. */
function findNginx() {
  const cache = `${process.env.XDG_CACHE_HOME || `${os.homedir()}/.cache`}/multiraft`;
  const path = [...process.env.PATH.split(":"), cache]
    .map((directory) => `${directory}/nginx`).find((each) => fs.existsSync(each));
  if (!path) throw new Error("nginx is missing: run scripts/deps");
  return path;
}

export class Nginx {
  /** `configure` gets a port and a directory, and returns the contents of the http block. */
  static async start(configure) {
    const nginx = new Nginx();
    nginx.port = await freePort();
    const directory = nginx.directory = fs.mkdtempSync(`${os.tmpdir()}/multiraft-nginx-`);
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
      .map((kind) => `${kind}_temp_path ${directory}/${kind};`).join("\n");
    fs.writeFileSync(`${directory}/nginx.conf`, `daemon off; master_process off;
      pid ${directory}/pid; events {}
      http { access_log off; ${temporary} ${configure(nginx.port, directory)} }`);
    nginx.process = spawn("setpriv", ["--pdeathsig", "KILL", "--", findNginx(),
      "-e", `${directory}/log`, "-c", `${directory}/nginx.conf`], { stdio: "inherit" });
    await eventually(() => fs.existsSync(`${directory}/pid`), "nginx listens");
    return nginx;
  }

  /** With the configuration of the manual, in front of one node. */
  static ofManual(node) {
    const page = fs.readFileSync(new URL("../../docs/operate/proxy.md", import.meta.url), "utf8");
    return Nginx.start((port, directory) => {
      execFileSync("openssl", ["req", "-x509", "-newkey", "ec", "-pkeyopt",
        "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=kv.example.com",
        "-keyout", `${directory}/kv.key`, "-out", `${directory}/kv.crt`], { stdio: "ignore" });
      return /```nginx\n(.*?)```/s.exec(page)[1]
        .replace(/10\.0\.0\.\d:9090/g, `127.0.0.1:${node.apiPort}`)
        .replace("listen 443", `listen 127.0.0.1:${port}`).replaceAll("/etc/nginx", directory);
    });
  }

  async close() {
    if (this.process.kill("SIGKILL")) await once(this.process, "exit");
    fs.rmSync(this.directory, { recursive: true });
  }
}
