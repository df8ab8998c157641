// The keys and spans that runs of a transaction have used, and their selectors for a refresh.
import { type Bounds, endKeyOf, isEmpty, keyOf, type Name } from "./bounds";
import { ITEMS_MAX } from "./operations";

const BYTES_MAX = 4 << 20;
/** What a node charges for a span. */
const SPAN_BYTES = 8 << 10;

/** The bits of a `use`. `value` says that a read needed the value. */
export const Use = { read: 1, value: 2, add: 4, write: 8 } as const;

export interface Used extends Bounds {
  use: number;
}

export interface Selector extends Used {
  isKey: boolean;
}

export const boundsOf = (name: Name): Bounds => ({ start: name, end: `${name}\0` });
const changes = (use: number) => (use & (Use.add | Use.write)) !== 0;

export function toFields(selector: Selector): object {
  const { use, isKey } = selector;
  const start = keyOf(selector.start).toString("base64");
  const keys = isKey
    ? { key_base64: start }
    : { start_base64: start, end_base64: endKeyOf(selector).toString("base64") || undefined };
  const mode = use === Use.add ? "add" : changes(use) ? "write" : undefined;
  return { ...keys, keys_only: use & Use.value ? undefined : true, mode };
}

/** Sorts the spans, and joins those that overlap or touch. */
export function union(spans: readonly (Bounds & { use?: number })[]): Used[] {
  const sorted = spans.filter((span) => !isEmpty(span));
  sorted.sort((a, b) => Number(a.start > b.start) - Number(a.start < b.start));
  const joined: Used[] = [];
  for (const { start, end, use = 0 } of sorted) {
    const last = joined.at(-1);
    if (!last || start > last.end) joined.push({ start, end, use });
    else Object.assign(last, { end: end > last.end ? end : last.end, use: last.use | use });
  }
  return joined;
}

/** A set of keys, made of spans that may overlap. */
export class Cover {
  readonly #spans: Bounds[];

  constructor(spans: readonly Bounds[]) {
    this.#spans = union(spans);
  }

  contains({ start, end }: Bounds): boolean {
    const span = this.#firstEndingAfter(start);
    return !!span && span.start <= start && end <= span.end;
  }

  overlaps({ start, end }: Bounds): boolean {
    const span = this.#firstEndingAfter(start);
    return !!span && span.start < end;
  }

  #firstEndingAfter(name: Name): Bounds | undefined {
    let [low, high] = [0, this.#spans.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#spans[middle]!.end > name) high = middle;
      else low = middle + 1;
    }
    return this.#spans[low];
  }
}

export class Footprint {
  /** `spans` is a result of `union`. */
  constructor(readonly keys = new Map<Name, number>(), readonly spans: Used[] = []) {}

  note(name: Name, use: number) {
    this.keys.set(name, (this.keys.get(name) ?? 0) | use);
  }

  joined(other: Footprint): Footprint {
    const both = new Footprint(new Map(this.keys), union([...this.spans, ...other.spans]));
    for (const [name, use] of other.keys) both.note(name, use);
    return both;
  }

  cover(): Cover {
    return new Cover([...[...this.keys.keys()].map(boundsOf), ...this.spans]);
  }

  reads(): Footprint {
    const reads = new Footprint(undefined, this.spans);
    for (const [name, use] of this.keys) {
      if (use & Use.read) reads.note(name, use & (Use.read | Use.value));
    }
    return reads;
  }

  sharedWith(other: Footprint): Footprint {
    const cover = other.cover();
    const keys = [...this.keys].filter(([name]) => cover.overlaps(boundsOf(name)));
    return new Footprint(new Map(keys), this.spans.filter((span) => cover.overlaps(span)));
  }

  /** `history` adds the ways in which other runs have used the same keys. */
  selectors(history?: Footprint): Selector[] {
    const uses = history ? this.joined(history).keys : this.keys;
    const written = [...uses].filter(([, use]) => changes(use));
    const changed = new Cover(written.map(([name]) => boundsOf(name)));
    const selectors = this.spans.map((span): Selector =>
      ({ ...span, use: span.use | (changed.overlaps(span) ? Use.write : 0), isKey: false }));
    const scanned = new Cover(this.spans);
    const withValues = new Cover(this.spans.filter(({ use }) => use & Use.value));
    for (const name of this.keys.keys()) {
      const key = { ...boundsOf(name), use: uses.get(name)!, isKey: true };
      if (!(key.use & Use.value ? withValues : scanned).contains(key)) selectors.push(key);
    }
    return selectors;
  }

  get fitsARefresh(): boolean {
    let bytes = SPAN_BYTES * this.spans.length;
    for (const name of this.keys.keys()) bytes += name.length;
    return this.keys.size + this.spans.length <= ITEMS_MAX && bytes <= BYTES_MAX;
  }
}
