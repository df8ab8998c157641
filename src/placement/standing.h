#pragma once
// Judges each node: whether it works, and which replicas and leaderships it may receive.

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "placement/fit.h"
#include "placement/types.h"

namespace multiraft::placement {

class Model;

/// Why a node receives no replicas or no leaderships.
enum class Refusal : uint8_t {
  kNone,
  kUnknown,  ///< It has not reported the size of its disk.
  kSilent,
  kReturned,  ///< It was silent recently and may become so again.
  kLeaving,
  kDraining,
  kSlow,
  kDiskFull,
};
/// "its disk is nearly full"
std::string_view refusal_text(Refusal refusal);

struct Standing {
  Presence presence = Presence::kLive;
  bool is_silent = false;
  Refusal replicas = Refusal::kUnknown;
  Refusal leaders = Refusal::kUnknown;
  bool gives_up_leaders = false;
  bool is_saturated = false;  ///< Its processors have been fully used for a while.
};

/// The lowest value of the last 20 to 40 minutes. 0 during the first 20 minutes.
class RecentMinimum {
 public:
  void observe(uint64_t now_ms, uint64_t value);
  uint64_t value() const { return std::min(previous_, current_); }

 private:
  static constexpr uint64_t kWindowMs = 1'200'000;
  uint64_t window_began_ms_ = 0;
  uint64_t previous_ = 0;
  uint64_t current_ = UINT64_MAX;
};

/// What a node did earlier, as far as it affects what it may receive.
struct NodeHistory {
  bool was_silent = false;
  bool is_given_up = false;  ///< An operator has confirmed that its current silence is real.
  uint32_t silences = 0;     ///< Recent ones; they make its probation longer.
  bool has_died = false;     ///< In one of them its replicas were replaced.
  uint64_t returned_ms = 0;  ///< When it last came back.
  // The first and the last report of slow syncs, with no fast ones since. 0: none.
  uint64_t slow_since_ms = 0;
  uint64_t slow_until_ms = 0;
  uint64_t slow_sync_us = 0;  ///< The duration in the last of these reports.
  uint64_t saturated_since_ms = 0;
  uint64_t busy_since_ms = 0;   ///< When its load began to exceed that of others.
  uint64_t received_by_ms = 0;  ///< When its new replicas have arrived at the permitted rate.
  /// Bytes in the engine's files that belong to no replica and that compaction does not remove.
  RecentMinimum garbage;
};

/// Numbers for the whole cluster.
struct Overview {
  uint32_t nodes = 0;  ///< Without those that are leaving.
  uint32_t silent = 0;
  uint32_t given_up = 0;  ///< Those of the silent nodes that an operator has given up.
  uint32_t without_facts = 0;
  uint32_t zones = 0;         ///< Those with a node that is neither dead nor leaving.
  double load_mean = 0;       ///< Per node that may lead.
  uint64_t replicas_max = 0;  ///< The most on a single node.
  uint64_t started_ms = 0;    ///< The planner knows nothing of the time before.

  /// Then the network is a more probable cause than the nodes.
  bool has_many_silent() const { return 3 * silent > nodes; }
  /// With fewer zones, one of them has at least half of the voters, wherever they are.
  bool can_survive_a_zone() const { return zones >= 3; }
};

/// Judges all nodes by the current information. `changed` receives those whose presence changed.
Overview assess(Model& model, const Options& options, std::vector<uint32_t>& changed);

}  // namespace multiraft::placement
