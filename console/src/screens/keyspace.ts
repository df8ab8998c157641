// Reads and writes the keys of the sharded keyspace, or of one group.

import { type Api, get, send } from "../lib/api";
import { type Bytes, afterPrefix, arrayOf, fromJson, toBase64 } from "../lib/bytes";
import { Unmet, conditionsOf } from "../lib/conflict";

export const SHARDED = "sharded";

export const baseOf = (group: string) =>
  group === SHARDED ? "/v1" : `/v1/groups/${encodeURIComponent(group)}`;

export interface Entry {
  /** The key, or for a folder the prefix that ends with its slash. */
  key: Bytes;
  isFolder: boolean;
}

export interface Listing {
  entries: Entry[];
  /** Where the next entries begin. */
  next?: Bytes;
}

/** Lists what lies directly below a prefix, and jumps over the contents of folders. */
export async function list(group: string, prefix: Bytes, from: Bytes, max: number) {
  const listing: Listing = { entries: [] };
  const end = afterPrefix(prefix);
  let start: Bytes | undefined = from > prefix ? from : prefix;
  let page_token: string | undefined;
  while (start !== undefined && (end === undefined || start < end)) {
    const page: Api["Page"] = await get(`${baseOf(group)}/kv`, {
      // A token takes the place of the start; with both the address might be too long.
      start_base64: start && !page_token ? toBase64(start) : undefined,
      end_base64: end && toBase64(end),
      keys_only: true, limit: max + 1, page_token,
    });
    for (const item of page.items ?? []) {
      const whole = fromJson(item.key, item.key_base64);
      const slash = whole.indexOf("/", prefix.length);
      const key = slash < 0 ? whole : whole.slice(0, slash + 1);
      if (key === listing.entries.at(-1)?.key) continue;
      if (listing.entries.length === max) return { ...listing, next: key };
      listing.entries.push({ key, isFolder: slash >= 0 });
    }
    page_token = page.next_page_token;
    if (page_token === undefined) break;
    const last = listing.entries.at(-1);
    if (last?.isFolder && page.items?.length) {
      start = afterPrefix(last.key);
      page_token = undefined;
    }
  }
  return listing;
}

export interface Value {
  bytes: Bytes;
  etag: string;
  expiresAt?: string;
}

/** It asks for a list, because browsers report every 404 as an error. */
async function find(group: string, key: Bytes, keys_only?: true) {
  const query = { prefix_base64: toBase64(key), limit: 1, keys_only };
  // The key itself would be the first with this prefix, and in the first range.
  const item = (await get<Api["Page"]>(`${baseOf(group)}/kv`, query)).items?.[0];
  return item && fromJson(item.key, item.key_base64) === key ? item : undefined;
}

/** Null if there is no such key. The value is only transferred if it differs from `last`. */
export async function read(group: string, key: Bytes, last?: Value | null): Promise<Value | null> {
  if (last !== undefined && (await find(group, key, true))?.etag === last?.etag) return last;
  const item = await find(group, key);
  if (!item) return null;
  const bytes = fromJson(item.value, item.value_base64);
  return { bytes, etag: item.etag, expiresAt: item.expires_at };
}

/** In place of a time to live: the key keeps its expiry time. */
export const KEEP_TTL = "keep";

/** Only a transaction can keep the expiry time. A new ttl would depend on the browser's clock. */
async function writeKeepingTtl(group: string, key: Bytes, before: Value, bytes: Bytes) {
  const key_base64 = btoa(key);
  const json: Api["Transaction"] = {
    compare: [{ key_base64, etag: before.etag }],
    then: [{ put: { key_base64, value_base64: btoa(bytes), keep_ttl: true } }],
  };
  const response = await send("POST", `${baseOf(group)}/txn`, { json });
  if (!((await response.json()) as Api["TransactionResult"]).succeeded) throw new Unmet("");
}

/** Writes the key, or deletes it without `bytes`, unless it has changed since `before`. */
export async function write(
  group: string, key: Bytes, before: Value | null, bytes?: Bytes, ttl?: string,
): Promise<void> {
  if (ttl === KEEP_TTL && bytes !== undefined) {
    if (!before) throw new RangeError("A new key has no time to live to keep: enter a number.");
    return writeKeepingTtl(group, key, before, bytes);
  }
  await send(bytes === undefined ? "DELETE" : "PUT", `${baseOf(group)}/kv`, {
    // Browsers and proxies would change a key in the path: they merge slashes and resolve dots.
    query: { key_base64: toBase64(key), ttl },
    headers: conditionsOf(before),
    body: bytes === undefined ? undefined : arrayOf(bytes),
  });
}
