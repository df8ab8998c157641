#include "backup/relation.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <utility>

#include "backup/restore_journal.h"
#include "client/api/cluster.h"

namespace multiraft::backup {

Relation relation_of(const BackupOrigin& backup, const ClusterHistory& cluster) {
  const bool has_same_id = backup.cluster == cluster.cluster;
  if (!cluster.epoch) {
    // A copy always has a later epoch, so the backup of a first epoch is never that of a copy.
    return has_same_id && backup.epoch == kFirstEpochText ? Relation::kSameHistory
                                                          : Relation::kHidden;
  }
  if (has_same_id && backup.epoch == *cluster.epoch) return Relation::kSameHistory;
  // The record of a restore names no epoch, and any but the first could be that of a copy.
  const auto has_made_the_cluster = [&](const registry::RestoreRecord& restore) {
    return restore.is_full() && restore.state == registry::RestoreState::kFinished &&
           restore.source.cluster == backup.cluster &&
           (backup.epoch == kFirstEpochText || backup.taken_ms == restore.source.taken_ms);
  };
  if (std::ranges::any_of(cluster.restores, has_made_the_cluster)) return Relation::kRestoredFrom;
  return has_same_id ? Relation::kOtherEpoch : Relation::kOtherCluster;
}

Status check_related(const std::string& name, const BackupOrigin& backup,
                     const ClusterHistory& cluster) {
  std::string why = name + " is a backup of cluster " + to_string(backup.cluster);
  switch (relation_of(backup, cluster)) {
    case Relation::kSameHistory:
    case Relation::kRestoredFrom:
      return Status::ok();
    case Relation::kOtherEpoch:
      why += " in epoch " + backup.epoch + ", but the cluster at the endpoints is in epoch " +
             cluster.epoch.value_or("") + ", so one of them was copied, rewound or restored";
      break;
    case Relation::kOtherCluster:
      why += ", but the endpoints lead to the unrelated cluster " + to_string(cluster.cluster);
      break;
    case Relation::kHidden:
      why += " in epoch " + backup.epoch +
             ", and this user needs the role monitor to check that cluster " +
             to_string(cluster.cluster) + " continues that history";
      break;
  }
  return {StatusCode::kConflict,
          why +
              ". Nothing was changed. Check --endpoints and the location; to use this backup in "
              "this cluster anyway, add --other-cluster"};
}

Result<ClusterHistory> ask_history(client::Client& client) {
  const auto cluster = send(client, client_api::get_cluster());
  ClusterId id;
  if (const client_api::MaybeFailure& failure = cluster.failure()) {
    const bool is_hidden =
        *failure && (*failure)->status == 403 &&
        absl::SimpleAtoi(std::string((*failure)->field("Multiraft-Cluster")), &id.value);
    if (!is_hidden) return cluster.status();
    return ClusterHistory{id, std::nullopt};
  }
  if (!absl::SimpleAtoi(cluster->id, &id.value) || !id)
    return Status(StatusCode::kInternal, "the response is not a cluster");
  ClusterHistory history{id};
  if (cluster->epoch && !cluster->epoch->id.empty()) history.epoch = cluster->epoch->id;
  RestoreJournal journal(client);
  MR_RETURN_IF_ERROR(journal.read());
  history.restores = journal.restores();
  return history;
}

}  // namespace multiraft::backup
