// Small parts that all screens use.

import type { ComponentChildren } from "preact";
import { useContext } from "preact/hooks";
import { sentence, time, words } from "../lib/format";
import { OutdatedContext, type Polled } from "../lib/poll";

interface Children {
  children?: ComponentChildren;
}

export function Screen(props: Children & { title: string; actions?: ComponentChildren }) {
  return <>
    <div class="heading"><h1>{props.title}</h1><div class="buttons">{props.actions}</div></div>
    {props.children}
  </>;
}

export function Card(props: Children & { title?: string; actions?: ComponentChildren }) {
  return <section class="card" aria-label={props.title}>
    {props.title !== undefined &&
      <div class="heading"><h2>{props.title}</h2><div class="buttons">{props.actions}</div></div>}
    {props.children}
  </section>;
}

const TONES: Record<string, string[]> = {
  good: ["ok", "live", "done", "active", "up"],
  warn: ["degraded", "suspect", "under_replicated", "draining", "leaving", "warning", "paused",
    "stale", "partly_down", "lagging", "no_agent", "not_reporting", "failing", "fenced"],
  bad: ["unavailable", "dead", "leaderless", "failed", "error", "offline", "lost", "down",
    "unreachable"],
  busy: ["running", "leader", "starting"],
};

export const toneOf = (state: string) =>
  Object.keys(TONES).find((tone) => TONES[tone]?.includes(state)) ?? "plain";

export function Badge({ state }: { state: string }) {
  if (useContext(OutdatedContext)) return <span class="badge plain">was {words(state)}</span>;
  return <span class={`badge ${toneOf(state)}`}>{words(state)}</span>;
}

/** A text of the server, which writes commands between backticks. */
export function Prose({ text }: { text: string }) {
  return <>{sentence(text).split(/`([^`]+)`/).map((part, i) =>
    (i % 2 === 0 ? part : <code>{part}</code>))}</>;
}

export function Notice({ tone, children }: Children & { tone: "bad" | "warn" }) {
  return <div class={`notice ${tone}`} role="alert">
    {typeof children === "string" ? <Prose text={children} /> : children}
  </div>;
}

export function Empty({ children }: Children) {
  return <p class="empty">{children}</p>;
}

/** Shows the last response, or why there is none. The shell reports a refresh that has failed. */
export function Loaded<T>(props: { from: Polled<T>; children: (data: T) => ComponentChildren }) {
  const { data, failure } = props.from;
  if (data !== undefined) return <>{props.children(data)}</>;
  return failure ? <Notice tone="bad">{failure.message}</Notice> : <Empty>Loading…</Empty>;
}

/** Marks only its own contents as outdated, for a poll whose scope is "part". */
export function Part({ from, children }: Children & { from: Polled<unknown> }) {
  const isScreenOutdated = useContext(OutdatedContext);
  if (!from.outdated || isScreenOutdated) return <>{children}</>;
  return <OutdatedContext.Provider value={true}>
    <Notice tone="warn">
      {`This list was last refreshed at ${time(new Date(from.outdated.loadedAt).toISOString())}, ` +
        `and may no longer be true. ${from.failure?.message ?? ""}`}
    </Notice>
    {children}
  </OutdatedContext.Provider>;
}

export function Bar({ part, label, tone }: { part: number; label: string; tone?: "warn" }) {
  return <progress class={tone} value={part} max={1} aria-label={label} />;
}

/** Titles that begin with # are those of numbers. An empty title is that of buttons. */
export function Table(props: Children & { label: string; titles: string[] }) {
  return <div class="table" role="region" aria-label={`Table of ${props.label}`} tabIndex={0}>
    <table><Titles titles={props.titles} /><tbody>{props.children}</tbody></table>
  </div>;
}

export function Titles({ titles }: { titles: string[] }) {
  return <thead><tr>{titles.map((title) =>
    <th class={title.startsWith("#") ? "number" : ""}>
      {title === "" ? <span class="unseen">Actions</span> : title.replace("#", "")}
    </th>)}
  </tr></thead>;
}

export function Facts({ of }: { of: Record<string, ComponentChildren> }) {
  return <dl class="facts">{Object.entries(of).map(([name, value]) =>
    value != null && <div key={name}><dt>{name}</dt><dd>{value}</dd></div>)}
  </dl>;
}

export function Choice<T extends string>(
  props: { label: string; options: readonly T[]; value: T; onChange: (value: T) => void },
) {
  return <div class="choice" role="group" aria-label={props.label}>{props.options.map((option) =>
    <button aria-pressed={option === props.value} onClick={() => props.onChange(option)}>
      {option}
    </button>)}
  </div>;
}

export function Filter(props: { label: string; value: string; onChange: (text: string) => void }) {
  return <input type="search" aria-label={props.label} placeholder={props.label}
    value={props.value} onInput={(event) => props.onChange(event.currentTarget.value)} />;
}

/** A line that acts when Enter is pressed. It starts with `text`. */
export function Jump(props: { label: string; text?: string; onEnter: (text: string) => void }) {
  return <input aria-label={props.label} placeholder={props.label} spellcheck={false}
    defaultValue={props.text}
    onKeyDown={(event) => event.key === "Enter" && props.onEnter(event.currentTarget.value)} />;
}
