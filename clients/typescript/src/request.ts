import type { Readable } from "node:stream";
import type { Address } from "./address";
import type { Problem } from "./errors";
import type { ResponseHeaders } from "./http";
import type { Failure } from "./policy";

/** What makes a cluster recognize the attempts of one write. */
export interface Stamp {
  key: string;
  time: string;
  cluster: string;
}

export interface Request {
  method: string;
  path: string;
  headers: Record<string, string>;
  body?: Buffer;
  /** How the body of a successful response is returned, if not as bytes. */
  expects?: "json" | "stream";
  /** The request gets an idempotency key. */
  isWrite?: boolean;
  /** A call that ends in doubt sets it, and a later one continues it. */
  stamp?: Stamp;
  /** The stamp was made in advance, and no earlier call has sent it. */
  isNew?: boolean;
  /** A healthy node may need any time for it. */
  isLongWork?: boolean;
  /** It concerns single keys and has a small response, so it may travel in a bundle. */
  mayBeBundled?: boolean;
  /** The token is not sent. */
  isAnonymous?: boolean;
  /** The request finds out who is at an address, so a response of any cluster is accepted. */
  isProbe?: boolean;
}

/** How a call is made. All times in this package are those of `performance.now()`. */
export interface Limits {
  signal?: AbortSignal;
  deadline?: number;
  /** Replaces a shorter timeout of the client. */
  timeoutMsMin?: number;
  /** The call continues earlier ones, so it fails once `Identity.era` has another value. */
  era?: number;
  /** The call renews a lock or a snapshot, so it must not wait behind other calls. */
  isRenewal?: boolean;
  /** The id of a reservation. Its calls need no slot, because those that wait may hold all. */
  reservation?: string;
  /** The first run of `transact` may fail instead of waiting for a lock. */
  mayRerun?: boolean;
  /** The application does not wait for the call, so it must not keep the process alive. */
  isBackground?: boolean;
}

/** The result of an attempt. */
export interface Reply {
  address: Address;
  endedAt: number;
  /** Undefined unless a node of the client's cluster has responded. */
  status?: number;
  headers: ResponseHeaders;
  body?: Buffer;
  json?: unknown;
  stream?: Readable;
  problem?: Problem;
  /** That of a node's problem document. */
  outcome?: string;
  /** Set if an attempt has no `status`. */
  failure?: Failure;
}

export const getJson = (path: string): Request =>
  ({ method: "GET", path, headers: {}, expects: "json" });
