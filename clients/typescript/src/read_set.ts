import { type Bounds, contains, keyOf, type Name } from "./bounds";
import { Footprint, union, Use, type Used } from "./footprint";
import type { Item } from "./item";
import { type Comparison, countOf } from "./operations";

/** The part of its span that a scan has passed, and the number of stored keys in that part. */
export interface Scanned extends Used {
  count: number;
}

/** What one run of a transaction has read, and the comparisons which show that it still holds. */
export class ReadSet {
  /** It lacks the keys of a scan without values. */
  readonly items = new Map<Name, Item | null>();
  readonly scans: Scanned[] = [];
  readonly #etags = new Map<Name, string | undefined>();
  #hasChanged = false;

  note(name: Name, item: Item | null, hasValue = true) {
    if (!this.#etags.has(name)) this.#etags.set(name, item?.etag);
    this.#hasChanged ||= this.#etags.get(name) !== item?.etag;
    if (hasValue && !this.items.has(name)) this.items.set(name, item);
  }

  /** Returns undefined if the reads contradict each other. */
  comparisons(): Comparison[] | undefined {
    const etags = [...this.#etags];
    const count = (span: Bounds) =>
      etags.filter(([name, etag]) => etag && contains(span, name)).length;
    // A count differs if a scan has missed a key that another read has found.
    if (this.#hasChanged || this.scans.some((scan) => count(scan) !== scan.count)) return undefined;
    const keys = etags.map(([name, etag]) => {
      const key_base64 = keyOf(name).toString("base64");
      return etag ? { key_base64, etag } : { key_base64, exists: false };
    });
    return [...keys, ...union(this.scans).map((span) => countOf(span, count(span)))];
  }

  footprint(): Footprint {
    const used = new Footprint(undefined, union(this.scans));
    for (const name of this.#etags.keys()) used.note(name, readOf(this.items.has(name)));
    return used;
  }
}

export const readOf = (hasValue: boolean) => (hasValue ? Use.read | Use.value : Use.read);
