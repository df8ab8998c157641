#pragma once
// Sorts the rows of `import` by key, so that each of its transactions writes to few ranges.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <string>

#include "cli/rows/row.h"
#include "env/env.h"
#include "env/external_sorter.h"

namespace multiraft::cli {

/// Rows with the same key keep their order, so the same input always yields the same sequence. Rows
/// that exceed the buffer go to a file without a name in the temporary directory.
class SortedRows {
 public:
  /// `number` is the position of the row in the input. Returns false to stop.
  using Visit = absl::FunctionRef<bool(const Row& row, uint64_t number)>;

  /// `env` must outlive this object.
  explicit SortedRows(env::Environment& env);

  /// The space that sorting takes for this row.
  static uint64_t bytes_of(const Row& row);
  /// Fails if rows of this size would take more than half of the free disk space, which others need
  /// too, or more than this process may write to a file.
  Status check_space(uint64_t bytes) const;

  Status add(const Row& row, uint64_t number);
  /// After this has succeeded, no more disk space is needed.
  Status finish() { return sorter_.finish(); }
  Status for_each(Visit visit);

 private:
  env::Environment& env_;
  const std::string directory_;
  env::ExternalSorter sorter_;
  std::string record_;
};

}  // namespace multiraft::cli
