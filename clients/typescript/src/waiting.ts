import { pauseMs } from "./policy";
import { clearTimeout, setImmediate, setTimeout } from "./timers";

export type Signals = readonly (AbortSignal | undefined)[];

// Each signal gets one listener, because adding a listener takes longer the more a signal has.
const actions = new WeakMap<AbortSignal, Set<() => void>>();

function actionsOf(signal: AbortSignal): Set<() => void> {
  const known = actions.get(signal);
  if (known) return known;
  const created = new Set<() => void>();
  actions.set(signal, created);
  signal.addEventListener("abort", () => created.forEach((action) => action()), { once: true });
  return created;
}

/** Runs `action` when a signal is aborted, or now if one already is. The result unsubscribes. */
export function onAbort(signals: Signals, action: () => void): () => void {
  for (const signal of signals) {
    if (signal?.aborted) action();
    else if (signal) actionsOf(signal).add(action);
  }
  return () => signals.forEach((signal) => signal && actions.get(signal)?.delete(action));
}

/** The longest delay of a timer in Node.js. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Returns false if a signal has ended the sleep. A background sleep lets the process exit. */
export async function sleep(ms: number, signals: Signals, isBackground = false): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, Math.max(0, Math.min(ms, TIMER_MS_MAX)));
  if (isBackground) timer.unref();
  const unsubscribe = onAbort(signals, resolve);
  await promise;
  clearTimeout(timer);
  unsubscribe();
  return !signals.some((signal) => signal?.aborted);
}

/**
 * Runs `action` after a delay, and after the input that has arrived by then. Timers run first when
 * the event loop was blocked, so a plain timer would take a waiting response for silence. The
 * action may still run once if the timer is cleared late.
 */
export function afterIo(ms: number, action: () => void): NodeJS.Timeout {
  return setTimeout(setImmediate, Math.max(1, Math.round(ms)), action);
}

export function backoffMs(failures: number): number {
  return pauseMs(failures, "", Math.random());
}
