// Is the cluster well, and what is it doing?

import { type Api, get } from "../lib/api";
import { findingsOf, stateOf, useBackups } from "../lib/backups";
import { notableOf, useEvents, withoutRepeats } from "../lib/events";
import { reportsFences, useFences } from "../lib/fences";
import { count, duration, time, words } from "../lib/format";
import { type Polled, usePoll } from "../lib/poll";
import { hasNames, isSilent, useNodes, zonesOf } from "../lib/zones";
import { EventList, OperationList, getOperations, isAboutRange } from "../parts/activity";
import { Badge, Card, Empty, Loaded, Part, Prose, Screen, toneOf } from "../parts/basics";
import { Chart } from "../parts/chart";
import { FenceCard } from "../parts/fences";
import { ZoneCard, outageText } from "../parts/zones";

/** A new cluster has less than 15 minutes to show, and its charts are at least this wide. */
const SAMPLES_MIN = 24;
const HEADLINES = {
  ok: "The cluster is healthy",
  degraded: "The cluster works, but needs attention",
  unavailable: "Part of the cluster is unavailable",
};

/** Adds up the nodes that answer. Samples are matched by their age, so clocks do not matter. */
async function getTraffic(nodes: number[]) {
  const answers = await Promise.allSettled(
    nodes.map((node) => get<Api["Traffic"]>("/v1/traffic", { node })));
  const all = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
  if (all.length === 0 && answers[0]?.status === "rejected") throw answers[0].reason;
  const length = Math.max(SAMPLES_MIN, ...all.map(({ samples }) => samples.length));
  const ages = Array.from({ length }, (_, i) => length - i);
  const line = (field: keyof Api["TrafficSample"], join: (a: number, b: number) => number) =>
    ages.map((age) => {
      const values = all.flatMap(({ samples }) => samples[samples.length - age]?.[field] ?? []);
      return values.length > 0 ? values.reduce((a, b) => join(a, b)) : null;
    });
  return {
    times: ages.map((age) => Date.now() / 1_000 - (age - 1) * (all[0]?.interval_s ?? 5)),
    requests: line("requests_per_s", (a, b) => a + b),
    errors: line("errors_per_s", (a, b) => a + b),
    p99: line("p99_ms", Math.max),
  };
}

function Charts({ nodes }: { nodes?: Api["Node"][] }) {
  const ids = nodes?.filter((node) => !isSilent(node)).map(({ id }) => id);
  const traffic = usePoll(() => getTraffic(ids ?? []), 5_000, String(ids)).data;
  const times = traffic?.times ?? [];
  return <div class="grid three">
    <Chart title="Requests" unit="per second" colour="--accent"
      times={times} values={traffic?.requests ?? []} />
    <Chart title="Latency" unit="ms, p99 of the slowest node" colour="--violet"
      times={times} values={traffic?.p99 ?? []} />
    <Chart title="Errors" unit="per second" colour="--bad"
      times={times} values={traffic?.errors ?? []} />
  </div>;
}

function Tile({ title, states }: { title: string; states: Record<string, number> }) {
  const entries = Object.entries(states);
  return <a class="card tile" href={`#/${title.toLowerCase()}`}>
    <h2>{title}</h2>
    <p class="figure">{count(entries.reduce((sum, [, number]) => sum + number, 0))}</p>
    <div class="shares">{entries.map(([state, number]) =>
      number > 0 && <span class={toneOf(state)} style={{ flexGrow: number }} />)}
    </div>
    <ul class="legend">{entries.map(([state, number]) =>
      <li><i class={number > 0 ? toneOf(state) : ""} /> {count(number)} {words(state)}</li>)}
    </ul>
  </a>;
}

function byState(total: number, leaderless: number, under_replicated: number) {
  return { ok: total - leaderless - under_replicated, under_replicated, leaderless };
}

function toleranceText(nodes: number) {
  if (nodes === 0) return "The failure of one more node can make some keys unavailable.";
  return `The cluster tolerates the failure of any ${nodes === 1 ? "one node" : `${nodes} nodes`}.`;
}

