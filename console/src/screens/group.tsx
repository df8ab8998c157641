// One explicit group and its members.

import { useState } from "preact/hooks";
import { type Api, change, get, getNodes, send } from "../lib/api";
import { conditionsOf, guarded, unlessGone } from "../lib/conflict";
import { count, duration, plural, size } from "../lib/format";
import { go, href } from "../lib/location";
import { usePoll } from "../lib/poll";
import { useUser } from "../lib/user";
import { isSilent } from "../lib/zones";
import { type Action, ActionButton, type Values } from "../parts/action";
import { Badge, Card, Facts, Loaded, Notice, Screen, Table } from "../parts/basics";
import { StoreCard } from "./etcd_store";

type Group = Api["Group"];
type Member = Api["Member"];

const pathOf = (group: Group) => `/v1/groups/${group.id}`;

/** Only the leader knows how far the members are. */
async function getGroup(id: string): Promise<Group> {
  const path = `/v1/groups/${encodeURIComponent(id)}`;
  const here = await get<Group>(path);
  if (here.leader === null || here.role === "leader") return here;
  return get<Group>(path, { node: here.leader }).catch(() => here);
}

const add = (group: Group, nodes: number[]): Action => ({
  title: `Add a member to group ${group.id}`,
  plan: ["The node first copies the data as a learner. A voter is promoted once it catches up."],
  fields: [
    { name: "id", label: "Node", options: nodes.map(String) },
    { name: "type", label: "Role", options: ["voter", "learner"] },
  ],
  run: ({ id, type }) => change("POST", `${pathOf(group)}/members`, { id: Number(id), type }),
});

const promote = (group: Group, { id }: Member): Action => ({
  title: `Promote node ${id}`,
  plan: [`The node becomes a voter of group ${group.id} as soon as it has caught up.`],
  run: () => change("PATCH", `${pathOf(group)}/members/${id}`, { type: "voter" }),
});

const lead = (group: Group, { id }: Member): Action => ({
  title: `Transfer the leadership to node ${id}`,
  plan: [`Writes to group ${group.id} pause for a moment.`],
  run: async () => void await send("POST", `${pathOf(group)}/leader`, { json: { id } }),
});

function remove(group: Group, { id }: Member): Action {
  const voters = group.members.filter((each) => each.type === "voter" && each.id !== id).length;
  return {
    title: `Remove node ${id} from group ${group.id}`,
    plan: [
      "The node deletes its copy of the group, and stays in the cluster.",
      `With ${plural(voters, "voter")} left, the group survives the loss of ` +
      `${plural(Math.max(0, Math.floor((voters - 1) / 2)), "node")}.`,
    ],
    confirm: `node ${id}`,
    run: () => change("DELETE", `${pathOf(group)}/members/${id}`),
  };
}

const destroy = (group: Group, setGone: (isGone: boolean) => void): Action => ({
  title: `Delete group ${group.id}`,
  plan: [
    `All of its keys are deleted from ${plural(group.members.length, "node")}.`,
    "Only a backup can bring them back.",
  ],
  confirm: `group ${group.id}`,
  run: guarded<Group, Values>({
    what: `group ${group.id}`,
    opened: group,
    read: () => get(pathOf(group)),
    describe: ({ etcd, members }) => `${etcd ? `A store on port ${etcd.port}` : "A group"} ` +
      `with the members ${members.map(({ id }) => id).join(", ")}`,
    write: async (base) => {
      setGone(true);
      try {
        const result =
          await unlessGone(change("DELETE", pathOf(group), undefined, conditionsOf(base)));
        go("groups");
        return result;
      } catch (error) {
        setGone(false);
        throw error;
      }
    },
  }),
});

function Row(props: { group: Group; member: Member; responds: boolean; mayChange: boolean }) {
  const { group, member, responds, mayChange } = props;
  const about = `node ${member.id}`;
  // A leader clears `active` at each check of its quorum, so a healthy member can briefly lack it.
  const replication = member.active === false ? "no recent response" : member.state ?? "–";
  return <tr>
    <td><strong>Node {member.id}</strong> <span class="muted mono">{member.api_address}</span></td>
    <td>
      <Badge state={member.leader ? "leader" : member.type} />{" "}
      {member.leaving && <Badge state="leaving" />}
    </td>
    <td>{responds ? replication : <Badge state="unreachable" />}</td>
    <td class="number">{member.lag === undefined ? "–" : count(member.lag)}</td>
    <td>{mayChange && <div class="buttons">
      {member.type === "learner" &&
        <ActionButton label="Promote" about={about} action={() => promote(group, member)} />}
      {member.type === "voter" && !member.leader && responds &&
        <ActionButton label="Make leader" about={about} action={() => lead(group, member)} />}
      <ActionButton label="Remove" about={about} tone="danger"
        action={() => remove(group, member)} />
    </div>}</td>
  </tr>;
}

function Details({ group }: { group: Group }) {
  // The cluster chooses the members of the registry itself.
  const mayChange = useUser().is("operator") && group.id !== 0;
  const nodes = usePoll(getNodes, 10_000).data ?? [];
  const silent = nodes.filter(isSilent).map(({ id }) => id);
  const others = nodes.map(({ id }) => id)
    .filter((id) => !group.members.some((member) => member.id === id));
  return <>
    {group.stopped && <Notice tone="bad">This replica has stopped: {group.stopped}</Notice>}
    <Card>
      <Facts of={{
        State: <Badge state={group.state} />,
        Leader: group.leader === null ? "none" : `Node ${group.leader}`,
        Term: group.term,
        "Commit index": group.commit,
        Size: group.size_bytes && size(Number(group.size_bytes)),
        "Age of this information": group.age_ms ? duration(group.age_ms) : undefined,
      }} />
    </Card>
    {group.etcd && <StoreCard group={group} store={group.etcd} />}
    <Card title="Members" actions={mayChange && others.length > 0 &&
      <ActionButton label="Add a member" action={() => add(group, others)} />}>
      <Table label="members" titles={["Node", "Role", "Replication", "#Lag in entries", ""]}>
        {group.members.map((member) =>
          <Row key={member.replica} group={group} member={member} mayChange={mayChange}
            responds={!silent.includes(member.id)} />)}
      </Table>
    </Card>
  </>;
}

export function GroupScreen({ id }: { id: string }) {
  const user = useUser();
  // A group that is being deleted is not asked for any more.
  const [isGone, setGone] = useState(false);
  const polled = usePoll(async () => (isGone ? undefined : getGroup(id)), 2_000, `${id} ${isGone}`);
  const group = polled.data;
  return <Screen title={`Group ${id}`} actions={group && id !== "0" && <>
    {!group.etcd && user.prefixes("reader", id).length > 0 &&
      <a class="button" href={href("keys", { group: id })}>Browse its keys</a>}
    {user.is("admin") &&
      <ActionButton label="Delete the group" tone="danger"
        action={() => destroy(group, setGone)} />}
  </>}>
    <Loaded from={polled}>{(data) => data && <Details group={data} />}</Loaded>
  </Screen>;
}
