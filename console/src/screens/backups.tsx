// The backups that clients have reported: what each can restore, and what is wrong with it.

import { type Api, get } from "../lib/api";
import { duration, plural, time, words } from "../lib/format";
import { usePoll } from "../lib/poll";
import { Badge, Card, Empty, Facts, Loaded, Notice, Screen } from "../parts/basics";

type Backup = Api["BackupRecord"];

/** Nodes allow their clocks to differ by this much. */
const SLACK_MS = 60_000;

const PROBLEMS: Record<string, string> = {
  backup_missing: "This cluster has had no backup since it was restored.",
  backup_unreachable: "The backup agent has never been able to use this location.",
  backup_failing: "The backup agent keeps failing.",
  backup_in_future: "A date is in the future. Check the clocks of the nodes.",
  backup_verify_failed: "The last verification has found damage.",
  backup_history_lost: "Restore points that were to be kept have disappeared.",
  backup_stale: "There is no restore point within the maximum age. Check that the agent or " +
    "the schedule is running.",
  backup_base_stale: "The newest base is overdue.",
  backup_groups_stale: "The copies of some groups or etcd stores are overdue.",
  backup_users_stale: "The copy of the users is overdue.",
};

const problemsOf = (backup: Backup) => backup.problems ?? (backup.stale ? ["backup_stale"] : []);

function stateOf(backup: Backup) {
  if (backup.stale) return "stale";
  if (problemsOf(backup).length > 0) return "warning";
  if (!backup.restore_point) return "starting";
  return backup.follower ? "active" : "saved";
}

/** The age is taken from the cluster's clock, because the browser's may be wrong. */
function dated({ now }: Backup, iso?: string, maxAge = 0) {
  if (!iso) return undefined;
  const age = (now ? Date.parse(now) : Date.now()) - Date.parse(iso);
  const limit = maxAge > 0 ? `; limit ${duration(maxAge * 1_000)}` : "";
  return `${time(iso)} (${age < -SLACK_MS ? "in the future" : `${duration(age)} ago`}${limit})`;
}

function oldestGroup(backup: Backup) {
  const oldest = backup.groups?.[0];
  if (!oldest) return undefined;
  const saved = dated(backup, oldest.saved_at, backup.groups_max_age) ?? "not saved yet";
  return `${plural(backup.group_count ?? 1, "group")}; the oldest is ${oldest.id}: ${saved}`;
}

function BackupCard({ backup }: { backup: Backup }) {
  const withText = (iso: string | undefined, text: string) =>
    iso && `${dated(backup, iso)}: ${text}`;
  return <Card title={backup.name} actions={<Badge state={stateOf(backup)} />}>
    {problemsOf(backup).map((code) =>
      <Notice key={code} tone="warn">{PROBLEMS[code] ?? words(code)}</Notice>)}
    <Facts of={{
      "Location": backup.location ? <code>{backup.location}</code> : undefined,
      "Oldest restore point": dated(backup, backup.oldest_point),
      "Newest restore point": dated(backup, backup.restore_point, backup.max_age) ?? "none",
      "Newest base": dated(backup, backup.base_at, backup.base_max_age),
      "Groups and stores": oldestGroup(backup),
      "Users": dated(backup, backup.users_at, backup.groups_max_age),
      [backup.failing ? "Current error" : "Last error"]:
        withText(backup.last_error_at, backup.last_error ?? ""),
      "Last verification": withText(backup.verified_at, backup.verify_error ?? "intact"),
      "Last report": time(backup.reported_at),
    }} />
  </Card>;
}

export function Backups() {
  const polled = usePoll(() => get<Api["BackupRecords"]>("/v1/backups"), 5_000);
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
