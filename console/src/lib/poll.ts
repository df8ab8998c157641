// Loads something again and again while it is shown.

import { useEffect, useState } from "preact/hooks";
import { type Failure, failureOf } from "./api";
import { Store } from "./store";

/** Counts the changes that this page has made; each reloads everything at once. */
export const changes = new Store(0);

export interface Polled<T> {
  /** The last answer; it stays when later requests fail. */
  data?: T;
  failure?: Failure;
}

/**
 * `subject` names what is loaded: when it changes, the old data is dropped. `load` gets its last
 * result for the same subject.
 */
export function usePoll<T>(
  load: (last?: T) => Promise<T | undefined>, intervalMs: number, subject = "",
): Polled<T> {
  const [state, setState] = useState<Polled<T> & { subject: string }>({ subject });
  useEffect(() => {
    let timer = 0;
    let data: T | undefined;
    let isShown = true;
    let isLoading = false;
    let isOutdated = false;
    const run = async () => {
      isOutdated = isLoading;
      if (isLoading || !isShown) return;
      clearTimeout(timer);
      isLoading = true;
      const began = Date.now();
      let pauseMs = intervalMs;
      try {
        data = await load(data);
        if (isShown) setState({ subject, data });
        // A list that is expensive for the node is asked for less often.
        pauseMs = Math.max(intervalMs, Math.min(10 * (Date.now() - began), 15_000));
      } catch (error) {
        const failure = failureOf(error);
        if (isShown) setState((old) => ({ ...(old.subject === subject && old), subject, failure }));
        pauseMs = Math.min(intervalMs, 3_000);
      }
      isLoading = false;
      timer = window.setTimeout(runIfVisible, isOutdated ? 0 : pauseMs);
    };
    const runIfVisible = () => document.hidden || run();
    const unsubscribe = changes.subscribe(run);
    document.addEventListener("visibilitychange", runIfVisible);
    void run();
    return () => {
      isShown = false;
      clearTimeout(timer);
      unsubscribe();
      document.removeEventListener("visibilitychange", runIfVisible);
    };
  }, [subject, intervalMs]);
  return state.subject === subject ? state : {};
}

/** The time, renewed every second. */
export function useNow(): number {
  const [now, setNow] = useState(Date.now());
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), 1_000);
    return () => clearInterval(timer);
  }, []);
  return now;
}
