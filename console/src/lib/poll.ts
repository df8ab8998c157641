// Loads something again and again while it is shown.

import { createContext } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { type Failure, failureOf } from "./api";
import { useSession } from "./session";

/** A refresh may be this late before the data counts as outdated. */
const LATENESS_MS_MAX = 5_000;

export interface Outdated {
  /** When the last successful refresh began. */
  loadedAt: number;
  /** Absent if the refresh is only late. */
  failure?: Failure;
}

/** True within a screen that shows outdated data. */
export const OutdatedContext = createContext(false);

export interface Polled<T> {
  /** The last response. It stays when later requests fail. */
  data?: T;
  failure?: Failure;
  /** Set if there is data, and its refresh has failed or is late. */
  outdated?: Outdated;
  /** When the request for `data` began. */
  loadedAt?: number;
}

/**
 * `subject` names what is loaded: when it changes, the old data is dropped. `load` gets its last
 * result for the same subject. Outdated data marks the whole screen, unless `scope` is "part": then
 * the caller has to say so itself, for example with `Part`.
 */
export function usePoll<T>(
  load: (last?: T) => Promise<T | undefined>, intervalMs: number, subject = "",
  scope: "screen" | "part" = "screen",
): Polled<T> {
  const { changes, outdatedPolls } = useSession();
  const [state, setState] = useState<Polled<T> & { subject: string }>({ subject });
  useEffect(() => {
    let timer = 0;
    let lateTimer = 0;
    let data: T | undefined;
    let failure: Failure | undefined;
    let loadedAt = 0;
    let lateAt = Infinity;
    let isShown = true;
    let isLoading = false;
    let runsAgain = false;
    const publish = (isCurrent: boolean) => {
      const outdated = isCurrent || data === undefined ? undefined : { loadedAt, failure };
      if (isShown) setState({ subject, data, failure, outdated, loadedAt });
    };
    const run = async () => {
      runsAgain = isLoading;
      if (isLoading || !isShown) return;
      clearTimeout(timer);
      isLoading = true;
      const began = Date.now();
      // Timers stand still while the computer sleeps, so lateTimer may not have noticed.
      if (began > lateAt) publish(false);
      let pauseMs = Math.min(intervalMs, 3_000);
      try {
        data = await load(data);
        failure = undefined;
        loadedAt = began;
        // A list that is expensive for the node is asked for less often.
        pauseMs = Math.max(intervalMs, Math.min(10 * (Date.now() - began), 15_000));
        // The deadline does not depend on a request, so it also covers a hidden tab.
        lateAt = Date.now() + pauseMs + LATENESS_MS_MAX;
        clearTimeout(lateTimer);
        lateTimer = window.setTimeout(() => publish(false), pauseMs + LATENESS_MS_MAX);
      } catch (error) {
        failure = failureOf(error);
      }
      publish(!failure);
      isLoading = false;
      timer = window.setTimeout(runIfVisible, runsAgain ? 0 : pauseMs);
    };
    const runIfVisible = () => document.hidden || run();
    const unsubscribe = changes.subscribe(run);
    document.addEventListener("visibilitychange", runIfVisible);
    void run();
    return () => {
      isShown = false;
      clearTimeout(timer);
      clearTimeout(lateTimer);
      unsubscribe();
      document.removeEventListener("visibilitychange", runIfVisible);
    };
  }, [subject, intervalMs]);

  const polled: Polled<T> = state.subject === subject ? state : {};
  const { outdated } = polled;
  // Every poll reports here, so a screen that reads only `data` is marked too.
  useLayoutEffect(() => {
    if (!outdated || scope === "part") return;
    outdatedPolls.set([...outdatedPolls.value, outdated]);
    return () => outdatedPolls.set(outdatedPolls.value.filter((each) => each !== outdated));
  }, [outdated]);
  return polled;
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
