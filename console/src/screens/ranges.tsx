// Where the keys of the sharded keyspace are.

import { useLayoutEffect, useState } from "preact/hooks";
import { type Api, get, getNodes } from "../lib/api";
import { type Bytes, fromPrintable, printable, toBase64 } from "../lib/bytes";
import { overlaps, reportsFences, useFences } from "../lib/fences";
import { count, plural } from "../lib/format";
import { type Place, go, href } from "../lib/location";
import { usePoll } from "../lib/poll";
import { useUser } from "../lib/user";
import { lacksMajority, zonesOf } from "../lib/zones";
import { ActionButton } from "../parts/action";
import { Card, Choice, Empty, Jump, Loaded, Screen } from "../parts/basics";
import { FenceCard } from "../parts/fences";
import { Placement, Rules } from "./placement";
import { RangeCard, split } from "./range";
import { type Measure, RangeMap, amountOf, endOf, startOf } from "./range_map";
import { TopRanges, rangeHref } from "./top_ranges";

type Range = Api["Range"];

const RANGES_PER_PAGE = 200;
/** The highest number that a node accepts. One beyond the last page selects that page. */
const PAGE_MAX = 100_000;

const holds = (range: Range, key: Bytes) =>
  startOf(range) <= key && (endOf(range) === "" || key < endOf(range));

/** Three requests, however many ranges there are. The screen shows their responses together. */
async function load({ page, key }: Place["parameters"]) {
  const number = Math.min(Math.max(parseInt(page ?? "") || 1, 1), PAGE_MAX);
  const choice = key ? { page_of_base64: toBase64(key) } : { page: number };
  const [list, top, nodes] = await Promise.all([
    get<Api["Ranges"]>("/v1/ranges", { limit: RANGES_PER_PAGE, ...choice }),
    get<Api["TopRanges"]>("/v1/ranges/top"),
    getNodes(),
  ]);
  // The page counts too, because it may have newer numbers, or a leader that the lists lack.
  const all = [...top.busiest, ...top.largest, ...list.ranges];
  const mostOf = (measure: Measure) => Math.max(0, ...all.map((each) => amountOf(each, measure)));
  return { ranges: list.ranges, page: list.page ?? 1, total: list.total ?? 0, top, nodes,
    most: { size: mostOf("size"), load: mostOf("load") } };
}

function titleOf({ ranges, page, total }: Awaited<ReturnType<typeof load>>): string {
  if (total <= RANGES_PER_PAGE) return plural(ranges.length, "range");
  const before = (page - 1) * RANGES_PER_PAGE;
  return `Ranges ${count(before + 1)} to ${count(before + ranges.length)} of ${count(total)}`;
}

function Pages({ page, total }: { page: number; total: number }) {
  const last = Math.ceil(total / RANGES_PER_PAGE);
  if (last <= 1) return null;
  const link = (label: string, to: number) => (to === page || to < 1 || to > last
    ? <button disabled>{label}</button>
    : <a class="button" href={href("ranges", { page: String(to) })}>{label}</a>);
  return <nav class="buttons pages" aria-label="Pages">
    {link("First", 1)}
    {link("Previous", page - 1)}
    <span>Page {count(page)} of {count(last)}</span>
    {link("Next", page + 1)}
    {link("Last", last)}
    <Jump key={page} label="Go to page" onEnter={(text) => go("ranges", { page: text.trim() })} />
  </nav>;
}

/** The parameters name either a `page`, or a `key` whose range is selected on its page. */
export function Ranges(props: { parameters: Place["parameters"]; health?: Api["Health"] }) {
  const { parameters, health } = props;
  const [measure, setMeasure] = useState<Measure>("size");
  // A key and not an id, so that the selection survives splits and merges.
  const [selectedKey, select] = useState(parameters.key);
  useLayoutEffect(() => select(parameters.key), [parameters]);
  const polled = usePoll(() => load(parameters), 1_500, JSON.stringify(parameters));
  const { data } = polled;
  const ranges = data?.ranges ?? [];
  const index = ranges.findIndex((range) => selectedKey !== undefined && holds(range, selectedKey));
  const selected = ranges[index];
  const fences = useFences(reportsFences(health));
  const fencesOf = (range: Range) =>
    fences.data?.filter((fence) => overlaps(fence, startOf(range), endOf(range))) ?? [];
  // The box must not keep a key once another range is selected.
  const found = selectedKey === parameters.key ? printable(selectedKey ?? "") : "";

  function find(text: string) {
    select(fromPrintable(text));
    location.hash = rangeHref(fromPrintable(text));
  }

  return <Screen title="Ranges" actions={useUser().is("operator") &&
    <ActionButton label="Split at a key" tone="primary" action={split} />}>
    <FenceCard from={fences} />
    <Card title={data ? titleOf(data) : "Map"} actions={<>
      <Jump key={found} label="Find a key" text={found} onEnter={find} />
      <Choice label="Colour by" options={["size", "load"]} value={measure} onChange={setMeasure} />
    </>}>
      <Loaded from={polled}>{({ nodes, most, page, total }) => ranges.length === 0
        ? <Empty>There is no range yet. The first appears once all nodes can hold one.</Empty>
        : <>
          <RangeMap {...{ ranges, measure, selected }} zones={zonesOf(nodes, health)}
            most={most[measure]} isFenced={(range) => fencesOf(range).length > 0}
            onSelect={(range) => select(startOf(range))} />
          <Pages page={page} total={total} />
        </>}
      </Loaded>
      {ranges.length > 0 && !selected && <p class="muted hint">
        Select a range to see the reasons for its placement. Ranges split as they grow;{" "}
        <code>multiraftctl bench put</code> fills them.
      </p>}
    </Card>
    {data && selected && <RangeCard range={selected} next={ranges[index + 1]} nodes={data.nodes}
      fences={fencesOf(selected)} />}
    {data && ranges.length > 0 && <TopRanges top={data.top} most={data.most} />}
    {!lacksMajority(health) && <Placement />}
    <Rules />
  </Screen>;
}
