#pragma once
// Judges transactions against the order in which the ranges have committed them (KeySpace::moment).
//
// Locks last until the commit, so that order is a serial one. A transaction that writes must have
// seen the state just before its own commit. Any other one must have seen the state of one moment
// between its call and its response. Unlike phantom_judge.h, this is exact for missing keys.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "key_space.h"
#include "kv/outcome.h"

namespace multiraft::sim {

class MomentJudge {
 public:
  /// Its gets precede its writes, its `otherwise` has only gets, and its values are unique.
  struct Call {
    SharedBytes transaction;
    uint64_t called = 0;
    uint64_t returned = UINT64_MAX;
    std::optional<kv::Outcome> outcome{};
    bool is_refused = false;         ///< The client has learned that nothing was applied.
    bool has_crossed_bound = false;  ///< That is why.
  };

  void add(Call call) { calls_.push_back(std::move(call)); }
  /// Call this when no lock is left. Empty if nothing is wrong.
  std::string judge(const KeySpace& truth) const;

 private:
  std::vector<Call> calls_;
};

}  // namespace multiraft::sim
