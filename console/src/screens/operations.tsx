// Changes of the cluster, and what has happened on this node.

import { useState } from "preact/hooks";
import type { Api } from "../lib/api";
import { isRoutine, useEvents } from "../lib/events";
import { usePoll } from "../lib/poll";
import { EventList, OperationList, fieldsOf, getOperations } from "../parts/activity";
import { Card, Choice, Empty, Filter, Loaded, Screen } from "../parts/basics";

const EVENTS_SHOWN = 200;
const ENDED_OPERATIONS_SHOWN = 8;

const KINDS = {
  problems: ({ severity }: Api["Event"]) => severity === "warning" || severity === "error",
  notable: (event: Api["Event"]) => !isRoutine(event),
  all: () => true,
};

function Events() {
  const [filter, setFilter] = useState("");
  const [kind, setKind] = useState<keyof typeof KINDS>("notable");
  const polled = useEvents();
  const events = (polled.data ?? []).filter((event) => KINDS[kind](event) &&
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

export function Operations() {
  return <Screen title="Operations">
    <Card title="Cluster operations">
      <Loaded from={usePoll(getOperations, 1_500)}>{(all) => {
        const running = all.filter(({ state }) => state === "running").length;
        return all.length > 0
          ? <OperationList operations={all.slice(0, running + ENDED_OPERATIONS_SHOWN)} />
          : <Empty>No operations yet. Adding a member or draining a node starts one.</Empty>;
      }}</Loaded>
    </Card>
    <Events />
  </Screen>;
}
