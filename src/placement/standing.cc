#include "placement/standing.h"

#include <set>

#include "base/assert.h"
#include "placement/model.h"

namespace multiraft::placement {
namespace {

constexpr uint64_t kMinuteMs = 60'000;
/// A disk is slow if it needs this many times the median for this long. Below the second number a
/// delay harms nobody.
constexpr uint64_t kSlowFactor = 10;
constexpr uint64_t kSlowSyncUsMin = 10'000;
constexpr uint64_t kSlowAfterMs = kMinuteMs;
/// Slow syncs that are further apart are single events.
constexpr uint64_t kSlowGapMs = 15'000;
/// A node on probation receives nothing: for a minute after its first silence, and twice as long
/// each time. If its replicas had been replaced, it receives no replicas for half an hour at least:
/// they would probably have to be replaced again. Silences are forgotten after some hours without a
/// new one.
constexpr uint64_t kProbationMs = kMinuteMs;
constexpr uint64_t kProbationOfDeadMs = 30 * kMinuteMs;
constexpr uint32_t kProbationDoublingsMax = 6;
constexpr uint64_t kForgiveAfterMs = 240 * kMinuteMs;

/// A node is saturated if it uses this much of its processors for this long.
constexpr uint32_t kSaturatedPercent = 90;
constexpr uint64_t kSaturatedAfterMs = kMinuteMs;

/// A node is busy if its load exceeds the mean by this factor.
constexpr double kBusyFactor = 1.1;

uint64_t median_sync_us(const std::vector<NodeState>& nodes) {
  std::vector<uint64_t> all;
  for (const NodeState& node : nodes) {
    if (node.is_known && node.facts.silent_since_ms == 0 && node.facts.sync_us_p99 > 0) {
      all.push_back(node.facts.sync_us_p99);
    }
  }
  if (all.empty()) return 0;
  const auto middle = all.begin() + static_cast<ptrdiff_t>((all.size() - 1) / 2);
  std::nth_element(all.begin(), middle, all.end());
  return *middle;
}

bool is_slow(const NodeState& node) {
  const NodeHistory& history = node.history;
  return node.facts.stalled || history.slow_until_ms - history.slow_since_ms >= kSlowAfterMs;
}

/// A report without syncs says nothing about the disk, so a short pause of the writes ends nothing.
void remember_syncs(NodeState& node, uint64_t slow_us, uint64_t now_ms) {
  NodeHistory& history = node.history;
  if (node.facts.sync_us_p99 > slow_us) {
    if (history.slow_since_ms == 0) history.slow_since_ms = now_ms;
    history.slow_until_ms = now_ms;
    history.slow_sync_us = node.facts.sync_us_p99;
  } else if (node.facts.sync_us_p99 != 0 || now_ms - history.slow_until_ms >= kSlowGapMs) {
    history.slow_since_ms = history.slow_until_ms = 0;
  }
}

bool is_on_probation(const NodeHistory& history, uint64_t first_ms, uint64_t now_ms) {
  if (history.silences == 0) return false;
  const uint32_t doublings = std::min(history.silences - 1, kProbationDoublingsMax);
  return now_ms - history.returned_ms < first_ms << doublings;
}

bool is_dead(const Node& facts, const Options& options, uint64_t now_ms) {
  return facts.silent_since_ms != 0 && now_ms - facts.silent_since_ms >= options.dead_after_ms;
}

void remember(NodeState& node, const Options& options, uint64_t slow_us, uint64_t now_ms) {
  NodeHistory& history = node.history;
  const bool is_silent = node.facts.silent_since_ms != 0;
  if (!is_silent && now_ms - history.returned_ms >= kForgiveAfterMs) {
    history.silences = 0;
    history.has_died = false;
  }
  if (is_silent && !history.was_silent) ++history.silences;
  if (!is_silent && history.was_silent) history.returned_ms = now_ms;
  history.was_silent = is_silent;
  if (!is_silent) history.is_given_up = false;
  if (is_dead(node.facts, options, now_ms)) history.has_died = true;

  remember_syncs(node, slow_us, now_ms);
  if (is_silent || node.facts.cpu_percent < kSaturatedPercent) {
    history.saturated_since_ms = 0;
  } else if (history.saturated_since_ms == 0) {
    history.saturated_since_ms = now_ms;
  }
  const uint64_t present = node.data_bytes - node.incoming_bytes + node.outgoing_bytes;
  history.garbage.observe(now_ms,
                          node.facts.store_bytes - std::min(node.facts.store_bytes, present));
}

Standing judge(const NodeState& node, const Options& options, uint64_t now_ms) {
  Standing standing;
  const Node& facts = node.facts;
  standing.is_silent = facts.silent_since_ms != 0;
  if (is_dead(facts, options, now_ms)) {
    standing.presence = Presence::kDead;
  } else if (facts.leaving) {
    standing.presence = Presence::kDeparting;
  }
  Refusal both = Refusal::kNone;
  if (facts.leaving) {
    both = Refusal::kLeaving;
  } else if (standing.is_silent) {
    both = Refusal::kSilent;
  } else if (!node.is_known || facts.disk_total_bytes == 0) {
    both = Refusal::kUnknown;
  } else if (is_slow(node)) {
    both = Refusal::kSlow;
  } else if (is_on_probation(node.history, kProbationMs, now_ms)) {
    both = Refusal::kReturned;
  }
  standing.replicas = standing.leaders = both;
  if (both == Refusal::kNone && facts.draining) {
    standing.replicas = standing.leaders = Refusal::kDraining;
  } else if (both == Refusal::kNone && node.is_full()) {
    standing.replicas = Refusal::kDiskFull;
    if (facts.disk_low) standing.leaders = Refusal::kDiskFull;
  } else if (both == Refusal::kNone && node.history.has_died &&
             is_on_probation(node.history, kProbationOfDeadMs, now_ms)) {
    standing.replicas = Refusal::kReturned;
  }
  standing.gives_up_leaders = !standing.is_silent && (facts.leaving || facts.draining);
  const uint64_t saturated_ms = node.history.saturated_since_ms;
  standing.is_saturated = saturated_ms != 0 && now_ms - saturated_ms >= kSaturatedAfterMs;
  return standing;
}

/// Slow nodes give up their leaderships, the slowest first and only a few at a time. If many nodes
/// are slow, they are not the cause, and the other nodes would only become slow too.
void relieve_slow_nodes(Model& model, uint32_t nodes) {
  std::vector<std::pair<uint64_t, NodeIndex>> slow;
  for (NodeIndex i = 0; i < model.nodes().size(); ++i) {
    const NodeState& node = model.nodes()[i];
    if (node.standing.leaders != Refusal::kSlow) continue;
    slow.emplace_back(node.facts.stalled ? UINT64_MAX : node.history.slow_sync_us, i);
  }
  std::sort(slow.rbegin(), slow.rend());
  slow.resize(std::min<size_t>(slow.size(), std::max<uint32_t>(1, nodes / 10)));
  for (const auto& [sync_us, index] : slow) model.node(index).standing.gives_up_leaders = true;
}

uint32_t count_zones(const std::vector<NodeState>& nodes) {
  std::set<uint64_t> zones;
  for (const NodeState& node : nodes) {
    if (!node.facts.id || node.standing.presence != Presence::kLive) continue;
    // The zone is the same for every rule.
    if (node.sites.front().zone != 0) zones.insert(node.sites.front().zone);
  }
  return static_cast<uint32_t>(zones.size());
}

}  // namespace

std::string_view refusal_text(Refusal refusal) {
  switch (refusal) {
    case Refusal::kNone:
      return "";
    case Refusal::kUnknown:
      return "it has not reported its disk";
    case Refusal::kSilent:
      return "it is unreachable";
    case Refusal::kReturned:
      return "it was unreachable recently";
    case Refusal::kLeaving:
      return "it is leaving the cluster";
    case Refusal::kDraining:
      return "it is drained";
    case Refusal::kSlow:
      return "its disk is slow";
    case Refusal::kDiskFull:
      return "its disk is nearly full";
  }
  MR_UNREACHABLE("a refusal without a text");
}

void RecentMinimum::observe(uint64_t now_ms, uint64_t value) {
  if (window_began_ms_ == 0) window_began_ms_ = now_ms;
  if (now_ms - window_began_ms_ >= kWindowMs) {
    previous_ = current_;
    current_ = UINT64_MAX;
    window_began_ms_ = now_ms;
  }
  current_ = std::min(current_, value);
}

Overview assess(Model& model, const Options& options, std::vector<uint32_t>& changed) {
  const uint64_t now_ms = model.now_ms();
  const uint64_t slow_us = std::max(kSlowFactor * median_sync_us(model.nodes()), kSlowSyncUsMin);
  Overview overview;
  uint64_t load = 0;
  uint32_t may_lead = 0;
  for (NodeIndex i = 0; i < model.nodes().size(); ++i) {
    NodeState& node = model.node(i);
    if (!node.facts.id) continue;
    // A node known only as a member of ranges counts as silent since its first mention.
    if (!node.is_known && node.facts.silent_since_ms == 0) node.facts.silent_since_ms = now_ms;
    remember(node, options, slow_us, now_ms);
    const Standing standing = judge(node, options, now_ms);
    if (standing.presence != node.standing.presence) changed.push_back(i);
    node.standing = standing;

    load += node.load;
    if (standing.leaders == Refusal::kNone) ++may_lead;
    overview.replicas_max = std::max<uint64_t>(overview.replicas_max, node.held.size());
    if (node.facts.leaving) continue;
    ++overview.nodes;
    if (standing.is_silent) ++overview.silent;
    if (node.history.is_given_up) ++overview.given_up;
    if (!standing.is_silent && node.facts.disk_total_bytes == 0) ++overview.without_facts;
  }
  overview.zones = count_zones(model.nodes());
  relieve_slow_nodes(model, overview.nodes);
  overview.load_mean = static_cast<double>(load) / std::max<uint32_t>(1, may_lead);
  for (NodeIndex i = 0; i < model.nodes().size(); ++i) {
    NodeState& node = model.node(i);
    const bool is_busy = static_cast<double>(node.load) > kBusyFactor * overview.load_mean;
    uint64_t& since_ms = node.history.busy_since_ms;
    since_ms = !is_busy ? 0 : since_ms == 0 ? now_ms : since_ms;
  }
  return overview;
}

}  // namespace multiraft::placement
