// The events of the node. They are polled, because a stream would occupy one of the six connections
// that a browser shares among all tabs of a host.

import { type Api, get } from "./api";
import { usePoll } from "./poll";

const EVENTS_MAX = 2_000;

const eventsAfter = async (since: number) =>
  (await get<{ events: Api["Event"][] }>("/v1/events", { since, limit: 10_000 })).events;

/** Adds the new events to those that are known. Both lists have the newest first. */
async function refresh(known: Api["Event"][] = []): Promise<Api["Event"][]> {
  const [newest] = known;
  if (newest) {
    // A restart numbers the events from 1 again, so we check that our newest one is still there.
    const [first, ...added] = await eventsAfter(Number(newest.id) - 1);
    if (first?.id === newest.id && first.time === newest.time) {
      return added.length === 0 ? known : [...added.reverse(), ...known].slice(0, EVENTS_MAX);
    }
  }
  return (await eventsAfter(0)).reverse().slice(0, EVENTS_MAX);
}

/** The latest events of this node, newest first. */
export function useEvents(): Api["Event"][] | undefined {
  return usePoll(refresh, 2_000).data;
}
