#pragma once
// The directory `set-aside` of a node. It holds the copies of groups that a recovery would
// otherwise have destroyed (docs/formats/set-aside.md). Only an operator deletes them.

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "env/file_system.h"
#include "host/snapshot/snapshot_file.h"
#include "multiraft/state_machine.h"
#include "registry/store.h"

namespace multiraft::cluster {

/// Describes a copy. It is the first chunk of the copy's file.
struct CopyLabel {
  /// A remnant is the state of a recovered range that had missed splits, from before the range
  /// dropped the keys of other ranges. Any other copy is a replica that a recovery has replaced.
  bool is_remnant = false;
  uint64_t saved_ms = 0;  ///< Since 1970.
  uint64_t version = 0;   ///< The version of a range's boundaries; 0 for an explicit group.
  std::string start = {};
  std::string end = {};
  std::optional<registry::StoreRecord> store = {};
};

std::string encode_label(const CopyLabel& label);
/// Returns kCorruption for malformed bytes, and kUnsupported for those of a newer version.
Result<CopyLabel> decode_label(std::string_view bytes);

struct SetAsideCopy {
  GroupId group;
  ReplicaId replica;
  LogIndex index;  ///< The last entry that the state includes.
  Term term;
  CopyLabel label = {};
  uint64_t bytes = 0;

  /// The name of its file. If a crash makes the node save a copy again, it replaces that file.
  std::string id() const;
};

/// Thread-safe. All methods but count() and the lists of ids wait for the disk.
class SetAsideStore {
 public:
  SetAsideStore(env::FileSystem& fs, const std::string& state_dir)
      : fs_(fs), state_dir_(state_dir), directory_(state_dir + "/set-aside") {}

  /// Finds the copies of earlier processes, and deletes unfinished files. Call it first.
  Status load();

  size_t count() const;
  /// Up to `limit` ids that follow `after` in byte order.
  std::vector<std::string> ids_after(const std::string& after, size_t limit) const;
  std::vector<std::string> remnant_ids() const;

  /// Begins the file of a copy. The caller appends the chunks of the state and calls finish().
  Result<std::unique_ptr<host::SnapshotFileWriter>> begin(const SetAsideCopy& copy);
  /// The copy survives a crash once this has succeeded.
  Status finish(const SetAsideCopy& copy, host::SnapshotFileWriter& file);

  struct Opened {
    SetAsideCopy copy;
    std::unique_ptr<SnapshotReader> state;  ///< Returns the chunks as they were appended.
  };
  // These two accept any text as an id, and return kNotFound if no copy has it.
  Result<Opened> open(const std::string& id) const;
  Status remove(const std::string& id);

 private:
  Result<std::string> path_of(const std::string& id) const;

  env::FileSystem& fs_;
  const std::string state_dir_;
  const std::string directory_;
  mutable Mutex mutex_;
  std::set<std::string> ids_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::cluster
