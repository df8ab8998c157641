#include "backup/relation.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <utility>

#include "backup/answers.h"
#include "backup/restore_journal.h"
#include "responses/reader.h"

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
  const auto response = client.call({"GET", "/v1/cluster", {}, {}, {}});
  if (!response) return response.status();
  uint64_t id = 0;
  if (response->status == 403 &&
      absl::SimpleAtoi(std::string(response->field("Multiraft-Cluster")), &id)) {
    return ClusterHistory{ClusterId(id), std::nullopt};
  }
  if (response->status != 200) return problem_of(*response);
  const boost::json::value document = responses::parse_json(response->body);
  id = responses::number_in(document, "id").value_or(0);
  if (id == 0) return Status(StatusCode::kInternal, "the response is not a cluster");
  ClusterHistory history{ClusterId(id)};
  if (const boost::json::value* epoch = responses::find_field(document, "epoch")) {
    if (std::string text = responses::text_in(*epoch, "id"); !text.empty()) {
      history.epoch = std::move(text);
    }
  }
  RestoreJournal journal(client);
  MR_RETURN_IF_ERROR(journal.read());
  history.restores = journal.restores();
  return history;
}

}  // namespace multiraft::backup
