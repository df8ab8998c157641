// Runs generated_client.ts against a real node.

import { test } from "node:test";
import { URL, fileURLToPath } from "node:url";
import { build } from "esbuild";
import { Cluster } from "./cluster.js";

test("a generated client does get, put, scan, txn and members", async (context) => {
  const compiled = new URL("../generated/client.js", import.meta.url);
  await build({
    entryPoints: [fileURLToPath(new URL("generated_client.ts", import.meta.url))],
    outfile: fileURLToPath(compiled), format: "esm",
  });
  const cluster = await Cluster.start(1);
  context.after(() => cluster.close());
  await (await import(compiled)).useCluster(cluster.nodes[0].url);
});
