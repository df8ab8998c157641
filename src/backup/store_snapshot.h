#pragma once
// The file from which `multiraftctl group restore` creates a store, in either of its two formats.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "backup/state_reader.h"
#include "backup/storage/packing.h"
#include "env/env.h"
#include "multiraft/status.h"
#include "registry/store.h"

namespace multiraft::backup {

/// Passes the rows of a file to a sink, in the order of their keys. May be called repeatedly.
using RowSource = std::function<Status(const RecordSink&)>;

struct StoreSnapshotOptions {
  std::string temporary_directory;
  bool skips_hash_check = false;  ///< For files in etcd's format.
  bool ignores_auth = false;      ///< Accepts the file of an etcd that has authentication enabled.
  std::optional<storage::EncryptionKey> key{};  ///< For a file of an encrypted backup.
};

struct StoreSnapshot {
  RowSource rows;
  kv::Revision revision;  ///< No row has a higher one. This is not the revision of the etcd API.
  /// For a file that etcd has written, these are the defaults, which have no port.
  registry::StoreSettings settings = {};
  /// The lowest quota with which the store may be restored; 0 if that is not checked.
  uint64_t quota_bytes_min = 0;
  /// The same for max_request_bytes.
  uint64_t request_bytes_min = 0;
  std::string warning = {};                  ///< What cannot be restored as it was, if anything.
  bool may_rely_on_auto_compaction = false;  ///< See etcd_snapshot::Contents.
  bool is_incomplete = false;                ///< The store was saved during its own restore.
};

/// Unpacks the file if it is compressed, recognizes its format, and checks all of it. Blocks. `env`
/// must outlive the result.
Result<StoreSnapshot> open_store_snapshot(env::Environment& env, const std::string& path,
                                          const StoreSnapshotOptions& options);

}  // namespace multiraft::backup
