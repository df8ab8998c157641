#pragma once
// Saves the sharded keyspace, several ranges at once, while its ranges split and merge.

#include <map>
#include <string>
#include <vector>

#include "backup/group_fetcher.h"
#include "backup/key_cover.h"

namespace multiraft::backup {

/// Each round lists the ranges and saves those that have keys without a file. A file has the
/// boundaries that its range had when it was read, and replaces the files that it overlaps. So a
/// split or a merge costs only the ranges that it has changed.
class RangeSaver {
 public:
  struct Options {
    std::string snapshot;  ///< Its id. Empty: each range is saved as it is then.
    size_t parallel = 1;
    bool accepts_missing = false;
    Progress progress;
  };
  /// The references outlive it.
  RangeSaver(const Clients& clients, NodeClients& nodes, GroupFetcher& fetcher,
             ArchiveWriter& writer, Options options);

  /// Blocks. After an error, cover() names the files that were written.
  Status run();
  const KeyCover& cover() const { return cover_; }

 private:
  struct Task {
    RangeAnswer range;
    std::string name;
    std::optional<SavedSpan> saved{};
    const char* obstacle = nullptr;  ///< Why the range is left to the next round.
  };

  Status run_round(std::vector<Task>& tasks, Meter& meter);
  Status run_task(Task& task, Meter& meter);
  Result<bool> fetch(const Task& task, Meter& meter, StateReader& reader,
                     std::optional<LockedKeys>& undecided);
  /// Null if the state may become a part of the backup.
  const char* find_obstacle(const kv::RangeDescriptor& state, const RangeAnswer& listed);
  Status leave_out(Task& task, const Status& why, Meter& meter) const;

  const Clients& clients_;
  NodeClients& nodes_;
  GroupFetcher& fetcher_;
  ArchiveWriter& writer_;
  const Options options_;
  KeyCover cover_;
  std::map<std::string, int> obstacles_;  ///< How many rounds have failed at each first key.
};

/// The error for a group or range that cannot be saved, or ok if a partial backup may lack it.
Status judge_unsaved(GroupId group, const Status& why, bool accepts_missing, Meter& meter);

}  // namespace multiraft::backup
