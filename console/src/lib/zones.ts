// Which nodes respond, and what that says about their zones.

import { type Api, getNodes } from "./api";
import { usePoll } from "./poll";

type Node = Api["Node"];

const LEAVING_SILENCE_MS = 10_000;

export interface Zone {
  /** Empty for the nodes that have no zone. */
  name: string;
  nodes: Node[];
  state: "up" | "partly_down" | "down" | "unreachable";
}

/** The list is long with many groups, so it is loaded rarely, unless health shows a change. */
export function useNodes(health?: Api["Health"]): Node[] | undefined {
  const problems = health?.problems.filter(({ code }) => code.startsWith("nodes_"));
  return usePoll(getNodes, 60_000, JSON.stringify([health?.nodes, problems])).data;
}

/** A node that is being removed keeps the state "leaving" after it has stopped. */
export const isSilent = ({ state, last_heard_ms: ms }: Node) =>
  state === "dead" || state === "suspect" ||
  (state === "leaving" && (ms === null || ms > LEAVING_SILENCE_MS));

export const lacksMajority = (health?: Api["Health"]) =>
  health?.problems.some(({ code }) => code === "registry_unavailable") ?? false;

function stateOf(nodes: Node[], health?: Api["Health"]): Zone["state"] {
  if (!nodes.some(isSilent)) return "up";
  if (!nodes.every(isSilent)) return "partly_down";
  // Without a majority, the node that serves this page may be the one that is partitioned.
  const isCertain = nodes.every(({ state }) => state !== "suspect") && !lacksMajority(health);
  return isCertain ? "down" : "unreachable";
}

/** Divides the nodes into zones, sorted by name. The nodes without a zone come last. */
export function zonesOf(nodes: Node[], health?: Api["Health"]): Zone[] {
  // A node announces its labels itself, so only health knows the zone of one that was already down
  // when this node started.
  const known = new Map(health?.zones.flatMap((zone) => zone.nodes.map((id) => [id, zone.name])));
  const nameOf = (node: Node) => node.labels?.zone ?? known.get(node.id) ?? "";
  const names = [...new Set(nodes.map(nameOf))].sort();
  if (names[0] === "") names.push(...names.splice(0, 1));
  return names.map((name) => {
    const members = nodes.filter((node) => nameOf(node) === name);
    return { name, nodes: members, state: stateOf(members, health) };
  });
}

export const hasNames = (zones: Zone[]) => zones.some(({ name }) => name !== "");
