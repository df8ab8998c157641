#pragma once
// Collects the rows of `import`, and writes them so that none is applied twice.

#include <absl/container/flat_hash_set.h>

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "cli/rows/row.h"
#include "cli/session.h"

namespace multiraft::cli {

/// A request without a response may still be applied, even after later ones. So the rows are
/// sent as a transaction, and resent only under its idempotency key.
class ImportBatch {
 public:
  static constexpr size_t kRowsMax = 1'000;

  bool has_space_for(const Row& row) const;
  void add(const Row& row, uint32_t ttl_seconds);
  /// False if the two may share a key, or if one has a value that is larger than a usual batch.
  bool may_run_beside(const ImportBatch& other) const;
  /// Explains a failure on stderr. After Exit::kUnknown the rows may still be applied.
  Exit send(Session& session) const;

 private:
  Exit send(Session& session, std::span<const std::string> puts) const;

  std::vector<std::string> puts_;  ///< As JSON.
  absl::flat_hash_set<size_t> key_hashes_;
  size_t bytes_ = 0;
};

}  // namespace multiraft::cli
