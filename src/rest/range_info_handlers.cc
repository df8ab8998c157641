// Describes ranges: their borders, members and leaders.

#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

#include "api/text.h"
#include "api/transaction_body.h"
#include "base/limits.h"
#include "keyspace/txn/transactions.h"
#include "responses/top_ranges.h"
#include "responses/writer.h"
#include "rest/handlers.h"
#include "rest/key_bounds.h"
#include "rest/listing.h"
#include "rest/snapshot_cuts.h"
#include "service/authorization.h"

namespace multiraft::rest {
namespace {

constexpr uint64_t kRangesPageDefault = 100;
constexpr uint64_t kRangesPageMax = cluster::MeasurementsQuery::kRangesMax;
constexpr uint64_t kTopRangesDefault = 10;
/// The list and the response have a copy each, and JSON takes up to six bytes for each byte.
constexpr size_t kBoundaryCopies = 8;
constexpr int64_t kCutPauseNs = 500 * env::kMillisecond;
constexpr int kCutPausesMax = 20;

/// The memory for a range and `copies` of its boundaries.
size_t bytes_of_range(const service::KeyRange& range, size_t copies) {
  return limits::kKiB + copies * (range.start.size() + range.end.size());
}

/// Holds the memory of a request. Otherwise it responds and returns false. A request that is alone
/// gets its memory, however many ranges there are.
bool hold_range_bytes(http::Exchange& exchange, size_t bytes, bool has_changed) {
  if (exchange.hold(std::min(bytes, exchange.budget()->total() / 2))) return true;
  fill_no_room(exchange, /*only_read=*/!has_changed);
  exchange.finish();
  return false;
}

bool hold_ranges(http::Exchange& exchange, const std::vector<service::KeyRange>& ranges,
                 size_t copies, bool has_changed) {
  size_t bytes = 0;
  for (const service::KeyRange& range : ranges) bytes += bytes_of_range(range, copies);
  return hold_range_bytes(exchange, bytes, has_changed);
}

/// Finds the members and the leaders of the ranges, from the reports of the nodes as far as those
/// name them. The measurements then take one call to each leader.
class RangeList : public std::enable_shared_from_this<RangeList> {
 public:
  /// `page` has the fields of the response besides its ranges.
  RangeList(http::ExchangePtr exchange, std::vector<service::KeyRange> ranges,
            responses::Ranges page = {})
      : service_(context_of(*exchange).service),
        exchange_(std::move(exchange)),
        ranges_(std::move(ranges)),
        page_(std::move(page)) {}

  /// Like next(), but also asks the leaders for their measurements. Leaves out the ranges without a
  /// member on `node`, unless that is 0.
  void start_with_stats(NodeId node) {
    with_stats_ = true;
    only_on_ = node;
    next();
  }
  /// Like next(), for new ranges: gives this node a moment to hear from their leaders.
  void start_awaiting_leaders(Forwarder& timer) {
    timer_ = &timer;
    next();
  }
  void next() {
    if (exchange_->is_abandoned()) return;
    const bool is_after_split = timer_ != nullptr;
    if (!std::exchange(is_held_, true) &&
        !hold_ranges(*exchange_, ranges_, kBoundaryCopies, is_after_split)) {
      return;
    }
    if (described_ == ranges_.size()) return measure();
    // A new range is awaited alone, because the next ones are elected meanwhile.
    const size_t count = is_after_split ? 1 : std::min(ranges_.size() - described_, kLookupsAtOnce);
    found_.assign(count, {});
    awaited_ = count;
    for (size_t i = 0; i < count; ++i) {
      service_.group_info(
          ranges_[described_ + i].id,
          [self = shared_from_this(), i](const service::Reply<service::GroupInfo>& reply) {
            if (reply.is_ok() && !reply.value().leader && self->again_later()) return;
            if (reply.is_ok()) self->found_[i] = reply.value();
            if (--self->awaited_ > 0) return;
            for (const service::GroupInfo& group : self->found_) self->describe(group);
            self->next();
          });
    }
  }

 private:
  static constexpr size_t kLookupsAtOnce = 256;
  static constexpr int kPausesMax = 100;
  static constexpr int64_t kPauseNs = 20 * env::kMillisecond;

