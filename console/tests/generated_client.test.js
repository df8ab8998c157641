// Runs generated_client.ts against a real node.

import { test } from "node:test";
import { build } from "esbuild";
import { Cluster } from "./cluster.js";

test("a generated client does get, put, scan, txn and members", async (context) => {
  await build({
    entryPoints: [`${import.meta.dirname}/generated_client.ts`],
    outfile: `${import.meta.dirname}/../generated/client.js`, format: "esm",
  });
  const cluster = await Cluster.start(1);
  context.after(() => cluster.close());
  await (await import("../generated/client.js")).useCluster(cluster.nodes[0].url);
});
