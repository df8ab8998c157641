import { Compacted } from "./errors";
import { type AnyFeedEvent, decode, DeleteSpan, type JsonItem, toItem, WatchEvent } from "./item";

const HELD_LENGTH_MAX = 256 << 20;

type JsonChange = JsonItem &
  Partial<Record<"start" | "start_base64" | "end" | "end_base64", string>>;

/**
 * Parses the server-sent events of one connection.
 *
 * After a break, a node resends all changes that follow the last id. The parser therefore holds
 * each change back until an id covers it, so that no change is delivered twice.
 */
export class EventParser {
  /** The last id, which covers exactly the changes that `feed` has returned. */
  position?: string;
  #partialLine = "";
  #fields: { id?: string; event?: string; data?: string } = {};
  #held: { event: WatchEvent | DeleteSpan; index: bigint; length: number }[] = [];
  #heldLength = 0;

  /** Only the parser of a feed has a clock. It also reports checkpoints and times to live. */
  constructor(private readonly clock?: { clusterTimeMs: number }) {}

  /** Throws if the text is malformed. */
  feed(text: string): AnyFeedEvent[] {
    const released: AnyFeedEvent[] = [];
    const lines = text.split("\n");
    lines[0] = this.#partialLine + lines[0];
    this.#partialLine = lines.pop()!;
    for (const line of lines) {
      const [name] = line.split(": ", 1);
      if (line === "") this.#endEvent(released);
      if (name === "id" || name === "event" || name === "data") {
        this.#fields[name] = line.slice(name.length + 2);
      }
    }
    if (this.#heldLength + this.#partialLine.length > HELD_LENGTH_MAX) {
      const detail = "more than 256 MiB of changes arrived without a position; read the keys again";
      throw new Compacted("too_large", detail);
    }
    return released;
  }

  #endEvent(released: AnyFeedEvent[]) {
    const { id, event: type, data = "" } = this.#fields;
    this.#fields = {};
    if (type === "put" || type === "delete" || type === "delete_span") {
      const change = JSON.parse(data) as JsonChange;
      const event = type === "delete_span" ? toDeleteSpan(change) : this.#toChange(type, change);
      this.#held.push({ event, index: BigInt(change.index ?? event.etag), length: data.length });
      this.#heldLength += data.length;
    }
    if (!id) return;
    // The id is sent back in a header.
    if (/[^!-~]/.test(id)) throw new SyntaxError("the id of an event is malformed");
    this.position = id;
    // The position of several ranges is not a number, and covers everything before it.
    const through = /^\d+$/.test(id) ? BigInt(id) : Infinity;
    const uncovered = this.#held.findIndex(({ index }) => index > through);
    for (const { event, length } of this.#held.splice(0, uncovered < 0 ? Infinity : uncovered)) {
      released.push(event);
      this.#heldLength -= length;
    }
    if ((type === "checkpoint" || type === "idle") && this.clock) {
      const time = new Date((JSON.parse(data) as { time: string }).time);
      if (isNaN(time.getTime())) throw new SyntaxError("the time of a checkpoint is malformed");
      released.push(type === "idle" ? { type, time } : { type, position: id, time });
    }
  }

  #toChange(type: "put" | "delete", change: JsonItem): WatchEvent {
    const item = toItem(change, change.expires_at ? this.clock?.clusterTimeMs : undefined);
    return new WatchEvent(type, item, item.ttl);
  }
}

function toDeleteSpan(json: JsonChange): DeleteSpan {
  // A missing bound must not be taken for an open one, which would delete too much.
  if ([json.start ?? json.start_base64, json.end ?? json.end_base64].includes(undefined)) {
    throw new SyntaxError("a deleted span lacks a bound");
  }
  const [start, end] = [decode(json.start, json.start_base64), decode(json.end, json.end_base64)];
  return new DeleteSpan(start, end.length > 0 ? end : undefined, json.etag ?? "0");
}
