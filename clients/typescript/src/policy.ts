// The client's decisions, as pure functions. clients/policy.json has the rules and their reasons.
import {
  Compacted, ConditionFailed, FeedInUse, FeedTakenOver, Forbidden, InvalidRequest, type Problem,
  SnapshotExpired, Unauthenticated, Unavailable,
} from "./errors";

export const PROBE_AFTER_MS = 500;
export const DOWN_AFTER_MS = 1500;
export const PROBE_OPEN_MS = 10_000;
export const PROBES_PER_ADDRESS = 3;
export const ADDRESSES_AT_ONCE = 8;
export const FRESH_MS = 2000;
export const LOSS_MEMORY_MS = 30_000;
export const SLOTS = 128;
export const SPARE_SLOTS = 384;
export const LANE_SLOTS = 8;
export const LANE_SLOT_MS = 250;
export const TOKENS_MAX = 32;
export const MS_PER_TOKEN = 250;
export const TOKENS_PER_REWARD = 3;
export const OPEN_ATTEMPTS_MAX = 6;
export const SLOT_MS = 500;
export const EQUAL_MS = 0.5;
export const SURVEY_PAUSE_MS_MIN = 1000;
export const TRIAL_MS = 30_000;
const SURVEY_PAUSE_MS_MAX = 60_000;
const SURVEYS_BEFORE_SPREADING = 3;
const STALL_MS = 1000;
const AVOID_AFTER_FAILURE_MS = 2000;
const AVOID_AFTER_STALL_MS = 30_000;
const AVOID_MS_MAX = 600_000;
const RETRY_MS_MIN = 100;
const RETRY_AFTER_SECONDS_MAX = 3600;
const NODE_HEDGE_MS = 2000;
const LIVE_NODE_HEDGE_MS = 10_000;
const PROXY_HEDGE_MS = 500;
const HEDGE_MS_MIN = 10;

const STORED_CODES = ["precondition_failed", "not_a_number", "overflow", "out_of_bounds"];
const PERMANENT_CODES = ["no_space", "idempotency_key_expired", "response_expired"];
const KINDS: Record<number, Problem["kind"]> = {
  401: Unauthenticated, 403: Forbidden, 408: Unavailable, 410: Compacted, 412: ConditionFailed,
  421: Unavailable, 429: Unavailable,
};

export function errorKind(status: number, code: string): Problem["kind"] {
  if (code === "snapshot_expired") return SnapshotExpired;
  if (code === "out_of_bounds") return ConditionFailed;
  if (code === "feed_in_use") return FeedInUse;
  if (code === "feed_taken_over") return FeedTakenOver;
  return KINDS[status] ?? (status >= 400 && status < 500 ? InvalidRequest : Unavailable);
}

export interface Refusal {
  status: number;
  code: string;
  outcome?: string;
  isWrite: boolean;
  hasNewCredentials: boolean;
}

export interface Reaction {
  action: "retry" | "end" | "await_others";
  isInDoubt: boolean;
  needsLane: boolean;
  needsNewConnection: boolean;
}

export function onRefusal(refusal: Refusal): Reaction {
  const { status, code, outcome, isWrite } = refusal;
  // A request that is refused before it is routed has no outcome.
  const isUnknown = outcome ? outcome !== "not_applied" : status >= 500 && status !== 503;
  const plain = { isInDoubt: isWrite && isUnknown, needsLane: false, needsNewConnection: false };
  if (status === 401 && refusal.hasNewCredentials) return { ...plain, action: "retry" };
  const isPermanent = PERMANENT_CODES.includes(code);
  if (errorKind(status, code) === Unavailable && !isPermanent) {
    const needsLane = status === 503 || status === 504;
    return { ...plain, action: "retry", needsLane, needsNewConnection: status !== 429 };
  }
  return { ...plain, action: isWrite && !STORED_CODES.includes(code) ? "await_others" : "end" };
}

export type Cause = "unreachable" | "broken" | "not_a_node" | "other_request" |
  "refused_by_other_cluster" | "served_by_other_cluster";

/** Why an attempt has ended without a response of the client's cluster. */
export interface Failure {
  cause: Cause;
  wasSent: boolean;
}

export interface Damage {
  isInDoubt: boolean;
  address: "down" | "probe" | "unchanged";
}

export function onFailure({ cause, wasSent }: Failure, isWrite: boolean): Damage {
  const isInDoubt = isWrite && wasSent && cause !== "refused_by_other_cluster";
  if (cause === "broken" || cause === "not_a_node") return { isInDoubt, address: "unchanged" };
  return { isInDoubt, address: cause === "other_request" ? "probe" : "down" };
}

export interface Sending {
  isWrite: boolean;
  isFirst: boolean;
  mayBeApplied: boolean;
  hasTime: boolean;
  elapsedMs: number;
  leftMs: number;
}

export function maySend(sending: Sending): boolean {
  const { leftMs } = sending;
  if (sending.mayBeApplied && !sending.hasTime) return false;
  const hasWaited = !sending.isFirst || (sending.isWrite && sending.elapsedMs > leftMs);
  return hasWaited ? leftMs >= RETRY_MS_MIN : leftMs > 0;
}

export function nodeTimeoutMs(leftMs: number): number {
  const marginMs = Math.min(Math.max(leftMs / 10, 50), 500, leftMs / 2);
  return Math.max(1, Math.floor(leftMs - marginMs));
}

