// The nodes of the cluster.

import { type Api, change, getNodes } from "../lib/api";
import { count, duration, plural, size } from "../lib/format";
import { usePoll } from "../lib/poll";
import { useSession } from "../lib/session";
import { useUser } from "../lib/user";
import { hasNames, isSilent, zonesOf } from "../lib/zones";
import { type Action, ActionButton } from "../parts/action";
import { Badge, Bar, Card, Loaded, Screen, Table } from "../parts/basics";
import { ZoneTitle } from "../parts/zones";

type Node = Api["Node"];

const drain = (node: Node): Action => ({
  title: `Drain node ${node.id}`,
  plan: [
    `It hands over the ${plural(node.leaders, "group")} that it leads, and leads none until ` +
    "the drain is ended.",
    "The node keeps its data and still serves requests.",
  ],
  run: () => change("POST", `/v1/nodes/${node.id}/drain`),
});

const undrain = (node: Node): Action => ({
  title: `Undrain node ${node.id}`,
  plan: ["The node can lead groups again."],
  run: () => change("DELETE", `/v1/nodes/${node.id}/drain`),
});

const remove = (node: Node): Action => ({
  title: `Remove node ${node.id}`,
  plan: [
    `Other nodes take its place in ${plural(node.groups.length, "group")} and ` +
    `${plural(node.ranges, "range")}. Where no other node is free, the group has one member less.`,
    "The node then leaves the cluster permanently, and its process exits.",
    ...(node.self ? ["That node serves this page. Open the console on another node."] : []),
  ],
  confirm: `node ${node.id}`,
  run: () => change("DELETE", `/v1/nodes/${node.id}`),
});

function Buttons({ node, about }: { node: Node; about: string }) {
  if (node.state === "leaving") {
    return <div class="buttons"><a href="#/operations">Follow its removal</a></div>;
  }
  return <div class="buttons">
    {node.state === "draining"
      ? <ActionButton label="Undrain" about={about} action={() => undrain(node)} />
      : <ActionButton label="Drain" about={about} action={() => drain(node)} />}
    <ActionButton label="Remove" about={about} tone="danger" action={() => remove(node)} />
  </div>;
}

function Row({ node }: { node: Node }) {
  const { last_heard_ms: silence } = node;
  // The last figures of a silent node would pass for current ones.
  const { disk, load }: Partial<Node> = isSilent(node) ? {} : node;
  const about = `node ${node.id}`;
  return <tr>
    <td>
      <strong>Node {node.id}</strong> {node.self && <span class="muted">(this one)</span>}
      <div class="muted mono">{node.api_address}</div>
    </td>
    <td>
      <Badge state={node.state} />
      {isSilent(node) && silence !== null &&
        <div class="muted">unreachable for {duration(silence)}</div>}
    </td>
    <td class="labels">{Object.entries(node.labels ?? {}).map(([name, value]) => name !== "zone" &&
      <span class="label">{name}={value}</span>)}
    </td>
    <td>{disk && disk.total_bytes > 0 && <>
      <Bar part={1 - disk.free_bytes / disk.total_bytes} label={`Used disk space of ${about}`} />
      <div class="muted">{size(disk.free_bytes)} free of {size(disk.total_bytes)}</div>
    </>}</td>
    <td class="number">{load && `${Math.round(load.cpu * 100)} %`}</td>
    <td class="number">{count(node.ranges)}</td>
    <td class="number">{count(node.groups.length)}</td>
    <td class="number">{count(node.leaders)}</td>
    <td>{node.version}</td>
    <td>{useUser().is("operator") && <Buttons node={node} about={about} />}</td>
  </tr>;
}

function NodeTable({ nodes, health }: { nodes: Node[]; health?: Api["Health"] }) {
  const titles =
    ["Node", "State", "Labels", "Disk", "#CPU", "#Ranges", "#Groups", "#Leads", "Version", ""];
  const zones = zonesOf(nodes, health);
  return <Table label="nodes" titles={titles}>{zones.flatMap((zone) => [
    hasNames(zones) && <tr key={`zone ${zone.name}`}>
      <td class="zone" colSpan={titles.length}><ZoneTitle zone={zone} /></td>
    </tr>,
    ...zone.nodes.map((node) => <Row key={node.id} node={node} />),
  ])}</Table>;
}

const statesOf = (nodes: Node[]) => nodes.map(({ id, state }) => `${id} ${state}`).join();

export function Nodes({ health }: { health?: Api["Health"] }) {
  const session = useSession();
  const polled = usePoll<Node[]>(async (last) => {
    const nodes = await getNodes();
    // Health has to follow at once, or its badge would say "ok" next to a dead node.
    if (last && statesOf(last) !== statesOf(nodes)) session.reloadSoon();
    return nodes;
  }, 2_000);
  return <Screen title="Nodes">
    <Loaded from={polled}>{(nodes) => <>
      <Card><NodeTable nodes={nodes} health={health} /></Card>
      <p class="muted">
        To add a node, start <code>multiraft</code> with a new <code>-id</code> and{" "}
        <code>-join {nodes.find((node) => node.self)?.raft_address}</code>.
      </p>
    </>}</Loaded>
  </Screen>;
}