  bool again_later() {
    if (timer_ == nullptr || ++pauses_ > kPausesMax) return false;
    timer_->after(kPauseNs, [self = shared_from_this()] { self->next(); });
    return true;
  }
  void describe(const service::GroupInfo& group) {
    const service::KeyRange& range = ranges_[described_++];
    const auto is_there = [this](const service::MemberInfo& m) { return m.id == only_on_; };
    if (!only_on_ || std::ranges::any_of(group.members, is_there)) {
      places_[range.id] = page_.ranges.size();
      page_.ranges.push_back(range_response(range, group));
      if (with_stats_ && group.leader) led_by_[group.leader].push_back(range.id);
    }
  }
  void measure() {
    if (led_by_.empty()) return respond();
    unanswered_ = led_by_.size();
    for (auto& [leader, ranges] : led_by_) {
      service_.administration().measure_ranges(
          leader, std::move(ranges),
          [self = shared_from_this()](const Result<service::Measurements>& measured) {
            if (measured) self->add(*measured);
            if (--self->unanswered_ == 0) self->respond();
          });
    }
  }
  void add(const service::Measurements& measured) {
    for (const auto& [id, stats] : measured) {
      const auto place = places_.find(id);
      if (place != places_.end()) add_measurements(stats, page_.ranges[place->second]);
    }
  }
  void respond() {
    if (!exchange_->is_abandoned()) send_json(*exchange_, responses::body_text(page_));
  }

