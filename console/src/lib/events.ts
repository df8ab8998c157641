// The events of the node. They are polled, because a stream would occupy one of the six connections
// that a browser shares among all tabs of a host.

import { type Api, get } from "./api";
import { type Polled, usePoll } from "./poll";

/** Routine events are counted apart from the others, so that elections displace no warning. */
const EVENTS_MAX = 2_000;

/** This lists what to hide, so that an event which the server gains later is shown. */
const ROUTINE = [
  // The Raft core begins its lines with the id of its replica, in hexadecimal.
  /^group \d+: ([0-9a-f]{8,} |entry at )/,
  // The steps of a range's move or split. Another event reports the change as a whole.
  /^group \d{19}: (add learner|promote|demote|remove|change voters|transfer leadership|replica) /,
  /^range \d+ is being split/,
  /^placement: transfer_leader /,
];

/** The audited requests that a backup agent sends on its schedule. */
const BACKUP_REQUESTS = [
  /^GET \/v1\/groups\/\d+\/backup(\?|$)/,
  /^POST \/v1\/ranges\/cut(\?|$)/,
  /^PUT \/v1\/feeds\/backup-[0-9a-f]{8}$/,
];

/** Requests that have failed or were refused have another text, and stay visible. */
const isBackupRequest = ({ text, fields }: Api["Event"]) =>
  text === "audit: request" && BACKUP_REQUESTS.some((each) => each.test(fields.request ?? ""));

/** True for what a healthy cluster does all the time, and what needs no operator. */
function isRoutine(event: Api["Event"]): boolean {
  if (event.severity !== "info") return event.severity === "debug";
  return isBackupRequest(event) || ROUTINE.some((pattern) => pattern.test(event.text));
}

/** A node exits as soon as it has been removed, which other nodes may notice before the removal. */
const DEPARTURE_MS = 30_000;
const REMOVAL = /^gossip: node (\d+) was removed from the cluster/;
const LOST_CONTACT =
  /^(node down|node not reached|gossip: node (\d+) (does not respond|has stopped))$/;

/** Leaves out the routine events, and the warnings that only say that a removed node has exited. */
export function notableOf(events: Api["Event"][]): Api["Event"][] {
  const removals = events.flatMap(({ text, time }) => {
    const node = REMOVAL.exec(text)?.[1];
    return node ? [{ node, at: Date.parse(time) }] : [];
  });
  function isDeparture({ text, fields, time }: Api["Event"]): boolean {
    const match = LOST_CONTACT.exec(text);
    return match !== null && removals.some(({ node, at }) =>
      node === (match[2] ?? fields.node) && Math.abs(Date.parse(time) - at) < DEPARTURE_MS);
  }
  return events.filter((event) => !isRoutine(event) && !isDeparture(event));
}

/** Keeps only the first of the events that say the same. */
export function withoutRepeats(events: Api["Event"][]): Api["Event"][] {
  const seen = new Set<string>();
  return events.filter(({ text, fields }) => {
    const content = JSON.stringify([text, fields]);
    return !seen.has(content) && seen.add(content);
  });
}

function limited(events: Api["Event"][]): Api["Event"][] {
  let routine = 0;
  let others = 0;
  return events.filter((event) => (isRoutine(event) ? ++routine : ++others) <= EVENTS_MAX);
}

const eventsAfter = async (since: number) =>
  (await get<{ events: Api["Event"][] }>("/v1/events", { since, limit: 10_000 })).events;

/** Adds the new events to those that are known. Both lists have the newest first. */
async function refresh(known: Api["Event"][] = []): Promise<Api["Event"][]> {
  const [newest] = known;
  if (newest) {
    // A restart numbers the events from 1 again, so we check that our newest one is still there.
    const [first, ...added] = await eventsAfter(Number(newest.id) - 1);
    if (first?.id === newest.id && first.time === newest.time) {
      return added.length === 0 ? known : limited([...added.reverse(), ...known]);
    }
  }
  return limited((await eventsAfter(0)).reverse());
}

/** The latest events of this node, newest first. */
export function useEvents(): Polled<Api["Event"][]> {
  return usePoll(refresh, 2_000);
}
