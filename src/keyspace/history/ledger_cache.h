#pragma once
// Keeps the incremental ledgers of one router between their cuts and acknowledgements.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/memory_budget.h"
#include "env/clock.h"

namespace multiraft::keyspace {

class RangeCaller;
class RangeLedger;

class LedgerCache {
 public:
  explicit LedgerCache(RangeCaller& ranges) : ranges_(ranges) {}

  /// The caller is the only one to send rounds with it. It is incremental if the span has many
  /// ranges, and these are a good part of all ranges, because nodes report the others too.
  std::shared_ptr<RangeLedger> take(const std::string& start, const std::string& end,
                                    uint64_t feed = 0);
  /// It is kept for a while, if the memory for requests has room to spare.
  void give_back(std::shared_ptr<RangeLedger> ledger);

 private:
  struct Kept {
    std::shared_ptr<RangeLedger> ledger;
    std::shared_ptr<const MemoryCharge> charge;
    env::MonotonicTime since;
  };

  void expire_later();

  RangeCaller& ranges_;
  std::vector<Kept> kept_;  ///< The oldest first.
  bool will_expire_ = false;
};

}  // namespace multiraft::keyspace
