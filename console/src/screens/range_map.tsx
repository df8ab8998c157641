// The map: key order across, nodes down by zone, and a cell for each replica.

import { useLayoutEffect, useRef } from "preact/hooks";
import { type Api } from "../lib/api";
import { fromJson, printable } from "../lib/bytes";
import { compact, size } from "../lib/format";
import { type Zone, hasNames, isSilent } from "../lib/zones";
import { toneOf } from "../parts/basics";
import { ZoneTitle } from "../parts/zones";

type Range = Api["Range"];
/** A range of the map, or of the lists of the top ranges. */
type AnyRange = Range | Api["RankedRange"];
export type Measure = "size" | "load";

const AXIS_LABELS = 5;

export const startOf = (range: AnyRange) => fromJson(range.start, range.start_base64);
export const endOf = (range: AnyRange) => fromJson(range.end, range.end_base64);
export const spanText = (start: string, end: string) =>
  `${printable(start) || "first key"} … ${printable(end) || "last key"}`;

export const amountOf = (range: AnyRange, measure: Measure) =>
  measure === "size" ? range.size_bytes ?? 0 : (range.reads_per_s ?? 0) + (range.writes_per_s ?? 0);
export const amountText = (amount: number, measure: Measure) =>
  measure === "size" ? size(amount) : `${compact(amount)}/s`;

function cellClass(range: Range, node: Api["Node"]): string {
  const member = range.members.find(({ id }) => id === node.id);
  if (!member) return "cell";
  const role = member.leaving ? "leaving" : member.type;
  const leads = range.leader === node.id;
  return `cell ${role} ${leads ? "leads" : ""} ${isSilent(node) ? "silent" : ""}`;
}

interface Props {
  ranges: Range[];
  zones: Zone[];
  measure: Measure;
  /** The amount that gets the strongest colour. */
  most: number;
  isFenced: (range: Range) => boolean;
  selected?: Range;
  onSelect: (range: Range) => void;
}

export function RangeMap({ ranges, zones, measure, most, isFenced, selected, onSelect }: Props) {
  const step = Math.ceil(ranges.length / AXIS_LABELS);
  const hasTitles = hasNames(zones);
  // A full page is wider than most windows, and a range that was found may be at its end.
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    box.current?.querySelector("[aria-pressed=true]")
      ?.scrollIntoView({ block: "nearest", inline: "nearest" });
  }, [selected?.id]);

  function onKeyDown(event: KeyboardEvent, index: number) {
    const next = { ArrowLeft: index - 1, ArrowRight: index + 1, Home: 0, End: ranges.length - 1 }[
      event.key] ?? -1;
    const range = ranges[next];
    if (!range) return;
    event.preventDefault();
    onSelect(range);
    ((event.currentTarget as HTMLElement).parentElement?.children[next] as HTMLElement).focus();
  }

  return <>
    <div class={`map by-${measure} ${ranges.length > 60 ? "dense" : ""}`}>
      <div class="map-nodes">{zones.flatMap((zone) => [
        hasTitles &&
          <div key={`zone ${zone.name}`} class="map-zone"><ZoneTitle zone={zone} /></div>,
        ...zone.nodes.map((node) => <div key={node.id}>
          <i class={toneOf(node.state)} role="img" aria-label={node.state} />
          <strong>Node {node.id}</strong>
          <span class="muted">{node.ranges}</span>
        </div>),
      ])}</div>
      <div class="map-scroll" ref={box}><div class="map-sheet">
        <div class="map-ranges" role="group" aria-label="Ranges in key order">
          {ranges.map((range, index) => {
            const amount = amountOf(range, measure);
            const label = `${spanText(startOf(range), endOf(range))}, ` +
              `${amountText(amount, measure)}, on nodes ${range.members.map((m) => m.id)}, ` +
              (range.leader === null ? "no leader" : `led by node ${range.leader}`) +
              (isFenced(range) ? ", fenced" : "");
            return <button key={range.id} title={label} aria-label={label}
              class={range.leader === null ? "leaderless" : isFenced(range) ? "fenced" : ""}
              aria-pressed={range === selected}
              tabIndex={range === (selected ?? ranges[0]) ? 0 : -1}
              style={{ "--level": `${Math.round(100 * amount / Math.max(1, most))}%` }}
              onClick={() => onSelect(range)} onKeyDown={(event) => onKeyDown(event, index)}>
              {zones.flatMap(({ name, nodes }) => [
                hasTitles && <span key={`zone ${name}`} class="map-zone" />,
                ...nodes.map((node) => <span key={node.id} class={cellClass(range, node)} />),
              ])}
            </button>;
          })}
        </div>
        <div class="map-axis mono" aria-hidden>{ranges.map((range, index) => index % step === 0 &&
          <span style={{ flexGrow: Math.min(step, ranges.length - index) }}>
            {printable(startOf(range)) || "first key"}
          </span>)}
        </div>
      </div></div>
    </div>
    <ul class={`legend by-${measure}`}>
      <li>0 <span class="scale" /> {amountText(most, measure)}</li>
      <li><span class="cell voter leads" /> leader</li>
      <li><span class="cell learner" /> arriving, or a learner</li>
      <li><span class="cell leaving" /> leaving</li>
      <li><span class="cell voter silent" /> on an unreachable node</li>
      {ranges.some(isFenced) && <li><span class="cell fenced" /> has fenced keys</li>}
    </ul>
  </>;
}
