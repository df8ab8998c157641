#pragma once
// Reads the buckets of a bbolt database. Nothing in the file is trusted: a walk holds one node for
// each level of the tree, and reads at most as many pages as the file has.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "env/file_system.h"
#include "etcd/snapshot/bolt_format.h"
#include "multiraft/status.h"

namespace multiraft::etcd_snapshot {

/// A kCorruption error that tells the user what to do.
Status damaged(std::string_view cause);
/// Reads `bytes` bytes at `offset`, or fewer at the end of the file.
Result<std::string> read_bytes(env::File& file, uint64_t offset, size_t bytes);

/// Blocks; for one thread.
class BoltReader {
 public:
  /// An error ends the walk, and is returned unchanged.
  using Visit = absl::FunctionRef<Status(std::string_view key, std::string_view value)>;

  /// `file` must outlive the reader.
  explicit BoltReader(env::File& file) : file_(file) {}

  /// Chooses the meta page, and checks that the file has all pages. Must be called first.
  Status open();
  /// Visits the records of a bucket in the order of their keys. Returns false if it is missing.
  Result<bool> for_each(std::string_view bucket, Visit visit) const;

 private:
  struct Walk {
    Visit visit;
    uint32_t leaf_flags;  ///< What every element must have.
    uint64_t pages_left;
    std::string last_key = {};
  };

  Status walk_page(Walk& walk, uint64_t id, int depth) const;
  Status walk_node(Walk& walk, std::string_view node, int depth) const;

  env::File& file_;
  BoltMeta meta_;
};

}  // namespace multiraft::etcd_snapshot
