// The backups that clients have reported, with the age of their newest restore points.

import { type Api, get } from "../lib/api";
import { duration, time } from "../lib/format";
import { usePoll } from "../lib/poll";
import { Badge, Card, Empty, Loaded, Notice, Screen, Table } from "../parts/basics";

type Backup = Api["BackupRecord"];

const TITLES = ["Name", "Location", "State", "Restore point", "#Age", "#Max age", "Last report"];
const NONE = <span class="muted">none</span>;

function stateOf(backup: Backup) {
  if (backup.stale) return "stale";
  if (!backup.restore_point) return "starting";
  return backup.follower ? "active" : "saved";
}

function BackupTable({ backups }: { backups: Backup[] }) {
  return <Table label="backups" titles={TITLES}>
    {backups.map((backup) => <tr key={backup.name}>
      <td>{backup.name}</td>
      <td class="wrap"><code>{backup.location}</code></td>
      <td><Badge state={stateOf(backup)} /></td>
      <td>{backup.restore_point ? time(backup.restore_point) : NONE}</td>
      <td class="number">
        {backup.age_seconds === undefined ? NONE : duration(backup.age_seconds * 1_000)}
      </td>
      <td class="number">{backup.max_age > 0 ? duration(backup.max_age * 1_000) : NONE}</td>
      <td>{time(backup.reported_at)}</td>
    </tr>)}
  </Table>;
}

export function Backups() {
  const polled = usePoll(() => get<Api["BackupRecords"]>("/v1/backups"), 5_000);
  return <Screen title="Backups">
    {polled.data?.backups.some(({ stale }) => stale) && <Notice tone="warn">
      A stale backup has no restore point within its maximum age. Check that its follower or its
      schedule is running.
    </Notice>}
    <Card><Loaded from={polled}>{({ backups }) => (backups.length > 0
      ? <BackupTable backups={backups} />
      : <Empty>
        No backups yet. Make one with <code>multiraftctl backup save</code>, or keep one up to date
        with <code>multiraftctl backup follow</code>.
      </Empty>)}
    </Loaded></Card>
  </Screen>;
}
