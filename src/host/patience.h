#pragma once
// How long a client lets its request wait, if that is less than HostOptions::request_timeout_ns.

#include <cstdint>
#include <string>
#include <string_view>

#include "env/clock.h"
#include "multiraft/status.h"

namespace multiraft::host {

struct Patience {
  static constexpr env::MonotonicTime kNever{INT64_MAX};
  static constexpr int64_t kForever = INT64_MAX;

  /// The request ends at this time, and not only at the following tick. A write that has not been
  /// proposed or sent to the leader by then never will be.
  env::MonotonicTime deadline = kNever;
  /// The request ends once the replica has known no leader for this long. That includes the time
  /// before the request arrived, so that a long outage costs no waiting at all.
  int64_t leader_wait_ns = kForever;
  /// The caller can forward the request to another member. So the request does not wait for a
  /// replica that is behind, but ends with a status for which is_only_here() holds.
  bool may_forward = false;
  /// The tenant whose share of the waiting requests it uses, by a number that is the same on all
  /// nodes. 0: it has none. It then counts for its group, or in a range with all such requests.
  uint64_t tenant = 0;
  /// False for a read that only asks who leads, or whether a majority responds. A follower then
  /// applies nothing for it, so the state of its permit may be older than its mode promises.
  bool needs_state = true;

  /// When the request ends if there is no leader from `since` on.
  env::MonotonicTime ends_without_leader(env::MonotonicTime since) const {
    if (leader_wait_ns == kForever || deadline < since + leader_wait_ns) return deadline;
    return since + leader_wait_ns;
  }
};

/// The same for a request to another node, whose clock differs. 0: there is no such limit.
struct PeerPatience {
  uint32_t timeout_ms = 0;
  uint32_t leader_wait_ms = 0;
};

/// Follows the name of the group in the error for Patience::leader_wait_ns.
inline constexpr std::string_view kLeaderlessText =
    " has no leader: an election is in progress, or a majority of its voters is not reachable. Try "
    "again";

inline bool is_leaderless(const Status& status) {
  return status.code() == StatusCode::kUnavailable && status.message().ends_with(kLeaderlessText);
}

inline constexpr std::string_view kOnlyHereText = ". This concerns only the replica on that node";

/// Marks a refusal whose cause lies in this replica or node. Nothing was applied.
inline Status only_here(const Status& why) {
  return {why.code(), why.message() + std::string(kOnlyHereText)};
}

/// The error of a write with an unknown outcome may quote such a refusal, but must not pass for
/// one.
inline bool is_only_here(const Status& status) {
  return status.code() != StatusCode::kUnknownOutcome && status.message().ends_with(kOnlyHereText);
}

}  // namespace multiraft::host
