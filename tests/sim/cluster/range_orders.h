#pragma once
// What operators ask of ranges: to divide. Their requests may be refused.

#include <cstdint>
#include <string>

#include "operators.h"

namespace multiraft::sim {

class RangeOrders {
 public:
  RangeOrders(Machines& machines, Operators& operators, const Settings& settings);
  ~RangeOrders();

  /// At a key that clients use, or between two of them, through the router of any node. It may come
  /// to nothing.
  void split_anywhere();
  /// Asks the leader of the key's range at once and only once, so that a schedule knows when the
  /// split begins. Not if there are many ranges already.
  void split(const std::string& key);
  /// Waits for it, while all else goes on. False: it took too long.
  bool split_and_wait(const std::string& key, int64_t limit_ns);

  /// As far as the registry knows. 0: none has it.
  GroupId range_of(const std::string& key);
  /// The range of some key that clients use.
  GroupId any_range();
  /// A member of the range that does not lead it; 0: there is none.
  uint64_t follower_of(GroupId range);
  /// Who led it last; 0: nobody yet.
  uint64_t leader_of(const std::string& key) { return machines_.leader(range_of(key)); }

 private:
  bool has_many_ranges() const;

  Machines& machines_;
  Operators& operators_;
  const Settings& settings_;
  Prng random_;
  env::SimExecutor executor_;
};

}  // namespace multiraft::sim
