/** The base class of the errors of this package. */
export class MultiraftError extends Error {
  protected static readonly prefix: string = "";

  constructor(
    /** The code of the node's problem document, or one that the client has chosen. */
    readonly code: string,
    readonly detail: string,
    /** Identifies the request in the node's log. Undefined if no node has responded. */
    readonly requestId?: string,
    cause?: unknown,
  ) {
    super(`${new.target.prefix}${detail} (${code})`, cause === undefined ? {} : { cause });
    this.name = new.target.name;
  }
}

/** The condition of a write was not met, so nothing was written. */
export class ConditionFailed extends MultiraftError {}

/** Another client still held the lock when the wait ended. */
export class LockTaken extends ConditionFailed {}

/** A lock has been lost or released, so a transaction that requires it has written nothing. */
export class LockLost extends ConditionFailed {}

/** The feed belongs to another consumer. The option `takeOver` replaces that one. */
export class FeedInUse extends ConditionFailed {}

/** Another consumer, or a newer process of this one, has opened the feed. Stop reading it. */
export class FeedTakenOver extends ConditionFailed {}

/** The request was not served in time, or was aborted. A write was not applied. */
export class Unavailable extends MultiraftError {}

/** A write may have been applied, or may still be, at most once. */
export class OutcomeUnknown extends MultiraftError {
  protected static override readonly prefix = "the write may or may not have been applied: ";
  /**
   * Pass it to `retry`, in any process, to get the result. It is undefined if a retry cannot find
   * out more. It is not enumerable, so that the keys and values in it stay out of logs.
   */
  declare readonly retryText?: string;
}

/** The token or certificate is missing or not valid. */
export class Unauthenticated extends MultiraftError {
  protected static override readonly prefix = "the token or client certificate was not accepted: ";
}

/** The user lacks a grant. */
export class Forbidden extends MultiraftError {}

/** An argument or a setting is wrong, so a retry does not help. */
export class InvalidRequest extends MultiraftError {}

/** The cluster no longer has the changes that a watch or a feed needs. */
export class Compacted extends MultiraftError {}

/** The cluster has dropped a snapshot. Take a new one, and read it from its start. */
export class SnapshotExpired extends MultiraftError {}

/** Why an attempt has failed. Unlike an error, it does not cost a stack trace. */
export interface Problem {
  kind: typeof MultiraftError;
  code: string;
  detail: string;
  requestId?: string;
  cause?: unknown;
}

export function toError({ kind, code, detail, requestId, cause }: Problem): MultiraftError {
  return new kind(code, detail, requestId, cause);
}

export function unavailable(code: string, detail: string, cause?: unknown): Problem {
  return { kind: Unavailable, code, detail, cause };
}

export function invalid(detail: string): InvalidRequest {
  return new InvalidRequest("invalid_argument", detail);
}
