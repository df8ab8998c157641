export type Signals = readonly (AbortSignal | undefined)[];

// Each signal gets one listener, because Node.js warns if more than ten calls listen to a signal.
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

/** Returns false if a signal has ended the sleep. */
export async function sleep(ms: number, ...signals: Signals): Promise<boolean> {
  let timer;
  let unsubscribe = () => {};
  await new Promise<void>((resolve) => {
    timer = setTimeout(resolve, Math.max(ms, 0));
    unsubscribe = onAbort(signals, resolve);
  });
  clearTimeout(timer);
  unsubscribe();
  return !signals.some((signal) => signal?.aborted);
}

export function backoffMs(failures: number): number {
  return Math.random() * Math.min(1000, 20 * 2 ** failures);
}
