// One line over the last 15 minutes.

import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { compact } from "../lib/format";

interface Props {
  title: string;
  unit: string;
  /** The name of a colour in style.css. */
  colour: string;
  times: number[];
  values: (number | null)[];
}

const HEIGHT = 150;
const clock = (seconds: number) => new Date(seconds * 1_000).toLocaleTimeString("en-GB");

export function Chart({ title, unit, colour, times, values }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const pointed = useRef<HTMLSpanElement>(null);
  const plot = useRef<uPlot>(null);

  // Preact cleans up a plain effect a frame after it has cleared the refs, which the chart uses.
  useLayoutEffect(() => {
    const element = box.current!;
    const style = (name: string) => () => getComputedStyle(element).getPropertyValue(name);
    const axis = {
      stroke: style("--muted"), font: "11px system-ui, sans-serif", ticks: { show: false },
      grid: { stroke: style("--line"), width: 1 },
    };
    const showPointed = ({ cursor: { idx }, data }: uPlot) => {
      const value = idx == null ? null : data[1]?.[idx];
      pointed.current!.textContent =
        value == null ? "" : `${compact(value)} at ${clock(data[0][idx!]!)}`;
    };
    const chart = plot.current = new uPlot({
      width: element.clientWidth,
      height: HEIGHT,
      padding: [8, 16, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { x: false, y: false } },
      scales: { y: { range: (_, __, max) => [0, max > 0 ? max * 1.15 : 1] } },
      axes: [
        { ...axis, size: 26, space: 48, incrs: [60, 120, 300], grid: { show: false },
          values: (_, ticks) => ticks.map((tick) => clock(tick).slice(0, 5)) },
        { ...axis, size: 42, space: 28, values: (_, ticks) => ticks.map(compact) },
      ],
      series: [{}, {
        stroke: style(colour), fill: () => `${style(colour)()}22`, width: 2,
        points: { show: false },
      }],
      hooks: { setCursor: [showPointed] },
    }, [[], []], element);
    const observer = new ResizeObserver(() =>
      requestAnimationFrame(() => chart.setSize({ width: element.clientWidth, height: HEIGHT })));
    observer.observe(element);
    const scheme = matchMedia("(prefers-color-scheme: dark)");
    scheme.onchange = () => chart.redraw(false);
    return () => {
      scheme.onchange = null;
      observer.disconnect();
      chart.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData([times, values]), [times, values]);

  const latest = values.at(-1);
  return <section class="card chart" aria-label={title}>
    <div class="heading"><h2>{title}</h2><span class="muted" ref={pointed} /></div>
    <p class="figure">{latest == null ? "–" : compact(latest)} <small>{unit}</small></p>
    <div ref={box} role="img" aria-label={`${title} in the last 15 minutes`} />
  </section>;
}
