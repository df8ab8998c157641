// What the record of a backup says about its state and its agent.

import { type Api, get } from "./api";
import { duration, words } from "./format";
import { usePoll } from "./poll";

export type Backup = Api["BackupRecord"];

/** An agent reports at least every five seconds, and a standby takes over after three misses. */
const SILENCE_MS_MAX = 15_000;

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
  backup_overdue: "This is the newest backup, and it is older than 26 hours.",
  backup_other_history: "This cluster was copied or rewound, and the backup has the history " +
    "before that. Its agent saves nothing until you adopt the new epoch or choose a new location.",
  backup_last_point_failed: "The agent has stopped without saving the last writes.",
  backup_unverified: "The files have not been verified in time.",
  backup_agent_old:
    "The agent is older than the cluster. Restart it with the version of the nodes.",
};

export const useBackups = (scope?: "part") =>
  usePoll(() => get<Api["BackupRecords"]>("/v1/backups"), 5_000, "", scope);

/** The age is taken from the cluster's clock, because the browser's may be wrong. */
export const ageMs = ({ now }: Backup, iso: string) =>
  (now ? Date.parse(now) : Date.now()) - Date.parse(iso);

/** In a record that 0.4.0 has stored, only the name shows that it has had an agent. */
const isContinuous = ({ follower, location_id: id, name }: Backup) =>
  Boolean(follower || id) || name.startsWith("backup-");

const problemsOf = (backup: Backup) => backup.problems ?? (backup.stale ? ["backup_stale"] : []);

/** Undefined while an agent works on the backup, or if the backup needs none. */
export function absenceOf(backup: Backup): "no_agent" | "not_reporting" | undefined {
  if (!isContinuous(backup)) return undefined;
  // Until there is a restore point, reported_at remains the time of the first report.
  const isSilent = backup.restore_point && ageMs(backup, backup.reported_at) > SILENCE_MS_MAX;
  if (backup.follower) return isSilent ? "not_reporting" : undefined;
  // An agent that cannot write gives up its turn, but continues to report its error.
  const isRetrying = backup.failing && backup.last_error_at &&
    ageMs(backup, backup.last_error_at) <= SILENCE_MS_MAX;
  return isRetrying ? undefined : "no_agent";
}

export function stateOf(backup: Backup): string {
  if (backup.stale) return "stale";
  const absence = absenceOf(backup);
  if (absence) return absence;
  if (backup.failing) return "failing";
  if (problemsOf(backup).length > 0) return "warning";
  if (!backup.restore_point) return "starting";
  return backup.follower ? "active" : "saved";
}

/** A sentence for each thing that is wrong, including those for which health is still waiting. */
export function findingsOf(backup: Backup): string[] {
  const findings = problemsOf(backup).map((code) => PROBLEMS[code] ?? words(code));
  const absence = absenceOf(backup);
  if (absence === "no_agent") {
    findings.unshift("No agent is working on this backup, so it gets no new restore points. " +
      "Start or repair multiraftctl backup follow.");
  } else if (absence === "not_reporting") {
    findings.unshift("The agent has not reported for " +
      `${duration(ageMs(backup, backup.reported_at))}. Check that multiraftctl backup follow is ` +
      "running and can reach the cluster.");
  } else if (backup.failing) {
    findings.push(`The agent reports an error: ${backup.last_error}`);
  }
  return findings;
}
