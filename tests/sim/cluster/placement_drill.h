#pragma once
// Makes up for the move, the repair or the drain that the faults of a run have prevented, so that
// every seed completes all three. It begins in a cluster that has recovered.

#include <cstdint>
#include <functional>
#include <string>

#include "operators.h"
#include "voter_judge.h"

namespace multiraft::sim {

class PlacementDrill {
 public:
  PlacementDrill(Machines& machines, Operators& operators, VoterJudge& judge,
                 const Settings& settings);

  bool is_needed() const;
  /// False if a step is not completed within `limit_ns`; `missing` then says which.
  bool run(int64_t limit_ns, std::string& missing);

 private:
  using Cause = VoterJudge::Cause;

  bool await_rest(int64_t limit_ns, std::string& missing);
  bool provide_spare_node(int64_t limit_ns, std::string& missing);
  bool move(int64_t limit_ns);
  bool repair(int64_t limit_ns);
  bool drain(int64_t limit_ns);
  /// Lets time pass until the judge has seen it. Calls `request` every other election timeout.
  bool await(Cause cause, int64_t limit_ns, const std::function<void()>& request);
  uint64_t any_node_with_ranges();

  Machines& machines_;
  Operators& operators_;
  VoterJudge& judge_;
  const Settings& settings_;
  Prng random_;
};

}  // namespace multiraft::sim
