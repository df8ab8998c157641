export type { Bytes, CallOptions } from "./arguments";
export { Client } from "./client";
export {
  Compacted, ConditionFailed, Forbidden, InvalidRequest, LockTaken, MultiraftError,
  MultiraftError as Error, OutcomeUnknown, Unauthenticated, Unavailable,
} from "./errors";
export type { Item, WatchEvent } from "./item";
export type { DeleteOptions, Keyspace, PutOptions } from "./keyspace";
export type { Lock, LockOptions } from "./lock";
export type { ScanOptions } from "./scan";
export type { ClientOptions } from "./settings";
export type { Transaction } from "./transaction";
export type { Watch, WatchOptions } from "./watch";
