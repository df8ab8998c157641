#pragma once
// Saves the sharded keyspace, several ranges at once, while its ranges split and merge.

#include <atomic>
#include <map>
#include <optional>
#include <string>
#include <utility>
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
    uint64_t last_file = 0;  ///< The names of its files follow this number.
    /// Other processes may rely on the files of the backup, so none is removed.
    bool is_shared = false;
  };
  /// The references outlive it.
  RangeSaver(const Clients& clients, NodeClients& nodes, GroupFetcher& fetcher,
             ArchiveWriter& writer, Options options);

  /// These keys have a file already.
  void add_saved(SavedSpan span) { cover_.add(std::move(span)); }
  /// Makes one attempt at a range, for a piece. nullopt if its boundaries have changed. Any thread.
  Result<std::optional<SavedSpan>> save_once(const RangeAnswer& range, Meter& meter);
  Status check_claim() { return writer_.check_claim(); }
  bool has_snapshot_expired() const { return fetcher_.has_snapshot_expired(); }
  bool accepts_missing() const { return options_.accepts_missing; }
  /// Blocks. After an error, cover() names the files that were written.
  Status run();
  const KeyCover& cover() const { return cover_; }
  uint64_t last_file() const { return last_file_; }

 private:
  struct Task {
    RangeAnswer range;
    std::string name;
    std::optional<SavedSpan> saved{};
    bool is_patient = true;
    const char* obstacle = nullptr;  ///< Why the range is left to the next round.
  };

  std::string next_name() { return writer_.own_name("range-" + std::to_string(++last_file_)); }
  Status run_round(std::vector<Task>& tasks, Meter& meter);
  Status run_task(Task& task, Meter& meter);
  Result<bool> fetch(Task& task, Meter& meter, StateReader& reader,
                     std::optional<LockedKeys>& undecided);
  /// Null if the state may become a part of the backup.
  const char* find_obstacle(const kv::RangeDescriptor& state, const RangeAnswer& listed);
  Status leave_out(Task& task, const Status& why, Meter& meter) const;

  const Clients& clients_;
  NodeClients& nodes_;
  GroupFetcher& fetcher_;
  ArchiveWriter& writer_;
  const Options options_;
  std::atomic<uint64_t> last_file_{options_.last_file};
  KeyCover cover_;
  std::map<std::string, int> obstacles_;  ///< How many rounds have failed at each first key.
};

/// The error for a group or range that cannot be saved, or ok if a partial backup may lack it.
Status judge_unsaved(GroupId group, const Status& why, bool accepts_missing, Meter& meter);

}  // namespace multiraft::backup
