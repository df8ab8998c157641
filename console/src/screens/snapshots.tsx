// The snapshots of the keyspace, with who holds them and the space that they take.

import { type Api, getAll, send } from "../lib/api";
import { duration, size, time } from "../lib/format";
import { usePoll } from "../lib/poll";
import { useUser } from "../lib/user";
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

function SnapshotTable({ snapshots }: { snapshots: Snapshot[] }) {
  const operates = useUser().is("operator");
  return <Table label="snapshots"
    titles={["Number", "Keys", "User", "#Age", "Expires", "#Space", ""]}>
    {snapshots.map((snapshot) => <tr key={snapshot.number}>
      <td class="mono">{snapshot.number}</td>
      <td><Span of={snapshot} /> {snapshot.backup && <span class="label">backup</span>}</td>
      <td>{snapshot.user || <span class="muted">none</span>}</td>
      <td class="number">
        {snapshot.age_seconds === undefined ? "unknown" : duration(snapshot.age_seconds * 1_000)}
      </td>
      <td>{time(snapshot.expires_at)}</td>
      <td class="number">{size(snapshot.history_bytes)}</td>
      <td>{operates && <div class="buttons">
        <ActionButton label="Release" about={snapshot.number} tone="danger"
          action={() => release(snapshot)} />
      </div>}</td>
    </tr>)}
  </Table>;
}

export function Snapshots() {
  // Each request asks the leaders of all ranges.
  const polled = usePoll(() => getAll<Api["KeyspaceSnapshots"]>("/v1/snapshots"), 5_000);
  return <Screen title="Snapshots">
    {polled.data?.some(({ complete }) => !complete) && <Notice tone="warn">
      Some ranges have no leader that responds, so this list may be incomplete.
    </Notice>}
    <Card><Loaded from={polled}>{(pages) => {
      const oldestFirst = pages.flatMap(({ snapshots }) => snapshots)
        .sort((a, b) => (b.age_seconds ?? Number.MAX_VALUE) - (a.age_seconds ?? Number.MAX_VALUE));
      return oldestFirst.length > 0 ? <SnapshotTable snapshots={oldestFirst} />
        : <Empty>
          No snapshots. Exports, backups and applications take them to read keys at one instant.
        </Empty>;
    }}</Loaded></Card>
  </Screen>;
}
