#include "keyspace/history/span_sweep.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/backoff.h"
#include "base/coverage.h"
#include "keyspace/history/cut_round.h"

namespace multiraft::keyspace {
namespace {

constexpr int64_t kFirstRepairPauseNs = 2 * env::kMillisecond;
constexpr int64_t kRepairPauseNsMax = 50 * env::kMillisecond;

/// Chooses the ranges that a round names, and the nodes that it asks about each.
class RoundListing {
 public:
  RoundListing(const RangeCaller& ranges, RangeLedger& ledger) : ranges_(ranges), ledger_(ledger) {}

  /// The registry may lag behind the ledger, and the other way round.
  void add_ranges_of(const KeySpan& keys) {
    for (service::KeyRange& range :
         ranges_of_span(ranges_.service.ranges(), keys.start, keys.end)) {
      const Span own = span_of(range).intersection(ledger_.keys());
      if (own.is_empty()) continue;
      Listed& listed = add(range.id, range.version, own);
      for (const service::MemberAddress& member : ranges_.service.members_of(range.id)) {
        listed.nodes.insert(member.node);
      }
    }
    for (auto at = ledger_.leader_from(keys.start);
         at != ledger_.leaders().end() && Span(keys).ends_after(at->first); ++at) {
      add_led(at->second->leader.range);
    }
  }

  void add_led(GroupId id) {
    const service::RangeReport& leader = ledger_.find(id)->leader;
    Listed& listed = add(id, leader.version, span_of(leader));
    for (const ReplicaId voter : leader.voters) listed.nodes.insert(voter.node());
  }

  RangesByNode by_node(const std::function<kv::Revision(const KeySpan&)>& since) const {
    RangesByNode nodes;
    for (const auto& [id, listed] : listed_) {
      const service::CutRequest::Range asked =
          since ? service::CutRequest::Range{id, true, listed.version, since(listed.keys)}
                : service::CutRequest::Range{id};
      for (const NodeId node : listed.nodes) nodes[node].push_back(asked);
    }
    for (const auto& each : nodes) ledger_.add_node(each.first);
    if (ledger_.is_incremental()) {
      for (const auto& each : ledger_.nodes()) nodes[each.first];
    }
    return nodes;
  }

 private:
  struct Listed {
    uint64_t version = 0;
    KeySpan keys;
    std::set<NodeId> nodes;
  };

  Listed& add(GroupId id, uint64_t version, Span keys) {
    const auto [at, is_new] = listed_.try_emplace(id);
    Listed& listed = at->second;
    if (is_new || version > listed.version) {
      listed.version = version;
      listed.keys = {std::string(keys.start), std::string(keys.end)};
    }
    if (const RangeLedger::Range* const known = is_new ? ledger_.find(id) : nullptr) {
      for (const RangeLedger::Witness& each : known->witnesses) {
        listed.nodes.insert(each.replica.node());
        if (each.leader) listed.nodes.insert(each.leader);
      }
    }
    return listed;
  }

  const RangeCaller& ranges_;
  RangeLedger& ledger_;
  std::map<GroupId, Listed> listed_;
};

/// A response to a round that is not incremental replaces all earlier ones of its node, so such a
/// round must name all ranges.
RoundListing first_listing(const RangeCaller& ranges, RangeLedger& ledger) {
  RoundListing listing(ranges, ledger);
  if (!ledger.is_incremental()) listing.add_ranges_of(ledger.keys());
  for (const GroupId id : ledger.restless()) listing.add_led(id);
  return listing;
}

service::CutRequest request_for(service::CutRequest request, const RangeLedger& ledger, NodeId node,
                                std::vector<service::CutRequest::Range> listed) {
  request.ranges = std::move(listed);
  if (ledger.is_incremental()) request.awake_since = ledger.nodes().at(node).mark;
  return request;
}

class Sweeping : public std::enable_shared_from_this<Sweeping> {
 public:
  Sweeping(RangeCaller& ranges, std::shared_ptr<RangeLedger> ledger, SpanSweep sweep,
           Callback<void(SpanSweep::Outcome)> done)
      : ranges_(ranges),
        ledger_(std::move(ledger)),
        sweep_(std::move(sweep)),
        done_(std::move(done)),
        open_{ledger_->keys()} {}

  void send_round() {
    RoundListing listing = first_listing(ranges_, *ledger_);
    if (first_round_ != 0 && ledger_->is_incremental()) {
      for (const KeySpan& gap : open_) listing.add_ranges_of(gap);
    }
    RangesByNode nodes = listing.by_node(sweep_.since);
    round_ = ledger_->begin_round();
    if (first_round_ == 0) first_round_ = round_;
    awaited_ = nodes.size();
    has_progress_ = has_lost_response_ = false;
    if (nodes.empty()) return ranges_.later(0, [self = shared_from_this()] { self->finish(); });
    for (auto& [node, listed] : nodes) {
      const size_t count =
          ledger_->is_incremental() ? ranges_.service.ranges().count() : listed.size();
      const bool is_silent = node != ranges_.service.node() && ranges_.peers.is_silent(node);
      ask_for_round(ranges_, node, request_for(sweep_.request, *ledger_, node, std::move(listed)),
                    count,
                    [self = shared_from_this(), from = node,
                     is_silent](std::optional<service::RoundReports> reports) {
                      self->has_lost_response_ |= !reports && !is_silent;
                      self->take(from, std::move(reports));
                    });
    }
  }

