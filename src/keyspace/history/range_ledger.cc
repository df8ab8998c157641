#include "keyspace/history/range_ledger.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <vector>

namespace multiraft::keyspace {
namespace {

bool is_newer_claim(const service::RangeReport& a, const service::RangeReport& b) {
  return std::tie(a.version, a.term) > std::tie(b.version, b.term);
}

}  // namespace

size_t RangeLedger::memory_bytes() const {
  constexpr size_t kIndexBytes = 128;
  return ranges_.size() * (sizeof(Range) + kIndexBytes) + 3 * boundary_bytes_;
}

void RangeLedger::take(NodeId node, uint64_t round, service::RoundReports reports) {
  Node& sender = nodes_[node];
  if (round < sender.round) return;
  const bool has_reported = sender.round != 0;
  sender = {round, reports.mark};
  if (reports.replaces_earlier && has_reported) {
    absl::erase_if(ranges_, [&](auto& each) {
      forget(node, each.second);
      return each.second.witnesses.empty();
    });
  }
  for (service::RangeReport& report : reports.reports) {
    const GroupId id = report.range;
    Range& range = ranges_[id];
    forget(node, range);
    if (!report.replica || report.replica.node() != node) {
      if (range.witnesses.empty()) ranges_.erase(id);
      continue;
    }
    range.witnesses.push_back({report.replica, report.term, report.leader});
    if (report.leader) add_node(report.leader);
    for (const ReplicaId voter : report.voters) add_node(voter.node());
    if (report.state != service::RangeReport::State::kFollows)
      claim(range, std::move(report), round);
  }
}

void RangeLedger::forget(NodeId node, Range& range) {
  const auto own = std::ranges::find(range.witnesses, node,
                                     [](const Witness& each) { return each.replica.node(); });
  if (own != range.witnesses.end()) range.witnesses.erase(own);
  if (range.is_led() && range.leader.replica.node() == node) drop_claim(range);
}

void RangeLedger::drop_claim(Range& range) {
  leaders_.erase(range.leader.start);
  restless_.erase(range.leader.range);
  boundary_bytes_ -= range.leader.start.size();
  range.leader = {};
}

/// A claim that loses is not kept. If the winner withdraws, its keys are a gap, for which the next
/// round asks.
void RangeLedger::claim(Range& range, service::RangeReport report, uint64_t round) {
  if (range.is_led() && !is_newer_claim(report, range.leader)) return;
  if (range.is_led()) drop_claim(range);
  std::vector<Range*> rivals;
  for (auto at = leader_from(report.start);
       at != leaders_.end() && span_of(report).ends_after(at->first); ++at) {
    if (!is_newer_claim(report, at->second->leader)) return;
    rivals.push_back(at->second);
  }
  for (Range* const rival : rivals) drop_claim(*rival);
  if (report.state != service::RangeReport::State::kIdle) restless_.insert(report.range);
  boundary_bytes_ += report.start.size();
  leaders_.emplace(report.start, &range);
  range.leader = std::move(report);
  range.round = round;
}

RangeLedger::Leaders::const_iterator RangeLedger::leader_from(std::string_view key) const {
  const auto after = leaders_.upper_bound(key);
  if (after == leaders_.begin()) return after;
  return span_of(std::prev(after)->second->leader).contains(key) ? std::prev(after) : after;
}

const RangeLedger::Range* RangeLedger::find(GroupId range) const {
  const auto found = ranges_.find(range);
  return found == ranges_.end() ? nullptr : &found->second;
}

bool RangeLedger::has_responded(NodeId node, uint64_t round) const {
  return nodes_.at(node).round >= round;
}

bool RangeLedger::is_current(const Range& range, uint64_t round) const {
  return range.round >= round || (range.leader.state == service::RangeReport::State::kIdle &&
                                  has_responded(range.leader.replica.node(), round));
}

bool RangeLedger::is_confirmed(const Range& range, uint64_t round) const {
  const service::RangeReport& report = range.leader;
  const auto has_majority = [&](const std::vector<ReplicaId>& voters) {
    const auto confirms = [&](const Witness& each) {
      return each.term <= report.term && std::ranges::contains(voters, each.replica) &&
             has_responded(each.replica.node(), round);
    };
    return std::cmp_greater(2 * std::ranges::count_if(range.witnesses, confirms), voters.size());
  };
  if (!has_majority(report.voters)) return false;
  return report.outgoing_voters.empty() || has_majority(report.outgoing_voters);
}

}  // namespace multiraft::keyspace