export function pauseMs(failures: number, retryAfter: string, chance: number): number {
  const asked = /^\d+$/.test(retryAfter) ? Math.min(+retryAfter, RETRY_AFTER_SECONDS_MAX) : 0;
  return 1000 * asked + chance * Math.min(20 * 2 ** failures, 1000);
}

/** Its times count from the start of the silence. */
export interface Silence {
  timeoutMs: number;
  hedges: number;
  usualMs: number;
  heardMs: number;
  wasSent: boolean;
  isProxy: boolean;
  losesRequests: boolean;
  hasStalled: boolean;
  areAllDown: boolean;
  isLongWork: boolean;
  isRenewal: boolean;
  bodyBytes: number;
  transitMs: number;
}

export interface Hedge {
  afterMs: number;
  needsToken: boolean;
}

export function hedge(silence: Silence): Hedge {
  if (silence.areAllDown) return { afterMs: 0, needsToken: false };
  const { losesRequests } = silence;
  const isDoubted = silence.isProxy || (silence.hasStalled && !silence.isLongWork);
  const thirdMs = silence.timeoutMs / 3;
  const overdueMs = 3 * silence.usualMs;
  let firstMs = isDoubted ? PROXY_HEDGE_MS : NODE_HEDGE_MS;
  if (losesRequests) firstMs = Math.min(Math.max(overdueMs, HEDGE_MS_MIN), PROXY_HEDGE_MS);
  let afterMs = Math.min(Math.max(firstMs * 2 ** silence.hedges, overdueMs), thirdMs);
  afterMs += Math.max(1000 * silence.bodyBytes / (1 << 20), silence.transitMs);
  if (silence.wasSent && !isDoubted && !losesRequests) {
    const trustedMs = silence.heardMs + Math.min(NODE_HEDGE_MS, thirdMs);
    const longestMs = silence.isLongWork ? Infinity : Math.min(LIVE_NODE_HEDGE_MS, thirdMs);
    afterMs = Math.max(afterMs, Math.min(trustedMs, longestMs));
  }
  return { afterMs, needsToken: !silence.isRenewal };
}

export interface Room {
  open: number;
  isWrite: boolean;
  isInDoubt: boolean;
  isSecondSuspect: boolean;
}

export function hasRoom(room: Room): boolean {
  return room.open < OPEN_ATTEMPTS_MAX || !room.isWrite || room.isInDoubt || room.isSecondSuspect;
}

export interface Overtaking {
  tookMs: number;
  silentMs: number;
  isSameAddress: boolean;
  isReused: boolean;
}

export interface Lesson {
  earnsTokens: boolean;
  losesRequests: boolean;
  closesIdle: boolean;
}

export function onOvertaking({ tookMs, silentMs, isSameAddress, isReused }: Overtaking): Lesson {
  const earnsTokens = tookMs < silentMs / 2;
  return { earnsTokens, losesRequests: earnsTokens && isSameAddress, closesIdle: isReused };
}

export function usualTimeMs(usualMs: number, tookMs: number): number {
  return usualMs ? usualMs + (tookMs - usualMs) / 8 : tookMs;
}

export function slotTimeMs(usualMs: number): number {
  return Math.max(SLOT_MS, 3 * usualMs);
}

export interface Leaving {
  isSilent: boolean;
  waitedMs: number;
  lastPauseMs: number;
  isAvoided: boolean;
  usedMs: number;
}

export interface Avoidance {
  hasStalled: boolean;
  pauseMs: number;
}

export function onLeaving(leaving: Leaving): Avoidance {
  const { lastPauseMs } = leaving;
  const hasStalled = leaving.isSilent || leaving.waitedMs >= STALL_MS;
  const firstMs = hasStalled ? AVOID_AFTER_STALL_MS : AVOID_AFTER_FAILURE_MS;
  const isForgiven = leaving.usedMs >= Math.min(20 * lastPauseMs, AVOID_MS_MAX);
  const grownMs = isForgiven ? 0 : lastPauseMs * (leaving.isAvoided ? 1 : 2);
  return { hasStalled, pauseMs: Math.min(Math.max(grownMs, firstMs), AVOID_MS_MAX) };
}

export interface Learning {
  isListed: boolean;
  isLoopback: boolean;
  hasSamePort: boolean;
  isProxy: boolean;
}

export function learns({ isListed, isLoopback, hasSamePort, isProxy }: Learning): boolean {
  return isListed || (isLoopback && hasSamePort && !isProxy);
}

export interface Spread {
  surveys: number;
  distanceMs: number;
  leastMs: number;
  outranks: boolean;
}

export function spreads({ surveys, distanceMs, leastMs, outranks }: Spread): boolean {
  return outranks && surveys >= SURVEYS_BEFORE_SPREADING && distanceMs <= leastMs + EQUAL_MS;
}

/** Jitter only adds time, so it hardly ever makes a median less than another one's minimum. */
export function isClearlyNearer(medianMs: number, distanceMs: number): boolean {
  return 1.5 * medianMs + EQUAL_MS < distanceMs;
}

export function nextSurveyPauseMs(pauseMs: number): number {
  return Math.min(2 * pauseMs, SURVEY_PAUSE_MS_MAX);
}
