// The backups that clients have reported: their restore points, and what is wrong with them.

import {
  type Backup, absenceOf, ageMs, findingsOf, stateOf, useBackups,
} from "../lib/backups";
import { duration, plural, time } from "../lib/format";
import { Badge, Card, Empty, Facts, Loaded, Notice, Screen } from "../parts/basics";

/** Nodes allow their clocks to differ by this much. */
const SLACK_MS = 60_000;

function dated(backup: Backup, iso?: string, maxAge = 0) {
  if (!iso) return undefined;
  const age = ageMs(backup, iso);
  const limit = maxAge > 0 ? `; limit ${duration(maxAge * 1_000)}` : "";
  return `${time(iso)} (${age < -SLACK_MS ? "in the future" : `${duration(age)} ago`}${limit})`;
}

function oldestGroup(backup: Backup) {
  const oldest = backup.groups?.[0];
  if (!oldest) return undefined;
  const saved = dated(backup, oldest.saved_at, backup.groups_max_age) ?? "not saved yet";
  return `${plural(backup.group_count ?? 1, "group")}; the oldest is ${oldest.id}: ${saved}`;
}

/** The newest period without restore points, and how many there are. */
function gapsOf({ gaps, gap_count: count = 0 }: Backup) {
  const newest = gaps?.at(-1);
  if (!newest) return undefined;
  const others = count > 1 ? `, and ${count - 1} earlier; see multiraftctl backup inspect` : "";
  return `${time(newest.from)} to ${time(newest.until)}${others}`;
}

function BackupCard({ backup }: { backup: Backup }) {
  const withText = (iso: string | undefined, text: string) =>
    iso && `${dated(backup, iso)}: ${text}`;
  return <Card title={backup.name} actions={<Badge state={stateOf(backup)} />}>
    {findingsOf(backup).map((text, i) => <Notice key={i} tone="warn">{text}</Notice>)}
    <Facts of={{
      "Location": backup.location ? <code>{backup.location}</code> : undefined,
      "Oldest restore point": dated(backup, backup.oldest_point),
      "Newest restore point": dated(backup, backup.restore_point, backup.max_age) ?? "none",
      "Gaps": gapsOf(backup),
      "Newest base": dated(backup, backup.base_at, backup.base_max_age),
      "Groups and stores": oldestGroup(backup),
      "Users": dated(backup, backup.users_at, backup.groups_max_age),
      [backup.failing && !absenceOf(backup) ? "Current error" : "Last error"]:
        withText(backup.last_error_at, backup.last_error ?? ""),
      "Last verification": withText(backup.verified_at, backup.verify_error ?? "intact"),
      [backup.restore_point ? "Last report" : "First report"]: time(backup.reported_at),
    }} />
  </Card>;
}

export function Backups() {
  const polled = useBackups();
  return <Screen title="Backups">
    <Loaded from={polled}>{({ backups }) => (backups.length > 0
      ? backups.map((backup) => <BackupCard key={backup.name} backup={backup} />)
      : <Card><Empty>
        No backups yet. Make one with <code>multiraftctl backup save</code>, or keep one up to date
        with <code>multiraftctl backup follow</code>.
      </Empty></Card>)}
    </Loaded>
  </Screen>;
}
