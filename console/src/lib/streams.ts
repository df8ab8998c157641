// Server-sent events. EventSource cannot send a token, so they are read with fetch.

import { useEffect, useMemo, useState } from "preact/hooks";
import { type Api, type Query, send } from "./api";
import { Store } from "./store";

const EVENTS_MAX = 2_000;

/** Opens the stream whenever it has ended, until the returned function is called. */
function follow(
  path: string, query: Query, read: (next: () => Promise<string | undefined>) => Promise<void>,
): () => void {
  let isWanted = true;
  let request = new AbortController();
  void (async () => {
    while (isWanted) {
      request = new AbortController();
      let pauseMs = 1_000;
      try {
        const headers = { Accept: "text/event-stream" };
        const { body } = await send("GET", path, { query, headers, signal: request.signal });
        const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
        await read(async () => (await reader?.read())?.value);
      } catch {
        pauseMs = 3_000; // The requests for the rest of the screen show the cause.
      }
      request.abort();
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  })();
  return () => {
    isWanted = false;
    request.abort();
  };
}

/** The latest events of this node, newest first. */
export function useEvents(): Api["Event"][] | undefined {
  const [events, setEvents] = useState<Api["Event"][]>();
  useEffect(() => follow("/v1/events", {}, async (next) => {
    // Each stream begins with the oldest event, because a restart numbers them from 1 again.
    let kept: Api["Event"][] = [];
    let rest = "";
    for (let text = await next(); text !== undefined; text = await next()) {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      const added = lines.filter((line) => line.startsWith("data: "))
        .map((line) => JSON.parse(line.slice(6)) as Api["Event"]);
      kept = [...added.reverse(), ...kept].slice(0, EVENTS_MAX);
      setEvents(kept);
    }
  }), []);
  return events;
}

/**
 * A store that changes when keys may have changed. The watch is closed at its first change and
 * opened a second later, so a busy prefix costs no more than a quiet one. Since readers load again
 * each time it is open, they miss nothing.
 */
export function useKeyChanges(path: string, query: Query): Store<number> {
  const store = useMemo(() => new Store(0), []);
  useEffect(() => follow(path, query, async (next) => {
    store.set(store.value + 1);
    let seen = "";
    for (let text = await next(); text !== undefined; text = await next()) {
      seen = seen.slice(-20) + text;
      if (/^event: (put|delete)$/m.test(seen)) break;
    }
    store.set(store.value + 1);
  }), [path, JSON.stringify(query)]);
  return store;
}
