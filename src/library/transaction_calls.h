#pragma once
// The requests of run_transaction() that Keyspace does not offer. They block like its calls.

#include <cstdint>
#include <vector>

#include "keyspace/router.h"
#include "library/read_set.h"
#include "library/routed_call.h"
#include "multiraft/keyspace.h"

namespace multiraft::library {

struct Refreshed {
  ReadSet state;  ///< Empty if it was too large.
  bool is_consistent = false;
  bool is_reserved = false;
};

class TransactionCalls {
 public:
  explicit TransactionCalls(const Keyspace& keys) : gate_(keys.gate_) {}

  struct ClusterFacts {
    uint64_t id = 0;
    uint64_t now = 0;  ///< See Keyspace::now().
  };
  Result<ClusterFacts> facts() const;
  /// See ContestedKeys::mark(). It does nothing without a running node.
  void mark_contested(kv::Transaction& transaction) const;
  /// The transaction must be within the limits.
  Result<KeyTransactionResult> commit(const kv::Transaction& transaction, uint64_t first_attempt,
                                      uint64_t reservation, bool may_rerun) const;
  Result<Refreshed> refresh(keyspace::RefreshRequest request) const;
  void release(uint64_t reservation, const std::vector<kv::Selector>& selectors) const;

 private:
  Gate gate_;
};

}  // namespace multiraft::library