 private:
  /// A response that comes after the end still goes into the ledger, or the slowest node would have
  /// to report all of its replicas each time.
  void take(NodeId node, std::optional<service::RoundReports> reports) {
    if (reports) ledger_->take(node, round_, std::move(*reports));
    if (!done_) return;
    if (reports && round_ == first_round_ && node != ranges_.service.node()) {
      outcome_.round_trip_ns = std::max<int64_t>(ranges_.clock.now() - began_, 1);
    }
    const bool is_last = --awaited_ == 0;
    if (is_last || !sweep_.awaits_all_nodes) advance(/*stops_at_gap=*/!is_last);
    if (outcome_.has_failed || open_.empty()) return finish();
    if (!is_last) return;
    // The first response may only have named the members that the registry lacks.
    const bool may_repeat =
        ranges_.clock.now() - began_ < sweep_.repair_ns ||
        (round_ == first_round_ && !has_lost_response_) ||
        (has_progress_ && sweep_.request.stage == service::CutRequest::Stage::kSurvey);
    if (!may_repeat || ranges_.is_stopped()) return finish();
    MR_COVERAGE("cut: a range is repeated alone");
    ranges_.later(pauses_.next_ns(), [self = shared_from_this()] { self->send_round(); });
  }

  /// While responses arrive, only the first gap is worth a look, so that each key is visited about
  /// once however many nodes there are.
  void advance(bool stops_at_gap) {
    std::deque<KeySpan> left;
    while (!open_.empty() && !outcome_.has_failed && (!stops_at_gap || left.empty())) {
      const KeySpan gap = std::move(open_.front());
      open_.pop_front();
      walk(gap, stops_at_gap, left);
    }
    open_.insert(open_.begin(), left.begin(), left.end());
  }

  /// Appends the keys of `gap` that do not pass to `left`.
  void walk(Span gap, bool stops_at_gap, std::deque<KeySpan>& left) {
    const auto leave = [&left](std::string_view start, std::string_view end) {
      if (left.empty() || left.back().end != start) left.push_back({std::string(start), {}});
      left.back().end = end;
    };
    std::string_view key = gap.start;
    for (auto at = ledger_->leader_from(key);
         at != ledger_->leaders().end() && gap.ends_after(at->first); ++at) {
      const RangeLedger::Range& range = *at->second;
      const Span keys = span_of(range.leader).intersection(gap);
      if (keys.start != key && stops_at_gap) break;
      if (keys.start != key) leave(key, keys.start);
      const SpanSweep::Verdict verdict = ledger_->is_current(range, first_round_)
                                             ? sweep_.visit(range, keys, first_round_)
                                             : SpanSweep::Verdict::kOpen;
      outcome_.has_failed = verdict == SpanSweep::Verdict::kFailed;
      key = keys.start;
      if (verdict == SpanSweep::Verdict::kPassed) {
        has_progress_ = true;
      } else if (stops_at_gap || outcome_.has_failed) {
        break;
      } else {
        leave(keys.start, keys.end);
      }
      if (keys.end == gap.end) return;
      key = keys.end;
    }
    leave(key, gap.end);
  }

  void finish() {
    if (!open_.empty()) outcome_.gap = open_.front().start;
    // These functions may own the caller, and late responses own this object.
    sweep_.visit = nullptr;
    sweep_.since = nullptr;
    std::exchange(done_, nullptr)(std::move(outcome_));
  }

  RangeCaller& ranges_;
  const std::shared_ptr<RangeLedger> ledger_;
  SpanSweep sweep_;
  Callback<void(SpanSweep::Outcome)> done_;
  const env::MonotonicTime began_ = ranges_.clock.now();
  std::deque<KeySpan> open_;  ///< Ascending.
  SpanSweep::Outcome outcome_;
  Backoff pauses_{kFirstRepairPauseNs, kRepairPauseNsMax};
  uint64_t first_round_ = 0;
  // -- The current round. The next one begins only after all of its responses.
  uint64_t round_ = 0;
  size_t awaited_ = 0;
  bool has_progress_ = false;
  bool has_lost_response_ = false;
};

}  // namespace

void sweep_span(RangeCaller& ranges, std::shared_ptr<RangeLedger> ledger, SpanSweep sweep,
                Callback<void(SpanSweep::Outcome)> done) {
  std::make_shared<Sweeping>(ranges, std::move(ledger), std::move(sweep), std::move(done))
      ->send_round();
}

void tell_span(RangeCaller& ranges, RangeLedger& ledger, const service::CutRequest& request) {
  for (auto& [node, listed] : first_listing(ranges, ledger).by_node(nullptr)) {
    ask_for_round(ranges, node, request_for(request, ledger, node, std::move(listed)), 0,
                  [](const std::optional<service::RoundReports>&) {});
  }
}

}  // namespace multiraft::keyspace
