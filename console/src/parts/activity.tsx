// Lists of operations and events, for the overview and their own screen.

import { type Api, Failure, get, getAll, send } from "../lib/api";
import { sentence, time, words } from "../lib/format";
import { usePoll } from "../lib/poll";
import { useSession } from "../lib/session";
import { useStore } from "../lib/store";
import { useUser } from "../lib/user";
import { type Action, ActionButton } from "./action";
import { Badge, Bar, Card, Part, Prose, toneOf } from "./basics";

/** Placement starts these by the thousand, often as the steps of an operation on a node. */
export const isAboutRange = ({ group }: Api["Operation"]) => typeof group === "string";

/** Running ones first, among them those of ranges last, and otherwise the newest first. */
export async function getOperations(): Promise<Api["Operation"][]> {
  const all = (await getAll<Api["Operations"]>("/v1/operations")).flatMap((p) => p.operations);
  const rank = (each: Api["Operation"]) =>
    (each.state !== "running" ? 2 : isAboutRange(each) ? 1 : 0);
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
      {operation.detail && <div class="muted"><Prose text={operation.detail} /></div>}
      {operation.state === "running" &&
        <Bar part={operation.progress} label={`Progress of operation ${operation.id}`} />}
    </div>
    {operation.state === "running" && mayCancel &&
      <ActionButton label="Cancel" about={`operation ${operation.id}`}
        action={() => cancel(operation)} />}
  </li>)}</ul>;
}

/** Null if the cluster has forgotten it. A result cannot change, so it is not asked for again. */
async function refreshOperation(id: string, last?: Api["Operation"] | null) {
  if (last !== undefined && last?.state !== "running") return last;
  try {
    return await get<Api["Operation"]>(`/v1/operations/${id}`);
  } catch (error) {
    if (error instanceof Failure && error.problem?.status === 404) return null;
    throw error;
  }
}

function FollowedOperation({ id }: { id: string }) {
  const session = useSession();
  const { followed, message } = session;
  const polled = usePoll<Api["Operation"] | null>(async (last) => {
    const operation = await refreshOperation(id, last);
    if (last?.state === "running" && operation?.state !== "running") {
      // The screen and the message of the dialog still describe a change in progress.
      if (message.value.includes(`operation ${id}.`)) message.set("");
      session.reloadSoon();
    }
    return operation;
  }, 1_000, id, "part");
  if (polled.data === undefined) return null;
  const dismiss = () => followed.set(followed.value.filter((each) => each !== id));
  return <Card title={`Your operation ${id}`} actions={
    <button aria-label={`Dismiss operation ${id}`} onClick={dismiss}>Dismiss</button>}>
    <div aria-live="polite"><Part from={polled}>{polled.data
      ? <OperationList operations={[polled.data]} />
      : <p class="muted">It has ended, but the cluster no longer has its result.</p>}
    </Part></div>
  </Card>;
}

/** Each screen shows the operations that the user has started, and then their results. */
export function FollowedOperations() {
  const ids = useStore(useSession().followed);
  return <>{ids.map((id) => <FollowedOperation key={id} id={id} />)}</>;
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
      <bdi><Prose text={event.text} /></bdi> <bdi class="muted mono">{fieldsOf(event)}</bdi>
    </div>
  </li>)}</ul>;
}
