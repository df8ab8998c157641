// Where the keys of the sharded keyspace are.

import { useState } from "preact/hooks";
import { type Api, get, getNodes } from "../lib/api";
import { type Bytes, fromPrintable, toBase64 } from "../lib/bytes";
import { count, plural } from "../lib/format";
import { go, href } from "../lib/location";
import { usePoll } from "../lib/poll";
import { useUser } from "../lib/user";
import { zonesOf } from "../lib/zones";
import { ActionButton } from "../parts/action";
import { Card, Choice, Empty, Jump, Loaded, Screen } from "../parts/basics";
import { Placement, Rules } from "./placement";
import { RangeCard, split } from "./range";
import { type Measure, RangeMap, endOf, startOf } from "./range_map";

const RANGES_PER_MAP = 200;

interface Props {
  /** The map begins with the range of this key. */
  from: Bytes;
  cluster?: Api["Cluster"];
  health?: Api["Health"];
}

export function Ranges({ from, cluster, health }: Props) {
  const [measure, setMeasure] = useState<Measure>("size");
  // A key and not an id, so that the selection survives splits and merges.
  const [selectedKey, select] = useState<Bytes>();
  const query = { limit: RANGES_PER_MAP, start_base64: from ? toBase64(from) : undefined };
  const polled = usePoll(
    () => Promise.all([get<Api["Ranges"]>("/v1/ranges", query), getNodes()]), 1_500, from);
  const [{ ranges = [], next_page_token: more = undefined } = {}, nodes = []] = polled.data ?? [];
  const index = selectedKey === undefined ? -1
    : ranges.findLastIndex((range) => startOf(range) <= selectedKey);
  const selected = ranges[index];
  const last = ranges.at(-1);
  const isPart = Boolean(from || more);
  const title = isPart ? `${count(ranges.length)} of ${plural(cluster?.ranges ?? 0, "range")}`
    : plural(ranges.length, "range");

  return <Screen title="Ranges" actions={useUser().is("operator") &&
    <ActionButton label="Split at a key" tone="primary" action={split} />}>
    <Card title={polled.data ? title : "Map"} actions={<>
      {from && <a class="button" href={href("ranges")}>First</a>}
      {more && last && <a class="button" href={href("ranges", { from: endOf(last) })}>Next</a>}
      <Jump label="Find a key" onEnter={(text) => {
        select(fromPrintable(text));
        if (isPart) go("ranges", { from: fromPrintable(text) });
      }} />
      <Choice label="Colour by" options={["size", "load"]} value={measure} onChange={setMeasure} />
    </>}>
      <Loaded from={polled}>{() => ranges.length === 0
        ? <Empty>There is no range yet. The first appears once all nodes can hold one.</Empty>
        : <RangeMap {...{ ranges, measure, selected }} zones={zonesOf(nodes, health)}
          onSelect={(range) => select(startOf(range))} />}
      </Loaded>
      {ranges.length > 0 && !selected && <p class="muted hint">
        Select a range to see the reasons for its placement. Ranges split as they grow;{" "}
        <code>multiraftctl bench put</code> fills them.
      </p>}
    </Card>
    {selected && <RangeCard range={selected} next={ranges[index + 1]} nodes={nodes} />}
    {cluster?.registry_leader !== null && <Placement />}
    <Rules />
  </Screen>;
}
