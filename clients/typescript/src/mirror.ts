import { createHash } from "node:crypto";
import { Item, WatchEvent } from "./item";

/** After a restore, a key can have the same etag as before, but another value. */
const hashOf = (value: Buffer) => createHash("sha256").update(value).digest("binary");

/** Knows which keys a watch has reported, so that it can join a scan with the changes. */
export class Mirror {
  /** `scan` is the number of the scan that has seen this etag, or 0 if a change has brought it. */
  readonly #keys = new Map<string, { etag: string; hash: string; scan: number }>();
  #scans = 0;

  /** Yields the events that turn the reported keys into `items`. */
  async *differences(items: AsyncIterable<Item>): AsyncGenerator<WatchEvent> {
    const scan = ++this.#scans;
    for await (const item of items) {
      const name = item.key.toString("latin1");
      const [known, hash] = [this.#keys.get(name), hashOf(item.value)];
      this.#keys.set(name, { etag: item.etag, hash, scan });
      if (known?.etag !== item.etag || known.hash !== hash) yield new WatchEvent("put", item);
    }
    for (const [name, known] of this.#keys) {
      if (known.scan === scan) continue;
      this.#keys.delete(name);
      yield new WatchEvent("delete", new Item(Buffer.from(name, "latin1"), Buffer.alloc(0), "0"));
    }
  }

  /** Returns false for a change that the scan has already included. */
  apply({ type, key, value, etag }: WatchEvent): boolean {
    const name = key.toString("latin1");
    const known = this.#keys.get(name);
    if (known?.scan && BigInt(etag) <= BigInt(known.etag)) return false;
    if (type === "delete") return this.#keys.delete(name);
    this.#keys.set(name, { etag, hash: hashOf(value), scan: 0 });
    return true;
  }
}
