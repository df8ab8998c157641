#pragma once
// Ends the transactions that are in the way of cuts, with the steps of the sweeper.

#include <cstddef>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "service/history/range_history.h"

namespace multiraft::keyspace {

class RangeCaller;

/// One per router. The home of a transaction decides between the abort and its commit, so it is
/// safe to end any transaction, also one that has ended already.
class BlockerEndings {
 public:
  static constexpr size_t kAtOnce = 1'024;

  explicit BlockerEndings(RangeCaller& ranges) : ranges_(ranges) {}

  /// Skips those that are being ended, and those beyond kAtOnce. A cut names them again.
  void end(std::vector<service::Blocker> blockers);

 private:
  RangeCaller& ranges_;
  std::set<std::pair<kv::TxnId, std::string>> under_way_;  ///< With the first locked key.
};

}  // namespace multiraft::keyspace
