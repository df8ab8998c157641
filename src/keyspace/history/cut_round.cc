#include "keyspace/history/cut_round.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <tuple>
#include <utility>

#include "base/span.h"
#include "base/tagged_fields.h"
#include "keyspace/history/cut_messages.h"

namespace multiraft::keyspace {
namespace {

/// How long a nearby node may take besides the wait that the request allows, and for each range.
constexpr int64_t kCutResponseNs = env::kSecond;
constexpr int64_t kCutResponseNsPerRange = 100'000;
constexpr size_t kRangesListedAtOnce = 64;

class Gathering {
 public:
  Gathering(size_t nodes, Callback<bool(const RangeReports&)> is_enough,
            Callback<void(RangeReports)> done)
      : open_(nodes), is_enough_(std::move(is_enough)), done_(std::move(done)) {}

  void take(RangeReports reports) {
    if (!done_) return;
    const bool has_news = !reports.empty();
    std::ranges::move(reports, std::back_inserter(reports_));
    if (--open_ > 0 && !(has_news && is_enough_ && is_enough_(reports_))) return;
    end();
  }
  void end() {
    is_enough_ = nullptr;
    if (done_) std::exchange(done_, nullptr)(std::move(reports_));
  }

 private:
  size_t open_;
  Callback<bool(const RangeReports&)> is_enough_;
  Callback<void(RangeReports)> done_;
  RangeReports reports_;
};

/// The leaders end the transactions themselves, which saves a round trip to the cut's coordinator.
void take_part_here(RangeCaller& ranges, service::CutRequest request,
                    Callback<void(RangeReports)> done) {
  request.end_blockers = [&ranges](std::vector<service::Blocker> blockers) {
    ranges.blockers.end(std::move(blockers));
  };
  ranges.service.range_history()->take_part(std::move(request), std::move(done));
}

}  // namespace

std::vector<service::KeyRange> ranges_of_span(const service::RangeDirectory& directory,
                                              const std::string& start, const std::string& end) {
  std::vector<service::KeyRange> all;
  for (std::string from = start;; from = all.back().end) {
    std::vector<service::KeyRange> page = directory.list(from, kRangesListedAtOnce);
    if (page.empty()) return all;
    for (service::KeyRange& range : page) {
      const bool is_last = !ends_before(range.end, end);
      all.push_back(std::move(range));
      if (is_last) return all;
    }
  }
}

RangesByNode replicas_of_span(const service::Service& service, const std::string& start,
                              const std::string& end) {
  RangesByNode nodes;
  for (const service::KeyRange& range : ranges_of_span(service.ranges(), start, end)) {
    for (const service::MemberAddress& member : service.members_of(range.id)) {
      nodes[member.node].push_back({range.id});
    }
  }
  return nodes;
}

std::vector<const service::RangeReport*> leaders_among(const RangeReports& reports) {
  std::vector<const service::RangeReport*> all;
  for (const service::RangeReport& report : reports) {
    if (report.state != service::RangeReport::State::kFollows) all.push_back(&report);
  }
  std::ranges::stable_sort(all, [](const auto* a, const auto* b) { return a->start < b->start; });
  std::vector<const service::RangeReport*> leaders;
  for (const service::RangeReport* next : all) {
    const service::RangeReport* const last = leaders.empty() ? nullptr : leaders.back();
    if (last == nullptr || !span_of(*last).ends_after(next->start)) {
      leaders.push_back(next);
    } else if (std::tie(next->version, next->term) > std::tie(last->version, last->term)) {
      leaders.back() = next;
    }
  }
  return leaders;
}

std::optional<std::string> first_gap(const std::vector<const service::RangeReport*>& leaders,
                                     const std::string& start, const std::string& end) {
  const std::string* next = &start;
  for (const service::RangeReport* leader : leaders) {
    if (leader->start != *next) break;
    if (leader->end == end) return std::nullopt;
    next = &leader->end;
  }
  return *next;
}

void run_cut_round(RangeCaller& ranges, const service::CutRequest& request, RangesByNode nodes,
                   Callback<bool(const RangeReports&)> is_enough,
                   Callback<void(RangeReports)> done) {
  service::RangeHistory* const here = ranges.service.range_history();
  std::erase_if(nodes, [&](const auto& each) {
    const bool is_here = each.first == ranges.service.node();
    return ranges.is_stopped() || (is_here ? here == nullptr : ranges.peers.is_silent(each.first));
  });
  const auto all = std::make_shared<Gathering>(nodes.size(), std::move(is_enough), std::move(done));
  int64_t ranges_max = 0;
  for (const auto& node : nodes)
    ranges_max = std::max<int64_t>(ranges_max, std::ssize(node.second));
  const int64_t timeout_ns = request.hold_ns + kCutResponseNs + ranges_max * kCutResponseNsPerRange;
  // This also ends the round if the router stops, or another worker of this node hangs.
  ranges.later(nodes.empty() ? 0 : ranges.peers.time_limit_ns(timeout_ns, 2),
               [all] { all->end(); });
  for (auto& node : nodes) {
    service::CutRequest part = request;
    part.ranges = std::move(node.second);
    if (node.first == ranges.service.node()) {
      take_part_here(ranges, std::move(part),
                     [all](RangeReports own) { all->take(std::move(own)); });
      continue;
    }
    CallPayload payload(encode_cut_request(part),
                        with_tagged({}, CallTag::kCutWait, part.waited_ns));
    ranges.peers.ask(node.first, std::move(payload), timeout_ns,
                     [all](const Result<CallPayload>& answer) {
                       std::optional<RangeReports> reports;
                       if (answer) reports = decode_cut_reports(answer->body.view());
                       all->take(std::move(reports).value_or(RangeReports()));
                     });
  }
}

void serve_cut_round(RangeCaller& ranges, const CallPayload& request,
                     Callback<void(Result<CallPayload>)> done) {
  std::optional<service::CutRequest> decoded = decode_cut_request(request.body.view());
  if (!decoded || !read_tagged(request.tags, CallTag::kCutWait, decoded->waited_ns) ||
      decoded->waited_ns < 0 || ranges.service.range_history() == nullptr) {
    return done(Status(StatusCode::kInvalidArgument, "the request for a cut is malformed"));
  }
  take_part_here(ranges, std::move(*decoded),
                 [done = std::move(done)](const RangeReports& reports) mutable {
                   done(CallPayload(encode_cut_reports(reports)));
                 });
}

}  // namespace multiraft::keyspace
