// The range that is selected on the map.

import { type Api, change, get, send } from "../lib/api";
import { fromPrintable, printable } from "../lib/bytes";
import type { Fence } from "../lib/fences";
import { compact, size } from "../lib/format";
import { usePoll } from "../lib/poll";
import { useUser } from "../lib/user";
import { isSilent } from "../lib/zones";
import { type Action, ActionButton } from "../parts/action";
import { Card, Facts, Prose } from "../parts/basics";
import { endOf, spanText, startOf } from "./range_map";

type Range = Api["Range"];

export const KEY_HINT = "Write other bytes as \\xNN, and a backslash as \\\\.";

export const split = (): Action => ({
  title: "Split at a key",
  plan: ["The range that holds this key becomes two. No data is copied."],
  fields: [{ name: "key", label: "First key of the new range", hint: KEY_HINT }],
  run: async ({ key = "" }) => void await send("POST", "/v1/ranges/split",
    { json: { keys_base64: [btoa(fromPrintable(key))] } satisfies Api["Split"] }),
});

/** `next` is absent if it is on the next page. */
const merge = (range: Range, next?: Range): Action => ({
  title: "Merge with the next range",
  plan: [
    next ? `One range will hold ${spanText(startOf(range), endOf(next))}.`
      : `The range that begins at ${printable(endOf(range))} becomes a part of this one.`,
    "Requests for the keys of the next range pause for a moment.",
  ],
  run: () => change("POST", `/v1/ranges/${range.id}/merge`),
});

const move = (range: Range, targets: number[]): Action => ({
  title: "Move a replica",
  plan: [`The new node copies ${size(range.size_bytes ?? 0)}, and then takes the old one's place.`],
  fields: [
    { name: "from", label: "From node", options: range.members.map(({ id }) => String(id)) },
    { name: "to", label: "To node", options: targets.map(String) },
  ],
  run: ({ from, to }) => change("POST", `/v1/ranges/${range.id}/move`,
    { from: Number(from), to: Number(to) } satisfies Api["Move"]),
});

function Reasons({ title, reasons }: { title: string; reasons?: string[] }) {
  if (!reasons?.length) return null;
  return <div>
    <h3>{title}</h3><ul>{reasons.map((text) => <li><Prose text={text} /></li>)}</ul>
  </div>;
}

export function RangeCard(
  props: { range: Range; next?: Range; nodes: Api["Node"][]; fences: Fence[] },
) {
  const { range, next, nodes, fences } = props;
  const placement =
    usePoll(() => get<Range>(`/v1/ranges/${range.id}`), 3_000, range.id).data?.placement;
  const targets = nodes.filter((node) => !isSilent(node)).map(({ id }) => id)
    .filter((id) => !range.members.some((member) => member.id === id));
  const rate = (number?: number) => (number === undefined ? undefined : `${compact(number)}/s`);
  return <Card title={`Range ${spanText(startOf(range), endOf(range))}`}
    actions={useUser().is("operator") && <>
      {endOf(range) !== "" && <ActionButton label="Merge" action={() => merge(range, next)} />}
      {targets.length > 0 && <ActionButton label="Move" action={() => move(range, targets)} />}
    </>}>
    <Facts of={{
      Size: range.size_bytes === undefined ? "not measured yet" : size(range.size_bytes),
      Reads: rate(range.reads_per_s),
      Writes: rate(range.writes_per_s),
      Leader: range.leader === null ? "none" : `Node ${range.leader}`,
      Nodes: range.members.map(({ id, type, leaving }) =>
        <span class="label">
          {id}{leaving ? " (leaving)" : type === "learner" && " (learner)"}
        </span>),
      Fences: fences.map(({ id }) => id).join(", ") || undefined,
      Rule: placement?.rule,
      Id: <span class="mono">{range.id}</span>,
    }} />
    <div class="grid two reasons">
      <Reasons title="Against its rule" reasons={placement?.faults} />
      <Reasons title="Why it is or is not moved" reasons={placement?.reasons} />
      <Reasons title="Why it is not split" reasons={range.not_split} />
    </div>
  </Card>;
}
