import { type Bytes, toKey, validTtl } from "./arguments";

/** A key with its value. */
export class Item {
  /**
   * The seconds until the key expires, if it does. It is not enumerable, so that two reads of the
   * same revision are equal.
   */
  declare readonly ttl?: number;

  constructor(
    readonly key: Buffer,
    readonly value: Buffer,
    /** The revision of the key as a decimal number, which grows with every write of that key. */
    readonly etag: string,
    ttl?: number,
  ) {
    if (ttl !== undefined) Object.defineProperty(this, "ttl", { value: ttl });
  }

  /** The value, decoded as UTF-8. */
  get text(): string {
    return this.value.toString();
  }
}

/**
 * A change of a key. A deletion has an empty value, and its etag is "0" if the watch has found it
 * by reading the keys again. Only a feed sets `ttl`.
 */
export class WatchEvent extends Item {
  constructor(readonly type: "put" | "delete", { key, value, etag }: Item, ttl?: number) {
    super(key, value, etag, ttl);
  }
}

/** The changes before a checkpoint lead to the state that the keys had at one instant. */
export interface Checkpoint {
  readonly type: "checkpoint";
  /** Store it with your output, and then acknowledge it. */
  readonly position: string;
  readonly time: Date;
}

export type FeedEvent = WatchEvent | Checkpoint;

/** An event of a compact feed: delete the keys from `start` up to, but not including, `end`. */
export class DeleteSpan {
  readonly type = "delete_span";

  constructor(
    readonly start: Buffer,
    /** Undefined at the end of the keyspace. */
    readonly end: Buffer | undefined,
    readonly etag: string,
  ) {}

  /** Whether this event deletes the key. */
  covers(key: Bytes): boolean {
    const bytes = toKey(key);
    return this.start.compare(bytes) <= 0 && (!this.end || bytes.compare(this.end) < 0);
  }
}

/**
 * `connected` and `disconnected` alternate. The position of `progress` covers the changes before
 * it, so you can store and acknowledge it, although your copy is consistent only at a checkpoint.
 * `idle` says that the last checkpoint was still current at its time.
 */
export type FeedStatus =
  | { readonly type: "connected" }
  | { readonly type: "disconnected" }
  | { readonly type: "progress"; readonly position: string }
  | { readonly type: "idle"; readonly time: Date };

export type AnyFeedEvent = FeedEvent | DeleteSpan | FeedStatus;

/** An item of a page, a change of a watch, or the result of a read in a transaction. */
export type JsonItem = Partial<
  Record<"key" | "key_base64" | "value" | "value_base64" | "etag" | "index" | "expires_at", string>
>;

export function decode(text?: string, base64 = ""): Buffer {
  return text === undefined ? Buffer.from(base64, "base64") : Buffer.from(text);
}

/** The item gets a `ttl` only with `nowMs`, which is the cluster's time. */
export function toItem(json: JsonItem, nowMs?: number): Item {
  const ttl = json.expires_at && nowMs
    ? validTtl(Math.ceil((Date.parse(json.expires_at) - nowMs) / 1000))
    : undefined;
  const value = decode(json.value, json.value_base64);
  return new Item(decode(json.key, json.key_base64), value, json.etag ?? "0", ttl);
}
