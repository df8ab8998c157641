#pragma once
// Keeps a leader from handing over to the same unfit member again and again.
//
// A transfer that fails stops all writes of the group for an election timeout. The leader cannot
// see why it has failed: a member with a stalled engine acknowledges entries, but does not
// campaign.

#include <algorithm>
#include <cstdint>
#include <vector>

#include "env/clock.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// Only attempts are recorded, because one that succeeds ends the term. No I/O, no clock.
class TransferPauses {
 public:
  void note_attempt(Term term, ReplicaId member, env::MonotonicTime now, int64_t election_ns) {
    if (term != term_) attempts_.clear();
    term_ = term;
    auto attempt = std::ranges::find(attempts_, member, &Attempt::member);
    if (attempt == attempts_.end()) attempt = attempts_.insert(attempt, {.member = member});
    attempt->pause_elections = std::min(2 * attempt->pause_elections, kPauseElectionsMax);
    attempt->paused_until = now + attempt->pause_elections * election_ns;
    all_paused_until_ = now + election_ns * 3 / 2;
  }
  /// Leaves time for writes between the attempts at different members.
  bool are_all_paused(Term term, env::MonotonicTime now) const {
    return term == term_ && now < all_paused_until_;
  }
  bool is_paused(Term term, ReplicaId member, env::MonotonicTime now) const {
    const auto attempt = std::ranges::find(attempts_, member, &Attempt::member);
    return term == term_ && attempt != attempts_.end() && now < attempt->paused_until;
  }

 private:
  static constexpr int64_t kPauseElectionsMax = 30;
  struct Attempt {
    ReplicaId member;
    int64_t pause_elections = 1;
    env::MonotonicTime paused_until{};
  };

  Term term_;
  env::MonotonicTime all_paused_until_{};
  std::vector<Attempt> attempts_;
};

}  // namespace multiraft::host
