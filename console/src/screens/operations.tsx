// Changes of the cluster, and what has happened on this node.

import { useState } from "preact/hooks";
import type { Api } from "../lib/api";
import { notableOf, useEvents } from "../lib/events";
import { count } from "../lib/format";
import { usePoll } from "../lib/poll";
import {
  EventList, OperationList, fieldsOf, getOperations, isAboutRange,
} from "../parts/activity";
import { Card, Choice, Empty, Filter, Loaded, Screen } from "../parts/basics";

const EVENTS_SHOWN = 200;
const OPERATIONS_PER_STEP = 8;

const isProblem = ({ severity }: Api["Event"]) => severity === "warning" || severity === "error";

const KINDS = {
  problems: (events: Api["Event"][]) => notableOf(events).filter(isProblem),
  notable: notableOf,
  all: (events: Api["Event"][]) => events,
};

function Events() {
  const [filter, setFilter] = useState("");
  const [kind, setKind] = useState<keyof typeof KINDS>("notable");
  const polled = useEvents();
  const events = KINDS[kind](polled.data ?? []).filter((event) =>
    `${event.text} ${fieldsOf(event)}`.toLowerCase().includes(filter.trim().toLowerCase()));
  return <Card title="Events of this node" actions={<>
    <Filter label="Filter events" value={filter} onChange={setFilter} />
    <Choice label="Kind of events" options={["problems", "notable", "all"]} value={kind}
      onChange={setKind} />
  </>}>
    <Loaded from={polled}>{() => (events.length > 0
      ? <EventList events={events.slice(0, EVENTS_SHOWN)} />
      : <Empty>
        No event matches.
        {kind !== "all" && " Choose “all” to include elections and other routine events."}
      </Empty>)}
    </Loaded>
  </Card>;
}

function GrowingList({ operations }: { operations: Api["Operation"][] }) {
  const [shown, setShown] = useState(OPERATIONS_PER_STEP);
  const running = operations.filter(({ state }) => state === "running").length;
  return <>
    <OperationList operations={operations.slice(0, shown)} />
    {operations.length > shown && <div class="buttons pages">
      <span class="muted">{shown} of {count(operations.length)}; {count(running)} running</span>
      <button onClick={() => setShown(2 * shown)}>Show more</button>
    </div>}
  </>;
}

export function Operations() {
  const polled = usePoll(getOperations, 1_500);
  const ofRanges = polled.data?.filter(isAboutRange) ?? [];
  return <Screen title="Operations">
    <Card title="Operations on nodes and groups">
      <Loaded from={polled}>{(all) => (all.length > ofRanges.length
        ? <GrowingList operations={all.filter((each) => !isAboutRange(each))} />
        : <Empty>No operations yet. Adding a member or draining a node starts one.</Empty>)}
      </Loaded>
    </Card>
    {ofRanges.length > 0 &&
      <Card title="Moves and merges of ranges"><GrowingList operations={ofRanges} /></Card>}
    <Events />
  </Screen>;
}
