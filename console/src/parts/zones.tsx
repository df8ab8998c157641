// The zones of the cluster, for the overview and for the lists of nodes.

import type { Api } from "../lib/api";
import { plural } from "../lib/format";
import { type Zone, isSilent } from "../lib/zones";
import { Badge, Card, Table } from "./basics";

/** Stands above the nodes of a zone. */
export function ZoneTitle({ zone }: { zone: Zone }) {
  if (zone.name === "") return <>No zone</>;
  return <>Zone {zone.name} {zone.state !== "up" && <Badge state={zone.state} />}</>;
}

/** Such as "Zone c is down. ", or nothing while each zone has a node that responds. */
export function outageText(zones: Zone[]): string {
  return ["down", "unreachable"].map((state) => {
    const names = zones.filter((zone) => zone.name && zone.state === state).map(({ name }) => name);
    if (names.length === 0) return "";
    return names.length === 1 ? `Zone ${names[0]} is ${state}. `
      : `Zones ${names.join(", ")} are ${state}. `;
  }).join("");
}

function toleranceText(zones: number, hasOutage: boolean): string {
  if (zones > 0) {
    return "The cluster tolerates the failure of any " +
      `${zones === 1 ? "one zone" : `${zones} zones`}.`;
  }
  return `The failure of one ${hasOutage ? "more " : ""}zone can make some keys unavailable.`;
}

export function ZoneCard({ zones, health }: { zones: Zone[]; health: Api["Health"] }) {
  const isAllUp = zones.every(({ state }) => state === "up");

  // While nodes are down, the groups depend on the zones that are left. That is no fault of these
  // zones, so only a cluster whose nodes are all up shows the dependence as a warning.
  function forecast({ name, state }: Zone) {
    const critical = health.zones.find((zone) => zone.name === name)?.critical_groups;
    if (critical === undefined || state === "down" || state === "unreachable") return "–";
    if (critical === 0) return "all groups continue";
    return <span class={isAllUp ? "badge warn" : ""}>{plural(critical, "group")} may stop</span>;
  }

  return <Card title="Zones">
    <p class="muted">
      {toleranceText(health.zone_failure_tolerance, outageText(zones) !== "")}
      {health.zones.some((zone) => zone.critical_groups > 0) && " Each range counts as a group."}
    </p>
    <Table label="zones" titles={["Zone", "State", "Nodes", "If it fails now"]}>
      {zones.filter(({ name }) => name).map((zone) => <tr key={zone.name}>
        <td><strong>{zone.name}</strong></td>
        <td><Badge state={zone.state} /></td>
        <td class="wrap">{zone.nodes.map((node) =>
          (isSilent(node) ? `${node.id} (${node.state})` : node.id)).join(", ")}
        </td>
        <td>{forecast(zone)}</td>
      </tr>)}
    </Table>
  </Card>;
}
