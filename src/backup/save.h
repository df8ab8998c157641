#pragma once
// Copies a running cluster into a directory, group after group.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/answers.h"
#include "backup/archive.h"
#include "backup/snapshot_holder.h"
#include "backup/state_reader.h"
#include "env/env.h"
#include "multiraft/client.h"
#include "multiraft/status.h"

namespace multiraft::backup {

/// How far it is, for a person; called often.
using Progress = std::function<void(const std::string&)>;

/// Each group is saved as of one moment, which has everything that was acknowledged before; two
/// groups are not saved as of the same one. Blocks; one thread.
///
/// The registry comes first and names the groups; those that are made meanwhile are not saved. The
/// ranges come from one snapshot. They are found by their keys, each behind the last one that was
/// saved, so that no key is missing however they divide and merge meanwhile. A cluster that is too
/// old for snapshots makes a cut, which holds all of a transaction or nothing of it.
class Saver {
 public:
  /// All outlive it. The clients take no other calls meanwhile. `renewal_client` is used on another
  /// thread to keep the cut from expiring, and should have a short timeout.
  Saver(client::Client& client, client::Client& renewal_client, SnapshotHolder& snapshots,
        env::Environment& env, std::string directory, Progress progress)
      : client_(client),
        renewal_client_(renewal_client),
        snapshots_(snapshots),
        env_(env),
        directory_(std::move(directory)),
        progress_(std::move(progress)) {}

  enum class Extent : uint8_t {
    kWhole,      ///< Everything, or an error.
    kReachable,  ///< Groups and ranges that are unavailable are listed in Archive::missing.
  };
  /// kAlreadyExists: the directory holds something. After another error it holds no backup.
  Result<Archive> run(Extent extent);
  /// After a run for kReachable: the keys that were saved with their earlier values, because the
  /// transactions that hold their locks could not be decided.
  const std::vector<LockedKeys>& undecided() const { return undecided_; }

 private:
  /// Its summary; nothing where the group has been deleted.
  Result<std::optional<StateSummary>> save(GroupId group, const std::string& name,
                                           StateReader& reader);
  /// Passes the bytes of the group's backup to `reader`, and to the file `name` unless that is
  /// empty. Returns their number; nothing if a node says that there is no such group.
  Result<std::optional<uint64_t>> fetch(GroupId group, const std::string& name,
                                        StateReader& reader);
  Status save_groups(const registry::RegistryView& registry);
  Status save_keyspace();
  Status save_from_cut();
  /// Continues without a snapshot or a cut if that is allowed; otherwise returns the error.
  Status save_one_by_one(const Status& why);
  Status save_cut(const std::vector<KeptRange>& ranges);
  Status save_ranges();
  Result<std::optional<StateSummary>> save_range(GroupId range, const std::string& name,
                                                 StateReader& reader);
  /// Lists the group as missing if that is allowed; otherwise returns the error.
  Status leave_out(GroupId group, const Status& why);
  Status drop_last_file();
  void report(const std::string& name, uint64_t bytes);

  client::Client& client_;
  client::Client& renewal_client_;
  SnapshotHolder& snapshots_;
  env::Environment& env_;
  const std::string directory_;
  const Progress progress_;
  Extent extent_ = Extent::kWhole;
  Archive archive_;
  std::vector<LockedKeys> undecided_;
  uint64_t bytes_saved_ = 0;
  uint64_t reported_ = 0;  ///< Bytes.
  bool asks_for_forwarding_ = false;
  std::string view_;  ///< The query for fetch(), such as a KeptRange::query; or empty.
  bool has_snapshot_expired_ = false;
};

}  // namespace multiraft::backup