/** Nodes log no event for these, and health reports some of them only after minutes. */
function BackupTrouble() {
  const polled = useBackups("part");
  const backups = polled.data?.backups.filter((each) => findingsOf(each).length > 0) ?? [];
  if (backups.length === 0) return null;
  return <Card title="Backups that need attention" actions={<a href="#/backups">All backups</a>}>
    <Part from={polled}><ul class="rows">{backups.map((backup) => <li key={backup.name}>
      <Badge state={stateOf(backup)} />
      <div class="grow"><strong>{backup.name}</strong> {findingsOf(backup).join(" ")}</div>
    </li>)}</ul></Part>
  </Card>;
}

function Summary({ health }: { health: Api["Health"] }) {
  const { groups, ranges } = health;
  const nodes = useNodes(health);
  const zones = zonesOf(nodes ?? [], health);
  return <>
    <section class={`card health ${toneOf(health.status)}`} aria-label="Health">
      <h2>{outageText(zones)}{HEADLINES[health.status]}</h2>
      {health.status !== "unavailable" && <p class="muted">
        {health.status === "ok" && "Every group has all its replicas, and they have caught up. "}
        {toleranceText(health.failure_tolerance)}
      </p>}
      {health.backup && <p class="muted">
        The <a href="#/backups">newest restore point</a> is
        {` ${duration(health.backup.age_seconds * 1_000)} old.`}
      </p>}
      {health.problems.length > 0 && <ul>{health.problems.map(({ summary, advice, command }) =>
        <li>
          <strong><Prose text={summary} /></strong>
          <p><Prose text={advice} />: <code>{command}</code></p>
        </li>)}
      </ul>}
    </section>
    <FenceCard from={useFences(reportsFences(health))} />
    <BackupTrouble />
    <div class="grid three">
      <Tile title="Nodes" states={health.nodes} />
      <Tile title="Ranges"
        states={byState(ranges.total, ranges.leaderless, ranges.under_replicated)} />
      <Tile title="Groups" states={byState(groups.total - ranges.total,
        groups.leaderless - ranges.leaderless, groups.under_replicated - ranges.under_replicated)}
      />
    </div>
    {hasNames(zones) && <ZoneCard zones={zones} health={health} />}
    <Charts nodes={nodes} />
  </>;
}

/** Replaces the summary, because each of its sentences is a verdict about the present. */
function Unknown({ last, loadedAt }: { last: Api["Health"]; loadedAt: number }) {
  return <section class="card health plain" aria-label="Health">
    <h2>The state of the cluster is unknown</h2>
    <p class="muted">
      This node last reported the status “{last.status}”
      at {time(new Date(loadedAt).toISOString())}. Try the console of another node.
    </p>
    {last.problems.length > 0 && <ul>{last.problems.map(({ summary }) =>
      <li>At that time: {summary}</li>)}
    </ul>}
  </section>;
}

export function Overview({ health }: { health: Polled<Api["Health"]> }) {
  const operations = usePoll(getOperations, 5_000);
  const events = useEvents();
  return <Screen title="Overview">
    <Loaded from={health}>{(data) => (health.outdated
      ? <Unknown last={data} loadedAt={health.outdated.loadedAt} /> : <Summary health={data} />)}
    </Loaded>
    <div class="grid two">
      <Card title="Latest operations" actions={<a href="#/operations">All operations</a>}>
        <Loaded from={operations}>{(all) => {
          const latest = all.filter((each) => each.state === "running" || !isAboutRange(each));
          return latest.length > 0 ? <OperationList operations={latest.slice(0, 5)} />
            : <Empty>Nothing is being changed. Moves, drains and removals appear here.</Empty>;
        }}</Loaded>
      </Card>
      <Card title="Latest events of this node" actions={<a href="#/operations">All events</a>}>
        <Loaded from={events}>{(all) => {
          const notable = withoutRepeats(notableOf(all));
          return notable.length > 0 ? <EventList events={notable.slice(0, 6)} />
            : <Empty>This node has had only routine events lately.</Empty>;
        }}</Loaded>
      </Card>
    </div>
  </Screen>;
}
