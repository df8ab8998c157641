// Lists of operations and events, for the overview and their own screen.

import { type Api, getAll, send } from "../lib/api";
import { sentence, time, words } from "../lib/format";
import { useUser } from "../lib/user";
import { type Action, ActionButton } from "./action";
import { Badge, Bar, toneOf } from "./basics";

/** Running ones first, then the newest. */
export async function getOperations(): Promise<Api["Operation"][]> {
  const all = (await getAll<Api["Operations"]>("/v1/operations")).flatMap((p) => p.operations);
  const rank = (operation: Api["Operation"]) => (operation.state === "running" ? 0 : 1);
  return all.reverse().sort((a, b) => rank(a) - rank(b));
}

function titleOf({ kind, group, node }: Api["Operation"]): string {
  const groupName = `${typeof group === "string" ? "range" : "group"} ${group}`;
  const subject = node !== undefined ? `node ${node}` : group !== undefined ? groupName : "";
  return `${sentence(words(kind))}${subject && ": "}${subject}`;
}

const cancel = (operation: Api["Operation"]): Action => ({
  title: `Cancel operation ${operation.id}`,
  verb: "Cancel it",
  plan: [
    titleOf(operation),
    "Unfinished steps are undone: members that were leaving stay, and new members that do " +
    "not vote yet are removed.",
  ],
  run: async () => void await send("DELETE", `/v1/operations/${operation.id}`),
});

export function OperationList({ operations }: { operations: Api["Operation"][] }) {
  const mayCancel = useUser().is("operator");
  return <ul class="rows">{operations.map((operation) => <li key={operation.id}>
    <Badge state={operation.state} />
    <div class="grow">
      <strong>{titleOf(operation)}</strong>{" "}
      <span class="muted">operation {operation.id}, {time(operation.started)}</span>
      {operation.detail && <div class="muted">{sentence(operation.detail)}</div>}
      {operation.state === "running" &&
        <Bar part={operation.progress} label={`Progress of operation ${operation.id}`} />}
    </div>
    {operation.state === "running" && mayCancel &&
      <ActionButton label="Cancel" about={`operation ${operation.id}`}
        action={() => cancel(operation)} />}
  </li>)}</ul>;
}

export const fieldsOf = (event: Api["Event"]) =>
  Object.entries(event.fields).map(([name, value]) => `${name}=${value}`).join(" ");

export function EventList({ events }: { events: Api["Event"][] }) {
  return <ul class="rows events">{events.map((event) => <li key={event.id}>
    <time class="muted" dateTime={event.time}>{time(event.time)}</time>
    <div class="grow">
      {/* A severity cannot become outdated, so it is not a Badge. */}
      {event.severity !== "info" &&
        <span class={`badge ${toneOf(event.severity)}`}>{event.severity}</span>}{" "}
      <bdi>{sentence(event.text)}</bdi> <bdi class="muted mono">{fieldsOf(event)}</bdi>
    </div>
  </li>)}</ul>;
}
