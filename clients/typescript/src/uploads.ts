import { Slots } from "./slots";

/** A smaller body is not an upload, and is limited only by the number of attempts. */
export const UPLOAD_BYTES_MIN = 16 << 10;
export const WINDOW_BYTES_MIN = 1 << 20;
const WINDOW_BYTES_MAX = 64 << 20;
/** The window grows while responses are faster than the first time, and shrinks at the second. */
const FAST_MS = 400;
const SLOW_MS = 800;
/** This is 1 Mbit/s. */
const SLOW_LINK_MS_PER_BYTE = 1 / 125;

/**
 * Limits the bytes of uploads in flight to what the link carries in less than a second.
 *
 * Node.js does not tell when the peer has acknowledged bytes, and the operating system accepts
 * megabytes at once. An upload that seems sent may therefore still be on its way, and only the
 * times of responses show how fast the link is.
 */
export class Uploads {
  readonly window = new Slots(WINDOW_BYTES_MIN);
  /** The bodies of all open attempts, whether or not they still count against the window. */
  openBytes = 0;
  #usualMs = 0;
  #msPerByte = SLOW_LINK_MS_PER_BYTE / 4;
  #respondedAt = -Infinity;

  /** How long after its last byte an upload probably waits for its group and not for the link. */
  get transitMs(): number {
    return 2 * this.#usualMs;
  }

  /**
   * How much longer an upload may be silent than a small request. A node that responds to probes
   * loses no requests, so there is time to assume a slow link. A proxy may have lost it.
   */
  allowanceMs(isProxy: boolean): number {
    const measured = 4 * this.#msPerByte;
    return this.openBytes * (isProxy ? measured : Math.max(measured, SLOW_LINK_MS_PER_BYTE));
  }

  /** `openBytes` must still include the upload. A slow rejection says nothing about the link. */
  noteResponse(bytes: number, elapsedMs: number, isServed: boolean, now: number) {
    if (elapsedMs < FAST_MS) this.#grow(bytes);
    if (!isServed) return;
    this.#respondedAt = now;
    this.#usualMs += (elapsedMs - this.#usualMs) / 4;
    this.#msPerByte += (elapsedMs / this.openBytes - this.#msPerByte) / 4;
    if (elapsedMs < SLOW_MS) return;
    this.window.capacity = Math.max(WINDOW_BYTES_MIN, this.window.capacity - bytes / 2);
  }

  /** If no upload is served, those in the queue may also be for a group that cannot respond. */
  noteStall(bytes: number, sentAt: number) {
    if (this.#respondedAt < sentAt) this.#grow(bytes);
  }

  #grow(bytes: number) {
    const { window } = this;
    if (window.hasWaiters) window.capacity = Math.min(WINDOW_BYTES_MAX, window.capacity + bytes);
  }
}
