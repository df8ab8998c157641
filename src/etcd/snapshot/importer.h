#pragma once
// Reads a snapshot file of etcd 3.4 to 3.7 as the rows of a store.

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::etcd_snapshot {

/// The largest database that can be imported. This bounds the memory for sorted runs.
inline constexpr uint64_t kFileBytesMax = uint64_t{32} << 30;

/// True if a file that begins with these bytes looks like a bbolt database. It needs 20 bytes.
bool has_etcd_format(std::string_view start);

struct ImportOptions {
  /// Where the keys, without their values, are sorted if they exceed `sort_buffer_bytes`.
  std::string temporary_directory;
  bool skips_hash_check = false;
  size_t sort_buffer_bytes = size_t{32} << 20;
};

struct Contents {
  int64_t revision = 1;
  uint64_t bytes_used = 0;  ///< What the rows take of a store's quota.
  uint32_t largest_value_bytes = 0;
  /// Keys that name a lease which does not exist. They are imported without a lease.
  uint64_t keys_without_lease = 0;
  bool has_auth_enabled = false;
  /// The history of an etcd was compacted, but not by Kubernetes. The cause was probably a flag of
  /// that etcd, which the file does not record.
  bool may_rely_on_auto_compaction = false;
  std::string settings;  ///< What the Exporter was given; empty if etcd has written the file.
};

/// The rows have the current version of each key, the leases, the users and the roles. All history
/// counts as compacted. They belong to no store yet, so the revision jumps when one adopts them.
/// Blocks; for one thread.
class Importer {
 public:
  using Visit = absl::FunctionRef<Status(std::string_view key, std::string_view row)>;

  /// Reads and checks the whole file. kCorruption: it is damaged. kTooLarge: it exceeds a limit of
  /// stores. kUnsupported: a newer etcd has written it. `env` and `file` must outlive the importer.
  static Result<std::unique_ptr<Importer>> open(env::Environment& env, env::File& file,
                                                const ImportOptions& options);
  virtual ~Importer() = default;

  virtual const Contents& contents() const = 0;
  /// Visits all rows in the order of their keys. May be called repeatedly.
  virtual Status for_each_row(Visit visit) = 0;
};

}  // namespace multiraft::etcd_snapshot
