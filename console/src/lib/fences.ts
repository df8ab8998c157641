// The fences that close spans of keys, during a rollback or after their last copy was lost.

import { type Api, get } from "./api";
import { type Bytes, afterPrefix, fromJson } from "./bytes";
import { usePoll } from "./poll";

export type Fence = Api["Fence"];

const LOSS_HOLDER = "lost-keys";

const EFFECTS = {
  writes: "refuses writes",
  all: "refuses reads and writes, and its keys may be half changed",
  lifting: "is being lifted, and may still refuse requests",
};

export const isLoss = (fence: Fence) => fence.holder === LOSS_HOLDER;

export const effectOf = (fence: Fence) => (isLoss(fence) && fence.phase !== "lifting"
  ? "refuses reads and writes, because its keys have lost their last copy" : EFFECTS[fence.phase]);

/** Whether the fence has a key in [start, end). An empty `end` is the end of the keyspace. */
export function overlaps(fence: Fence, start: Bytes, end: Bytes): boolean {
  const prefix = fromJson(fence.prefix, fence.prefix_base64);
  const first = prefix || fromJson(fence.start, fence.start_base64);
  const limit = prefix ? afterPrefix(prefix) : fromJson(fence.end, fence.end_base64);
  return (!limit || start < limit) && (!end || first < end);
}

/** The list needs a majority, so it must not hold up or outdate the rest of its screen. */
export const useFences = (isWanted: boolean) => usePoll(
  async () => (isWanted ? (await get<Api["Fences"]>("/v1/fences")).fences : []), 3_000,
  String(isWanted), "part");

/** Health reports each fence, so a screen that has it need not ask for an empty list. */
export const reportsFences = (health?: Api["Health"]) =>
  health?.problems.some(({ code }) => code === "write_fence" || code === "keys_lost") ?? false;
