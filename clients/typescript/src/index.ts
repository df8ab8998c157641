export type { Bytes, CallOptions, ReadOptions } from "./arguments";
export type { SpanOptions } from "./bounds";
export { Client } from "./client";
export {
  Compacted, ConditionFailed, FeedInUse, FeedTakenOver, Forbidden, InvalidRequest, LockLost,
  LockTaken, MultiraftError, MultiraftError as Error, OutcomeUnknown, SnapshotExpired,
  Unauthenticated, Unavailable,
} from "./errors";
export type {
  CompactFeedOptions, CreateFeedOptions, Feed, FeedOptions, PartFeedOptions, StatusFeedOptions,
} from "./feed";
export type {
  AnyFeedEvent, Checkpoint, DeleteSpan, FeedEvent, FeedStatus, Item, WatchEvent,
} from "./item";
export type { DeleteOptions, Keyspace, PutOptions, RetryOptions } from "./keyspace";
export type { Lock, LockOptions } from "./lock";
export type {
  AddOptions, AppendOptions, Compare, Op, OpResult, TtlOptions, TxnRequest, TxnResult,
} from "./operations";
export type { RetryHook } from "./routes";
export type { ScanOptions } from "./scan";
export type { ClientOptions } from "./settings";
export type { SharedPart, ShareOptions } from "./share";
export type { OpenedSnapshot, OpenSnapshotOptions, Snapshot, SnapshotOptions } from "./snapshot";
export { Subspace } from "./subspace";
export type { Transaction } from "./transaction";
export { Float64, type Tuple, type TupleElement, Uuid } from "./tuple";
export type { StatusWatchOptions, Watch, WatchOptions, WatchStatus } from "./watch";
