#pragma once
// Collects the rows of `import`, and writes them so that none is applied twice.

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "cli/rows/row.h"
#include "cli/session.h"

namespace multiraft::cli {

/// A request without a response may still be applied, even after later ones. So rows in doubt are
/// resent only under an idempotency key, which a transaction accepts and a batch does not.
class ImportBatch {
 public:
  /// `has_idempotency`: the cluster has version 4 or later.
  ImportBatch(Session& session, bool has_idempotency)
      : session_(session), is_transaction_(has_idempotency || !session.options().group.empty()) {}

  bool has_space_for(const Row& row) const;
  void add(const Row& row, uint32_t ttl_seconds);
  /// Explains a failure on stderr. After Exit::kUnknown the rows may still be applied.
  Exit send();

 private:
  Exit send(std::span<const std::string> puts);

  Session& session_;
  const bool is_transaction_;
  std::vector<std::string> puts_;  ///< As JSON.
  size_t bytes_ = 0;
};

}  // namespace multiraft::cli
