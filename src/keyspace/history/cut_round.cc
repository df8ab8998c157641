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

/// The leaders end the transactions themselves, which saves a round trip to the cut's coordinator.
void take_part_here(RangeCaller& ranges, service::CutRequest request,
                    Callback<void(service::RoundReports)> done) {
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

void ask_for_round(RangeCaller& ranges, NodeId node, service::CutRequest request,
                   size_t range_count, Callback<void(std::optional<service::RoundReports>)> done) {
  using Reports = std::optional<service::RoundReports>;
  const auto once = [waiting = std::make_shared<decltype(done)>(std::move(done))](Reports reports) {
    if (*waiting) std::exchange(*waiting, nullptr)(std::move(reports));
  };
  const bool is_here = node == ranges.service.node();
  const bool is_away = ranges.is_stopped() || (is_here ? ranges.service.range_history() == nullptr
                                                       : ranges.peers.is_silent(node));
  const int64_t timeout_ns =
      request.hold_ns + kCutResponseNs + static_cast<int64_t>(range_count) * kCutResponseNsPerRange;
  // This also ends the round if the router stops, or another worker of this node hangs.
  ranges.later(is_away ? 0 : ranges.peers.time_limit_ns(timeout_ns, 2),
               [once] { once(std::nullopt); });
  if (is_away) return;
  if (is_here) {
    return take_part_here(ranges, std::move(request), [&ranges, once](service::RoundReports own) {
      ranges.executor.post(
          [once, reports = std::move(own)]() mutable { once(std::move(reports)); });
    });
  }
  CallPayload payload(encode_cut_request(request),
                      with_tagged({}, CallTag::kCutWait, request.waited_ns));
  ranges.peers.ask(
      node, std::move(payload), timeout_ns,
      [once, is_incremental = request.awake_since.has_value()](const Result<CallPayload>& answer) {
        if (!answer) return once(std::nullopt);
        if (is_incremental) return once(decode_round_reports(answer->body.view()));
        std::optional<RangeReports> reports = decode_cut_reports(answer->body.view());
        once(reports ? Reports(service::RoundReports{std::move(*reports)}) : std::nullopt);
      });
}

void serve_cut_round(RangeCaller& ranges, const CallPayload& request,
                     Callback<void(Result<CallPayload>)> done) {
  std::optional<service::CutRequest> decoded = decode_cut_request(request.body.view());
  if (!decoded || !read_tagged(request.tags, CallTag::kCutWait, decoded->waited_ns) ||
      decoded->waited_ns < 0 || ranges.service.range_history() == nullptr) {
    return done(Status(StatusCode::kInvalidArgument, "the request for a cut is malformed"));
  }
  const bool is_incremental = decoded->awake_since.has_value();
  take_part_here(ranges, std::move(*decoded),
                 [is_incremental, done = std::move(done)](service::RoundReports round) mutable {
                   done(CallPayload(is_incremental ? encode_round_reports(std::move(round))
                                                   : encode_cut_reports(round.reports)));
                 });
}

}  // namespace multiraft::keyspace
