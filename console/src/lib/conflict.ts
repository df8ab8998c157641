// Writes that apply only to the state that a dialog has shown.

import { Failure, Unreachable, send } from "./api";

export type Conditions = Record<string, string>;

interface Tagged {
  etag?: string;
}

/** The headers for a change of `base`, or with null for a creation. */
export const conditionsOf = (base: Tagged | null): Conditions =>
  (base ? { "If-Match": `"${base.etag}"` } : { "If-None-Match": "*" });

/** What a write throws if its condition has failed without a 412, as in a transaction. */
export class Unmet extends Failure {}

/** The dialog stays open with what the user has typed, and shows this beside it. */
export class Conflict<Input> extends Failure {
  constructor(
    message: string, readonly present?: string,
    readonly override?: { label: string; run: (input: Input) => Promise<string | void> },
  ) {
    super(message);
  }
}

export interface Guarded<T, Input> {
  /** Such as "the user ann". */
  what: string;
  /** What the dialog has shown; null if it creates something. */
  opened: T | null;
  /** Must fail with 412 or Unmet unless `base` is the present state. */
  write: (base: T | null, input: Input) => Promise<string | void>;
  /** Null if it does not exist. */
  read: (input: Input) => Promise<T | null>;
  describe: (present: T) => string;
  /** Whether `present` is what the input asks for. Not needed if the server recognizes retries. */
  isSaved?: (present: T | null, input: Input) => boolean;
  /** After a conflict, which ways forward the user gets. */
  offers?: ("overwrite" | "create")[];
}

const isUnmet = (error: unknown) =>
  error instanceof Unmet || (error instanceof Failure && error.problem?.status === 412);

const mayBeApplied = (error: unknown) => error instanceof Unreachable ||
  (error instanceof Failure && error.problem?.outcome === "unknown");

/** Returns the `run` of one dialog. Only an explicit override moves on to a newer state. */
export function guarded<T, Input>(change: Guarded<T, Input>) {
  const { what, opened, write, read, describe, isSaved, offers = [] } = change;
  const unanswered = new Set<string>();

  function causeOf(present: T | null): string {
    if (unanswered.size > 0) {
      return `Your earlier attempt got no response, and may be what has changed ${what}`;
    }
    if (!opened) return "This name is taken";
    return `Somebody has ${present ? "changed" : "removed"} ${what} since you opened it`;
  }

  async function attempt(base: T | null, input: Input): Promise<string | void> {
    try {
      return await write(base, input);
    } catch (error) {
      if (mayBeApplied(error)) unanswered.add(JSON.stringify(input));
      if (!isUnmet(error)) throw error;
    }
    const present = await read(input);
    if (unanswered.has(JSON.stringify(input)) && isSaved?.(present, input)) return undefined;
    const label = present ? "Overwrite it" : "Create it again";
    const override = offers.includes(present ? "overwrite" : "create")
      ? { label, run: (next: Input) => attempt(present, next) } : undefined;
    throw new Conflict(`${causeOf(present)}, so this attempt has changed nothing.` +
      (opened && !override ? " Close this dialog, and start again if you still want to." : ""),
    present ? describe(present) : undefined, override);
  }

  return (input: Input) => attempt(opened, input);
}

export const deleteIfSame = (path: string, base: Tagged | null) =>
  unlessGone(send("DELETE", path, { headers: conditionsOf(base) }).then(() => undefined));

/** For a deletion: what is already gone counts as deleted, for example after a lost response. */
export async function unlessGone<T>(deletion: Promise<T>): Promise<T | string> {
  try {
    return await deletion;
  } catch (error) {
    if (error instanceof Failure && error.problem?.status === 404) return "It is already gone.";
    throw error;
  }
}
