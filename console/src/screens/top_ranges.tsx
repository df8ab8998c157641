// The busiest and the largest ranges of the whole keyspace.

import type { Api } from "../lib/api";
import { percentEncode } from "../lib/bytes";
import { href } from "../lib/location";
import { Card, Empty, Notice, Table } from "../parts/basics";
import { type Measure, amountOf, amountText, endOf, spanText, startOf } from "./range_map";

/** Unlike href(), this keeps an empty key, which is the start of the first range. */
export const rangeHref = (key: string) => `${href("ranges")}?key=${percentEncode(key)}`;

const LISTS = {
  load: { title: "Busiest ranges", column: "#Requests", empty: "No range has requests now." },
  size: { title: "Largest ranges", column: "#Size", empty: "No range has a measured size yet." },
};

function List(props: { ranges: Api["RankedRange"][]; measure: Measure; most: number }) {
  const { ranges, measure, most } = props;
  const { title, column, empty } = LISTS[measure];
  return <Card title={title}>{ranges.length === 0 ? <Empty>{empty}</Empty>
    : <Table label={title.toLowerCase()} titles={["Keys", "Leader", column]}>
      {ranges.map((range) => <tr key={range.id}>
        <td class="mono span">
          <a href={rangeHref(startOf(range))}>{spanText(startOf(range), endOf(range))}</a>
        </td>
        <td>Node {range.leader}</td>
        <td class={`number amount by-${measure}`}>
          {amountText(amountOf(range, measure), measure)}
          <span style={{ "--level": `${Math.round(100 * amountOf(range, measure) / most)}%` }} />
        </td>
      </tr>)}
    </Table>}
  </Card>;
}

export function TopRanges(props: { top: Api["TopRanges"]; most: Record<Measure, number> }) {
  const { top, most } = props;
  const missing = top.missing_nodes;
  return <>
    {missing.length > 0 && <Notice tone="warn">
      These nodes have not reported their ranges: {missing.join(", ")}. The lists and the scale lack
      any ranges that they lead.
    </Notice>}
    <div class="grid two">
      <List ranges={top.busiest} measure="load" most={most.load} />
      <List ranges={top.largest} measure="size" most={most.size} />
    </div>
  </>;
}
