#pragma once
// Sorts more records than fit into memory.

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::env {

/// Whenever its buffer is full, it appends a sorted run to a temporary file. That file has no name,
/// so it disappears even if the process is killed. However many records there are, it needs memory
/// for about the buffer and one record. Blocks; for one thread. After an error, only destroy it.
class ExternalSorter {
 public:
  using Visit = absl::FunctionRef<Status(std::string_view key, std::string_view value)>;
  enum class Duplicates : uint8_t {
    kKeepLast,  ///< A record replaces earlier ones with the same key.
    kKeepAll,   ///< Records with the same key stay in the order in which they were added.
  };
  static constexpr size_t kKeyBytesMax = 8'192;
  static constexpr size_t kValueBytesMax = size_t{1} << 30;
  /// What a record takes besides its key and value, in the buffer and at most in the file.
  static constexpr size_t kOverheadBytes = 10;

  using CreateFile = std::function<Result<std::unique_ptr<File>>()>;

  /// `env` must outlive the sorter.
  ExternalSorter(Environment& env, std::string directory, size_t buffer_bytes,
                 Duplicates duplicates = Duplicates::kKeepLast);
  /// For add_run() to other files than those of a local directory. It only appends to them, reads
  /// at most `merged_runs_max` runs at once, and returns their errors as they are.
  ExternalSorter(CreateFile create_file, size_t merged_runs_max)
      : create_file_(std::move(create_file)), merged_runs_max_(merged_runs_max) {}

  Status add(std::string_view key, std::string_view value);
  /// Adds all records of `other`, which is then finished.
  Status add_run(ExternalSorter& other);
  /// Does all remaining writes. If there are too many runs to read at once, it merges them into
  /// fewer, and needs twice the disk space meanwhile. No record may be added afterwards.
  Status finish();
  /// Calls finish(), and visits the records in the order of their keys. May be called repeatedly.
  Status for_each(Visit visit);

 private:
  /// Run `i` lies between `bounds[i]` and `bounds[i + 1]`.
  struct Runs {
    std::unique_ptr<File> file{};
    std::vector<uint64_t> bounds = {0};

    size_t count() const { return bounds.size() - 1; }
  };

  bool comes_first(int key_order, size_t position, size_t other_position) const;
  Status visit_buffer(Visit visit);
  Status append_run(Runs& runs, absl::FunctionRef<Status(Visit)> produce);
  Status spill();
  Status merge(size_t first_run, size_t end_run, Visit visit);
  Status explain(const Status& error) const;

  const CreateFile create_file_;
  const size_t merged_runs_max_;
  const std::optional<std::string> directory_;
  const size_t buffer_bytes_ = 0;
  const Duplicates duplicates_ = Duplicates::kKeepLast;
  std::string buffer_;
  std::vector<uint32_t> offsets_;  ///< Of the records in the buffer.
  Runs runs_;
};

}  // namespace multiraft::env
