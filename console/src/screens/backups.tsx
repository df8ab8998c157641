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

/** Agents report "HOST:/PATH" or "s3://BUCKET at ENDPOINT". Commands take only the path or URL. */
function locationOf({ location }: Backup) {
  if (!location) return undefined;
  const [, url, endpoint] = /^(s3:\/\/.*) at (\S+)$/s.exec(location) ?? [];
  if (url) return <><code>{url}</code> at {endpoint}</>;
  const [, host, path] = /^([^/:]*):(\/(?!\/).*)$/s.exec(location) ?? [];
  return path ? <><code>{path}</code> on {host}</> : <code>{location}</code>;
}

/** The time from the oldest to the newest restore point, with the gaps in it. */
function Timeline({ backup }: { backup: Backup }) {
  const { gaps = [], gap_count: total = 0, oldest_point: oldest, restore_point: newest } = backup;
  if (!oldest || !newest) return null;
  // Before the gaps that the record lists, it is not known what can be restored.
  const first = total > gaps.length || gaps[0]!.from < oldest ? gaps[0]!.from : oldest;
  const length = Math.max(1, Date.parse(newest) - Date.parse(first));
  const share = (from: string, until: string) =>
    `${100 * (Date.parse(until) - Date.parse(from)) / length}%`;
  return <div aria-hidden>
    <div class="timeline">{gaps.map(({ from, until }) =>
      <span style={{ left: share(first, from), width: share(from, until) }} />)}
    </div>
    <div class="heading muted"><span>{time(first)}</span><span>{time(newest)}</span></div>
  </div>;
}

function Gaps({ backup }: { backup: Backup }) {
  const { gaps = [], gap_count: total = 0 } = backup;
  if (gaps.length === 0) return null;
  return <section class="reasons" aria-label="Gaps">
    <h3>{plural(Math.max(total, gaps.length), "gap")} without restore points</h3>
    <Timeline backup={backup} />
    <ul>
      {[...gaps].reverse().map(({ from, until }) => <li key={from}>
        {time(from)} to {time(until)} ({duration(Date.parse(until) - Date.parse(from))})
      </li>)}
      {total > gaps.length && <li>
        and {total - gaps.length} earlier; see <code>multiraftctl backup inspect</code>
      </li>}
    </ul>
  </section>;
}

function BackupCard({ backup }: { backup: Backup }) {
  const withText = (iso: string | undefined, text: string) =>
    iso && `${dated(backup, iso)}: ${text}`;
  return <Card title={backup.name} actions={<Badge state={stateOf(backup)} />}>
    {findingsOf(backup).map((text, i) => <Notice key={i} tone="warn">{text}</Notice>)}
    <Facts of={{
      "Location": locationOf(backup),
      "Oldest restore point": dated(backup, backup.oldest_point),
      "Newest restore point": dated(backup, backup.restore_point, backup.max_age) ?? "none",
      "Newest base": dated(backup, backup.base_at, backup.base_max_age),
      "Groups and stores": oldestGroup(backup),
      "Users": dated(backup, backup.users_at, backup.groups_max_age),
      [backup.failing && !absenceOf(backup) ? "Current error" : "Last error"]:
        withText(backup.last_error_at, backup.last_error ?? ""),
      "Last verification": withText(backup.verified_at, backup.verify_error ?? "intact"),
      [backup.restore_point ? "Last report" : "First report"]: time(backup.reported_at),
    }} />
    <Gaps backup={backup} />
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