  service::Service& service_;
  const http::ExchangePtr exchange_;
  const std::vector<service::KeyRange> ranges_;
  responses::Ranges page_;
  std::map<GroupId, size_t> places_;  ///< Where each range is in `page_`.
  std::map<NodeId, std::vector<GroupId>> led_by_;
  size_t described_ = 0;
  std::vector<service::GroupInfo> found_;  ///< For the next ranges.
  size_t awaited_ = 0;
  size_t unanswered_ = 0;
  bool is_held_ = false;
  bool with_stats_ = false;
  NodeId only_on_;
  Forwarder* timer_ = nullptr;  ///< Null: leaders are not awaited.
  int pauses_ = 0;
};

/// Sets `choice` if the query names a numbered page. Returns what is wrong, or an empty string.
std::string take_page_choice(const api::Query& query, uint64_t page_size,
                             std::optional<service::PageChoice>& choice) {
  uint64_t number = 0;
  std::optional<std::string> key;
  std::string wrong = query.take_number("page", 1, limits::kGroupsMax, number);
  if (wrong.empty()) wrong = query.take_bytes("page_of", key);
  if (!wrong.empty() || (number == 0 && !key)) return wrong;
  if (number != 0 && key) return "give either \"page\" or \"page_of\"";
  choice = service::PageChoice{page_size, number, key.value_or("")};
  return {};
}

void send_ranking(http::Exchange& exchange, const service::RangeRanking& ranking, size_t limit) {
  const auto busiest = ranking.busiest | std::views::take(limit);
  const auto largest = ranking.largest | std::views::take(limit);
  size_t bytes = 0;
  for (const auto& list : {busiest, largest}) {
    for (const auto& each : list) bytes += bytes_of_range(each.range, kBoundaryCopies);
  }
  if (!hold_range_bytes(exchange, bytes, /*has_changed=*/false)) return;
  const auto response_of = [](const service::RankedRange& each) {
    return responses::RankedRange{.id = each.range.id.value,
                                  .start = each.range.start,
                                  .end = each.range.end,
                                  .leader = each.leader.value,
                                  .size_bytes = each.stats.size_bytes,
                                  .writes_per_s = each.stats.writes_per_s,
                                  .reads_per_s = each.stats.reads_per_s,
                                  .bytes_per_s = each.stats.bytes_per_s};
  };
  responses::TopRanges out{.missing_nodes = responses::numbers_of(ranking.silent)};
  std::ranges::transform(busiest, std::back_inserter(out.busiest), response_of);
  std::ranges::transform(largest, std::back_inserter(out.largest), response_of);
  send_json(exchange, responses::body_text(out));
}

void send_views(Context& context, http::Exchange& exchange, const keyspace::Snapshot& snapshot) {
  std::vector<service::KeyRange> ranges = context.service.ranges().list("", limits::kGroupsMax);
  // The index may lag behind a split or a merge, but the views must cover the keyspace exactly.
  for (size_t i = 0; i < ranges.size(); ++i) {
    if (i == 0) ranges[i].start.clear();
    ranges[i].end = i + 1 < ranges.size() ? ranges[i + 1].start : "";
  }
  uint64_t view = context.cuts.keep(context.router, snapshot, ranges);
  responses::Cut cut;
  for (const service::KeyRange& range : ranges) {
    cut.ranges.push_back({range.id.value, view++, context.service.node().value});
  }
  send_json(exchange, responses::body_text(cut));
}

/// Programs that use this route do not expect a limit on the rate of cuts. So if holds have used up
/// their share of the time, the request waits for more.
void cut_at_snapshot(Context& context, const Caller& caller, http::ExchangePtr request,
                     int pauses_left) {
  auto done = [&context, caller, pauses_left, exchange = std::move(request)](
                  const keyspace::Routed<keyspace::Snapshot>& reply) mutable {
    if (exchange->is_abandoned()) return;
    if (reply.is_ok()) return send_views(context, *exchange, reply.value());
    if (reply.error().reason != service::kTooManyHolds || pauses_left == 0) {
      return send_problem(*exchange, api::status_problem(reply.error(), NodeId(), true));
    }
    context.forwarder.after(
        kCutPauseNs, [&context, caller, pauses_left, waiting = std::move(exchange)]() mutable {
          if (waiting->is_abandoned()) return;
          cut_at_snapshot(context, caller, std::move(waiting), pauses_left - 1);
        });
  };
  context.router.snapshots().create(caller, "", "", SnapshotCuts::kTtlSeconds, std::move(done),
                                    /*claims_backup=*/true);
}

responses::RangeLocks locks_response(const keyspace::LockReport& locks) {
  responses::RangeLocks out{.count = locks.count};
  for (const keyspace::LockReport::Held& held : locks.oldest) {
    out.oldest.push_back({.coordinator = held.coordinator.value,
                          .age_ms = held.age_ms,
                          .key = responses::unless_empty(held.key),
                          .home = responses::unless_empty(held.home)});
  }
  return out;
}

/// Responds with the range, and adds what placement says about it.
void explain_range(Context& context, http::ExchangePtr exchange, responses::Range range) {
  const GroupId id(range.id);
  auto done = [exchange = std::move(exchange), range = std::move(range)](
                  const service::Reply<service::PlacementStatus>& reply) mutable {
    if (exchange->is_abandoned()) return;
    // The range can be shown even if group 0 has no leader.
    if (reply.is_ok() && !reply.value().rule.empty()) {
      const service::PlacementStatus& status = reply.value();
      if (status.operation != 0) range.operation = status.operation;
      range.placement = responses::RangePlacement{status.rule, status.faults, status.reasons};
    }
    send_json(*exchange, responses::body_text(range));
  };
  context.admin.explain_placement(id, std::move(done));
}

}  // namespace

void split_ranges(Call& call) {
  std::vector<std::string> keys;
  uint32_t sticky_seconds = 0;
  if (std::string wrong = api::parse_keys_body(call.body, keys, &sticky_seconds); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  auto done = [&timer = call.context.forwarder, exchange = std::move(call.exchange)](
                  const keyspace::Routed<std::vector<service::KeyRange>>& reply) mutable {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok()) {
      return send_problem(*exchange,
                          api::status_problem(reply.error(), reply.error().leader, true));
    }
    std::make_shared<RangeList>(std::move(exchange), reply.value())->start_awaiting_leaders(timer);
  };
  call.context.router.split(call.caller, std::move(keys), sticky_seconds, std::move(done));
}

void cut_ranges(Call& call) {
  // Each range gets several steps, which name its boundaries.
  const std::vector<service::KeyRange> all =
      call.context.service.ranges().list("", limits::kGroupsMax);
  if (!hold_ranges(*call.exchange, all, 16, /*has_changed=*/false)) return;
  if (const auto refused = service::authorize(call.caller, auth::Role::kBackup)) {
    return send_error(*call.exchange, *refused);
  }
  cut_at_snapshot(call.context, call.caller, std::move(call.exchange), kCutPausesMax);
}

void list_ranges(Call& call) {
  std::optional<std::string> key;
  std::optional<std::string> start;
  uint64_t limit = kRangesPageDefault;
  uint64_t node = 0;
  std::string wrong = call.query.take_bytes("key", key);
  if (wrong.empty()) wrong = call.query.take_bytes("start", start);
  if (wrong.empty()) wrong = call.query.take_number("limit", 1, kRangesPageMax, limit);
  if (wrong.empty()) wrong = call.query.take_number("node", 1, limits::kNodeIdMax, node);
  KeyBounds bounds;
  bounds.start = start.value_or("");
  if (const std::string* token = call.query.find("page_token"); token != nullptr && wrong.empty()) {
    wrong = take_page_token(*token, bounds, false);
  }
  if (wrong.empty() && key && (start || call.query.find("page_token") != nullptr)) {
    wrong = "\"key\" names a single range and cannot be combined with \"page_token\" or \"start\"";
  }
  std::optional<service::PageChoice> choice;
  if (wrong.empty()) wrong = take_page_choice(call.query, limit, choice);
  if (wrong.empty() && choice && (key || start || node != 0 || call.query.find("page_token"))) {
    wrong =
        "numbered pages list all ranges: leave out \"key\", \"start\", \"node\" and \"page_token\"";
  }
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  responses::Ranges page;
  if (choice) {
    service::RangePage found = call.context.admin.find_range_page(*choice);
    bounds.start = std::move(found.start);
    page.page = found.number;
    page.total = found.total;
  }
  std::vector<service::KeyRange> ranges;
  if (key) {
    // From the index without hints, like the other lists.
    ranges = call.context.service.ranges().list(*key, 1);
    std::erase_if(ranges, [&key](const service::KeyRange& range) { return !range.contains(*key); });
  } else {
    ranges = call.context.service.ranges().list(bounds.start, static_cast<size_t>(limit));
    if (ranges.size() == limit && !ranges.back().end.empty()) {
      page.next_page_token = page_token(ranges.back().end, false);
    }
  }
  std::make_shared<RangeList>(std::move(call.exchange), std::move(ranges), std::move(page))
      ->start_with_stats(NodeId(node));
}

void list_top_ranges(Call& call) {
  uint64_t limit = kTopRangesDefault;
  std::string wrong = call.query.take_number("limit", 1, service::RangeRanking::kRangesMax, limit);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  call.context.rankings->get(
      [limit, exchange = std::move(call.exchange)](const service::RangeRanking& ranking) {
        if (!exchange->is_abandoned()) send_ranking(*exchange, ranking, limit);
      });
}

void show_range(Call& call) {
  const std::optional<service::KeyRange> range = call.context.service.ranges().get(call.path.group);
  if (!range) {
    return send_problem(*call.exchange,
                        api::status_problem({StatusCode::kNoSuchGroup,
                                             "there is no range " + to_string(call.path.group) +
                                                 ": GET /v1/ranges lists the ranges",
                                             {}},
                                            NodeId(), true));
  }
  call.context.service.group_info(
      call.path.group,
      [&context = call.context, range, caller = call.caller, exchange = std::move(call.exchange)](
          const service::Reply<service::GroupInfo>& reply) mutable {
        if (exchange->is_abandoned()) return;
        if (!reply.is_ok()) return send_error(*exchange, reply.error(), reply.position.leader);
        auto show = [&context, range, caller, group = reply.value(),
                     exchange =
                         std::move(exchange)](const Result<service::RangeStats>& stats) mutable {
          if (exchange->is_abandoned()) return;
          responses::Range shown = range_response(*range, group);
          if (stats) add_measurements(*stats, shown);
          if (!group.leader) return explain_range(context, std::move(exchange), std::move(shown));
          context.router.locks(caller, range->id, group.leader,
                               [&context, shown = std::move(shown), exchange = std::move(exchange)](
                                   const Result<keyspace::LockReport>& locks) mutable {
                                 if (locks && locks->count > 0)
                                   shown.locks = locks_response(*locks);
                                 explain_range(context, std::move(exchange), std::move(shown));
                               });
        };
        if (!reply.value().leader) return show(Status(StatusCode::kNotFound, "no leader"));
        context.service.range_stats(range->id, reply.value().leader, std::move(show));
      });
}

void look_up_ranges(Call& call) {
  std::vector<std::string> keys;
  if (std::string wrong = api::parse_keys_body(call.body, keys); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  std::sort(keys.begin(), keys.end());
  std::vector<service::KeyRange> ranges;
  for (const std::string& key : keys) {
    if (!ranges.empty() && ranges.back().contains(key)) continue;
    std::optional<service::KeyRange> range = call.context.service.ranges().find(key);
    if (!range) return send_problem(*call.exchange, api::no_owner());
    ranges.push_back(std::move(*range));
  }
  std::make_shared<RangeList>(std::move(call.exchange), std::move(ranges))->next();
}

}  // namespace multiraft::rest
