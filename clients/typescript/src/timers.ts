// The timers and clocks as they were when the package was loaded. The tests of an application
// replace the global ones, which would stop the client's retries, timeouts and renewals of locks.
// Jest replaces the globals even before it loads a package, but leaves Node's modules alone.
import { performance as nodePerformance } from "node:perf_hooks";
import timers from "node:timers";

export const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = timers;

export const performance = { now: nodePerformance.now.bind(nodePerformance) };

/** Milliseconds since 1970. */
export const wallClock = { now: Date.now };

export function queueMicrotask(action: () => void) {
  void Promise.resolve().then(action);
}
