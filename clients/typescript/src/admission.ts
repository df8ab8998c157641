import type { Attempt } from "./attempt";
import { Budget } from "./budget";
import { LANE_SLOT_MS, LANE_SLOTS, SLOT_MS, SLOTS, slotTimeMs, SPARE_SLOTS } from "./policy";
import type { Reply } from "./request";
import { type Claim, Slots } from "./slots";
import { setTimeout } from "./timers";
import { UPLOAD_BYTES_MIN, Uploads, WINDOW_BYTES_MIN } from "./uploads";

interface Lane {
  slots: Slots;
  window: Slots;
}

/** Limits the attempts of a client, so that a group without a majority delays no other calls. */
export class Admission {
  readonly uploads = new Uploads();
  readonly budget = new Budget();
  readonly first: Lane = { slots: new Slots(SLOTS), window: this.uploads.window };
  spareSlots = SPARE_SLOTS;
  readonly #lanes = new Map<string, Lane & { calls: number }>();

  enter(name: string): Lane {
    const lane = this.#lanes.get(name) ??
      { slots: new Slots(LANE_SLOTS), window: new Slots(WINDOW_BYTES_MIN), calls: 0 };
    this.#lanes.set(name, lane);
    lane.calls++;
    return lane;
  }

  leave(name: string) {
    if (--this.#lanes.get(name)!.calls === 0) this.#lanes.delete(name);
  }
}

/** The permission of one call to send. A hedge needs a token of the budget instead. */
export class Ticket {
  #lane: Lane;
  #laneName?: string;
  #slot: Claim;
  #hasSpareSlot = false;
  readonly #upload?: Claim;

  constructor(private readonly admission: Admission, bodyBytes: number, onGranted: () => void) {
    this.#lane = admission.first;
    this.#slot = { weight: 1, onGranted, isHeld: false };
    if (bodyBytes >= UPLOAD_BYTES_MIN) this.#upload = { ...this.#slot, weight: bodyBytes };
  }

  get isHeld(): boolean {
    return this.#slot.isHeld;
  }

  /** An upload waits for the window first, so that it keeps no slot from a small request. */
  take(): boolean {
    const { slots, window } = this.#lane;
    return (!this.#upload || window.take(this.#upload)) && slots.take(this.#slot);
  }

  release() {
    if (this.#upload) this.#lane.window.release(this.#upload);
    this.#lane.slots.release(this.#slot);
  }

  /** A spare slot stands for an open connection, so it outlasts a hedge that fails. */
  releaseSpareSlot() {
    if (this.#hasSpareSlot) this.admission.spareSlots++;
    this.#hasSpareSlot = false;
  }

  /** Gives back what an attempt has held for too long. Returns when to call this again. */
  expire({ sentAt, address }: Attempt, now: number): number {
    if (!this.isHeld || this.#laneName !== undefined) return Infinity;
    const { uploads } = this.admission;
    const transitMs = this.#upload ? uploads.transitMs : 0;
    const dueAt = sentAt + slotTimeMs(address.usualMs) + transitMs;
    if (now < dueAt) return Math.min(dueAt, now + SLOT_MS);
    if (this.admission.spareSlots === 0) return now + SLOT_MS;
    this.admission.spareSlots--;
    this.#hasSpareSlot = true;
    if (this.#upload) uploads.noteStall(this.#upload.weight, sentAt);
    this.release();
    return Infinity;
  }

  /** Gives the slot back after a 503 or 504, and moves to the lane that the response names. */
  enterLane(reply: Reply, elapsedMs: number) {
    if (this.isHeld && this.#laneName !== undefined && elapsedMs < LANE_SLOT_MS) {
      const [{ slots }, used] = [this.#lane, this.#slot];
      this.#slot = { ...used, isHeld: false };
      setTimeout(() => slots.release(used), Math.ceil(LANE_SLOT_MS - elapsedMs)).unref();
    }
    this.release();
    // The id of a range is followed by its version.
    const range = reply.headers["multiraft-range"]?.split(";")[0];
    const name = reply.headers["multiraft-group"] ?? range ?? "";
    if (name === this.#laneName) return;
    this.close();
    this.#lane = this.admission.enter(name);
    this.#laneName = name;
  }

  close() {
    this.release();
    if (this.#laneName !== undefined) this.admission.leave(this.#laneName);
  }
}
