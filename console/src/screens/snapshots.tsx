// The snapshots of the keyspace, with who holds them and the space that they take.

import { type Api, getAll, send } from "../lib/api";
import { count, duration, plural, sentence, size, time } from "../lib/format";
import { usePoll } from "../lib/poll";
import { type User, useUser } from "../lib/user";
import { type Action, ActionButton } from "../parts/action";
import { Card, Empty, Loaded, Notice, Screen, Table } from "../parts/basics";
import { Span } from "../parts/span";

type Snapshot = Api["ListedSnapshot"];

function release({ id, number, backup }: Snapshot): Action {
  return {
    title: `Release snapshot ${number}`,
    plan: [backup ? "The backup that is being saved from it will have to start again."
      : "A program that still reads it will get an error, and has to take a new snapshot."],
    run: async () => {
      await send("DELETE", `/v1/snapshots/${id}`);
    },
  };
}

function holderOf(snapshot: Snapshot, viewer: User): string {
  if (snapshot.user) return snapshot.user;
  if (viewer.identity.security === "off") return "anonymous";
  // A snapshot without an age was taken below cluster version 6, which records less about it.
  if (snapshot.age_seconds === undefined) return "unknown";
  return viewer.identity.security === "strict" ? "built-in admin" : "built-in admin or anonymous";
}

const ageOf = ({ age_seconds: seconds }: Snapshot) =>
  (seconds === undefined ? "unknown" : duration(seconds * 1_000));

/** `snapshots` has the oldest first. Backups have places of their own, so they count apart. */
function Holders({ snapshots }: { snapshots: Snapshot[] }) {
  const viewer = useUser();
  const holders = new Map<string, { oldest: Snapshot; number: number }>();
  for (const snapshot of snapshots) {
    const name = holderOf(snapshot, viewer) + (snapshot.backup ? ", for backups" : "");
    const holder = holders.get(name) ?? { oldest: snapshot, number: 0 };
    holders.set(name, { ...holder, number: holder.number + 1 });
  }
  return <Table label="holders" titles={["User", "#Snapshots", "#Oldest"]}>
    {[...holders].sort(([, a], [, b]) => b.number - a.number).map(([name, { oldest, number }]) =>
      <tr key={name}>
        <td><strong>{name}</strong></td>
        <td class="number">{count(number)}</td>
        <td class="number">{ageOf(oldest)}</td>
      </tr>)}
  </Table>;
}

function SnapshotTable({ snapshots }: { snapshots: Snapshot[] }) {
  const viewer = useUser();
  return <Table label="snapshots"
    titles={["Number", "Keys", "User", "#Age", "Expires", "#Space", ""]}>
    {snapshots.map((snapshot) => <tr key={snapshot.number}>
      <td class="mono">{snapshot.number}</td>
      <td><Span of={snapshot} /> {snapshot.backup && <span class="label">backup</span>}</td>
      <td>{holderOf(snapshot, viewer)}</td>
      <td class="number">{ageOf(snapshot)}</td>
      <td>{time(snapshot.expires_at)}</td>
      <td class="number">{size(snapshot.history_bytes)}</td>
      <td>{viewer.is("operator") && <div class="buttons">
        <ActionButton label="Release" about={snapshot.number} tone="danger"
          action={() => release(snapshot)} />
      </div>}</td>
    </tr>)}
  </Table>;
}

export function Snapshots({ health }: { health?: Api["Health"] }) {
  // Each request asks the leaders of all ranges.
  const polled = usePoll(() => getAll<Api["KeyspaceSnapshots"]>("/v1/snapshots"), 5_000);
  const full = health?.problems.find(({ code }) => code === "snapshots_full");
  return <Screen title="Snapshots">
    {full && <Notice tone="warn">{sentence(full.summary)}.</Notice>}
    {polled.data?.some(({ complete }) => !complete) && <Notice tone="warn">
      Some ranges have no leader that responds, so this list may be incomplete.
    </Notice>}
    <Loaded from={polled}>{(pages) => {
      const oldestFirst = pages.flatMap(({ snapshots }) => snapshots)
        .sort((a, b) => (b.age_seconds ?? Number.MAX_VALUE) - (a.age_seconds ?? Number.MAX_VALUE));
      return oldestFirst.length > 0 ? <>
        <Card title="Who holds snapshots"><Holders snapshots={oldestFirst} /></Card>
        <Card title={plural(oldestFirst.length, "snapshot")}>
          <SnapshotTable snapshots={oldestFirst} />
        </Card>
      </> : <Card><Empty>
        No snapshots. Exports, backups and applications take them to read keys at one instant.
      </Empty></Card>;
    }}</Loaded>
  </Screen>;
}
