// The list of explicit groups. Only the rows in view exist, so ten thousand scroll smoothly.

import { useMemo, useRef, useState } from "preact/hooks";
import { type Api, createGroup, getAll } from "../lib/api";
import { count, listOf, plural, wholeNumber, words } from "../lib/format";
import { href } from "../lib/location";
import { usePoll } from "../lib/poll";
import { useUser } from "../lib/user";
import { isSilent, useNodes, zonesOf } from "../lib/zones";
import { type Action, ActionButton, type Field } from "../parts/action";
import { Badge, Card, Empty, Filter, Loaded, Screen, Titles } from "../parts/basics";
import { createStore, storeSummary } from "./etcd_store";

type Group = Api["Group"];

/** As in style.css. */
const ROW_HEIGHT = 40;
const ROWS_BEYOND_VIEW = 10;

/** Three live nodes, in as many zones as possible. */
function suggestedMembers(nodes: Api["Node"][]): number[] {
  const zones = zonesOf(nodes.filter(({ state }) => state === "live"));
  return [0, 1, 2].flatMap((i) => zones.flatMap((zone) => zone.nodes[i]?.id ?? [])).slice(0, 3);
}

const groupFields = (nodes: Api["Node"][]): Field[] => [
  { name: "id", label: "Number", hint: "Leave it empty to let the cluster choose." },
  { name: "members", label: "Nodes", hint: "Node numbers, separated by commas.",
    value: suggestedMembers(nodes).join(", ") },
];

const create = (nodes: Api["Node"][]): Action => ({
  title: "Create a group",
  plan: ["An explicit group has its own keys, is never split, and stays on the nodes you name."],
  fields: groupFields(nodes),
  run: ({ id, members }) => createGroup({
    id: id?.trim() ? wholeNumber(id, "The number") : undefined,
    members: listOf(members).map((member) => wholeNumber(member, "A node")),
  }),
});

function matches(group: Group, filter: string): boolean {
  const node = /^node (\d+)$/.exec(filter)?.[1];
  if (node !== undefined) return group.members.some(({ id }) => id === Number(node));
  if (filter === "etcd") return group.etcd !== undefined;
  return String(group.id).startsWith(filter) || words(group.state).includes(filter);
}

function Row({ group, index, silent }: { group: Group; index: number; silent: number[] }) {
  return <tr aria-rowindex={index + 2}>
    <td>
      <a href={href("groups", { id: String(group.id) })}>Group {group.id}</a>{" "}
      {group.id === 0 && <span class="muted">registry</span>}
      {group.etcd && <span class="muted">{storeSummary(group.etcd)}</span>}
    </td>
    <td><Badge state={group.state} /></td>
    <td>{group.leader === null ? "–" : `Node ${group.leader}`}</td>
    <td>{group.members.map(({ id, type }) =>
      <span class={`label ${silent.includes(id) ? "bad" : ""}`}>
        {id}{silent.includes(id) ? " (unreachable)" : type === "learner" && " (learner)"}
      </span>)}
    </td>
  </tr>;
}

function List({ groups, silent }: { groups: Group[]; silent: number[] }) {
  const box = useRef<HTMLDivElement>(null);
  const [filter, setFilter] = useState("");
  const [top, setTop] = useState(0);
  const shown = useMemo(
    () => groups.filter((group) => matches(group, filter.trim().toLowerCase())), [groups, filter]);
  const first =
    Math.min(Math.max(0, Math.floor(top / ROW_HEIGHT) - ROWS_BEYOND_VIEW), shown.length);
  const end = Math.min(
    first + Math.ceil(innerHeight / ROW_HEIGHT) + 2 * ROWS_BEYOND_VIEW, shown.length);
  const gap = (rows: number) =>
    rows > 0 && <tr aria-hidden style={{ height: `${rows * ROW_HEIGHT}px` }} />;
  // Like health and the overview, the title does not count the registry as a group.
  const countOf = (list: Group[]) => list.filter(({ id }) => id !== 0).length;
  const all = plural(countOf(groups), "group");
  const registry = countOf(shown) < shown.length ? " and the registry" : "";
  return <Card title={(filter ? `${count(countOf(shown))} of ${all}` : all) + registry} actions={
    <Filter label="Id, state or “node 2”" value={filter} onChange={(text) => {
      setFilter(text);
      setTop(0);
      box.current?.scrollTo(0, 0);
    }} />}>
    <div class="table long" ref={box} role="region" aria-label="Table of groups" tabIndex={0}
      onScroll={(event) => setTop(event.currentTarget.scrollTop)}>
      <table aria-rowcount={shown.length + 1}>
        <Titles titles={["Group", "State", "Leader", "Members"]} />
        <tbody>
          {gap(first)}
          {shown.slice(first, end).map((group, i) =>
            <Row key={group.id} group={group} index={first + i} silent={silent} />)}
          {gap(shown.length - end)}
        </tbody>
      </table>
    </div>
    {shown.length === 0 && <Empty>No group matches. Clear the filter to see all.</Empty>}
  </Card>;
}

export function Groups({ health }: { health?: Api["Health"] }) {
  const groups = usePoll(
    async () => (await getAll<Api["Groups"]>("/v1/groups")).flatMap((page) => page.groups), 3_000);
  const nodes = useNodes(health);
  const silent = nodes?.filter(isSilent).map(({ id }) => id) ?? [];
  return <Screen title="Groups" actions={useUser().is("operator") && nodes && <>
    <ActionButton label="Create an etcd store" action={() => createStore(groupFields(nodes))} />
    <ActionButton label="Create a group" tone="primary" action={() => create(nodes)} />
  </>}>
    <Loaded from={groups}>{(all) => <List groups={all} silent={silent} />}</Loaded>
  </Screen>;
}
