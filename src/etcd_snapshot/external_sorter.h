#pragma once
// Sorts more records than fit into memory.

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::etcd_snapshot {

/// Whenever its buffer is full, it appends a sorted run to a temporary file. That file has no name,
/// so it disappears even if the process is killed. Blocks; for one thread.
class ExternalSorter {
 public:
  using Visit = absl::FunctionRef<Status(std::string_view key, std::string_view value)>;
  /// For a key and its value together.
  static constexpr size_t kRecordBytesMax = 4'200;

  /// `env` must outlive the sorter.
  ExternalSorter(env::Environment& env, std::string directory, size_t buffer_bytes)
      : env_(env), directory_(std::move(directory)), buffer_bytes_(buffer_bytes) {}

  /// Replaces an earlier record with the same key.
  Status add(std::string_view key, std::string_view value);
  /// Visits the records in the order of their keys. May be called repeatedly.
  Status for_each(Visit visit);

 private:
  Status visit_buffer(Visit visit);
  Status write_run();
  Status merge_runs(Visit visit);
  Status explain(const Status& error) const;

  env::Environment& env_;
  const std::string directory_;
  const size_t buffer_bytes_;
  std::string buffer_;
  std::vector<uint32_t> offsets_;  ///< Of the records in the buffer.
  std::unique_ptr<env::File> file_;
  std::vector<uint64_t> run_ends_;
};

}  // namespace multiraft::etcd_snapshot
