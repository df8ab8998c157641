#pragma once
// Copies a running cluster into a storage.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/answers.h"
#include "backup/archive.h"
#include "backup/archive_writer.h"
#include "backup/clients.h"
#include "backup/group_fetcher.h"
#include "backup/piece_plan.h"
#include "backup/progress.h"
#include "backup/snapshot_holder.h"
#include "backup/state_reader.h"
#include "env/env.h"
#include "multiraft/client.h"
#include "multiraft/status.h"

namespace multiraft::backup {

/// Ends the message of an error that Extent::kReachable would have avoided. A caller that offers no
/// such flag leaves it out.
inline constexpr std::string_view kPartialAdvice =
    ". To save all that can be reached, add --partial";

/// Each group is saved as of one moment, which has everything that was acknowledged before; two
/// groups are not saved as of the same one. Blocks, and starts threads of its own.
///
/// The registry comes first and names the groups; those that are made meanwhile are not saved. The
/// ranges come from one snapshot, several at once.
class Saver {
 public:
  enum class Extent : uint8_t {
    kWhole,      ///< Everything, or an error.
    kAllRanges,  ///< Like kReachable, but only for explicit groups and stores.
    kReachable,  ///< Groups and ranges that are unavailable are listed in Archive::missing.
  };
  /// The functions are called on the thread of run(), except for `progress`.
  struct Options {
    Extent extent = Extent::kWhole;
    bool is_packed = true;           ///< False if the storage neither compresses nor encrypts.
    bool has_own_directory = false;  ///< No other backup can ever begin in this storage.
    /// False saves only the registry, explicit groups and stores, which cannot be restored alone.
    bool saves_ranges = true;
    size_t parallel = 0;  ///< Groups and ranges at once. 0 chooses by the number of nodes.
    /// Gives a snapshot of all keys, which the caller keeps from expiring. It is called after the
    /// explicit groups have been saved, and only if the cluster has ranges and they are saved.
    std::function<client_api::MaybeFailure(Snapshot&)> take_snapshot;
    std::function<void()> release_snapshot;  ///< After the last read at a snapshot. May be null.
    /// Called once the ranges are divided into pieces. If the backup then fails, it does not
    /// release the snapshot, so that resume() can continue. May be null.
    std::function<void()> on_divided;
    /// Fails if the first snapshot cannot be taken or expires, and uses no other one.
    bool needs_first_snapshot = false;
    /// Called when all other files are durable. An error leaves no backup. May be null.
    std::function<Status()> before_manifest;
    Progress progress;  ///< May be null.
    /// Downloads wait here if the storage is slow.
    std::string temporary_directory;
  };
  /// `clients` and `storage` outlive it. Clients::stop() ends a run with kCancelled.
  Saver(Clients& clients, storage::Storage& storage, Options options);

  /// Call it once. kAlreadyExists: the storage holds something. kConflict: another backup has been
  /// started there. After an error it holds no backup from this run.
  Result<Archive> run();
  /// Instead of run(): finishes an interrupted backup. The caller keeps the plan's snapshot from
  /// expiring.
  Result<Archive> resume(PiecePlan plan);
  /// Instead of run(): saves the pieces that are still free, for a backup that another process
  /// finishes. Returns the number of ranges that it has saved.
  Result<uint64_t> join(PiecePlan plan);
  /// After an error: the argument for resume(), if the pieces and the snapshot are still there.
  const std::optional<PiecePlan>& plan() const { return plan_; }
  /// kInvalidArgument if the plan is for another cluster, or for other options.
  Status check_cluster(const PiecePlan& plan);
  /// After a run for kReachable: the keys that were saved with their earlier values, because the
  /// transactions that hold their locks could not be decided.
  const std::vector<LockedKeys>& undecided() const { return undecided_; }

 private:
  Result<Archive> save_all();
  Result<Archive> save_rest(PiecePlan plan);
  Result<Archive> notice_replacement(Result<Archive> saved);
  void connect();
  Status confirm_plan();
  Result<Archive> finish(const registry::RegistryView& registry);
  Archive conclude();
  Status save_groups(const registry::RegistryView& registry);
  Status save_keyspace();
  /// Continues without a snapshot if that is allowed; otherwise returns the error.
  Status save_one_by_one(const Status& why);
  Status save_at(const Snapshot& snapshot);
  /// Keeps the plan unless the snapshot has expired.
  Status save_pieces(std::vector<RangeAnswer> ranges);
  /// `snapshot` is an id, or empty. After an error no file of a range is left.
  Status save_ranges(const std::string& snapshot);
  void add_ranges(const KeyCover& cover);
  uint64_t own_file_numbers() const;
  bool accepts_missing_groups() const { return options_.extent != Extent::kWhole; }
  bool accepts_missing() const { return options_.extent == Extent::kReachable; }

  Clients& clients_;
  env::Environment& env_;
  const std::unique_ptr<client::Client> own_client_;
  client::Client& client_;
  const Options options_;
  storage::Storage& storage_;
  ArchiveWriter writer_;
  const Progress progress_;
  // -- Set by run().
  std::optional<NodeClients> nodes_;
  std::optional<GroupFetcher> fetcher_;
  size_t parallel_ = 1;
  Archive archive_;
  std::optional<PiecePlan> plan_;
  size_t range_count_ = 0;  ///< In the saved registry.
  bool was_divided_ = false;
  uint64_t last_file_ = 0;  ///< Of save_ranges(), whose attempts must not reuse a name.
  std::vector<LockedKeys> undecided_;
};

}  // namespace multiraft::backup
