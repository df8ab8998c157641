// Takes the manual's picture of the map of ranges. scripts/console_picture runs it.

import { spawn } from "node:child_process";
import console from "node:console";
import fs from "node:fs";
import { join } from "node:path";
import { Tab, startBrowser } from "./tests/browser.js";
import { Cluster, eventually } from "./tests/cluster.js";

const pathOf = (file) => join(import.meta.dirname, "..", file);
const PICTURE = pathOf("docs/pictures/ranges.png");
const RANGES_MIN = 14;

/** The sample data has been split into ranges, and the cluster has finished spreading them. */
async function isSettled(node) {
  const { ranges } = await node.ask("GET", "/v1/ranges");
  const { moves, nodes } = await node.ask("GET", "/v1/placement");
  return ranges.length >= RANGES_MIN && moves === 0 &&
    ranges.every(({ size_bytes: bytes, members }) => bytes > 0 && members.length === 3) &&
    nodes.every(({ replicas, leaders }) => replicas >= ranges.length / 3 && leaders > 0) &&
    (await node.ask("GET", "/v1/health")).status === "ok";
}

const cluster = await Cluster.start(6,
  { zones: ["a", "a", "b", "b", "c", "c"], flags: ["-range_max_mb=1"] });
const [node] = cluster.nodes;
const load = spawn(pathOf("scripts/demo_load"), [node.url, cluster.folder], { stdio: "inherit" });
let browser;
try {
  browser = await startBrowser();
  await eventually(() => isSettled(node), "the ranges have settled");
  const tab = await Tab.open(browser, node, "#/ranges");
  await tab.page.setViewportSize({ width: 1_120, height: 580 });
  await tab.sees("Zone c");
  await tab.page.getByRole("banner").getByText("ok", { exact: true }).waitFor();
  await tab.page.screenshot({ path: PICTURE });
  await tab.close();
  console.log(`wrote ${PICTURE}, ${Math.round(fs.statSync(PICTURE).size / 1_024)} KiB`);
} finally {
  load.kill();
  await Promise.all([browser?.close(), cluster.close()]);
}
