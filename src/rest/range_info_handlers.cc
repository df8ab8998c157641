// The part of RestHandler that describes ranges: their borders, members and leaders.

#include <algorithm>
#include <set>
#include <utility>

#include "api/node_answers.h"
#include "api/text.h"
#include "api/transaction_body.h"
#include "base/limits.h"
#include "rest/key_bounds.h"
#include "rest/listing.h"
#include "rest/range_calls.h"
#include "rest/redirect.h"
#include "rest/rest_handler.h"

namespace multiraft::rest {
namespace {

constexpr uint64_t kRangesPageDefault = 100;
constexpr uint64_t kRangesPageMax = 1'000;

/// Describes one range after the other, so that a long list does not send all requests at
/// once.
class RangeList : public std::enable_shared_from_this<RangeList> {
 public:
  /// `token` is that of the next page; may be empty.
  RangeList(service::Service& service, http::ExchangePtr exchange,
            std::vector<service::KeyRange> ranges, std::string token)
      : service_(service),
        exchange_(std::move(exchange)),
        ranges_(std::move(ranges)),
        token_(std::move(token)) {}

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
    if (described_ == ranges_.size()) return finish();
    service_.group_info(
        ranges_[described_].id,
        [self = shared_from_this()](const service::Reply<service::GroupInfo>& reply) {
          if (reply.is_ok() && !reply.value().leader && self->again_later()) return;
          self->describe(reply.is_ok() ? reply.value() : service::GroupInfo());
        });
  }

 private:
  static constexpr int kPausesMax = 100;
  static constexpr int64_t kPauseNs = 20 * env::kMillisecond;

  bool again_later() {
    if (timer_ == nullptr || ++pauses_ > kPausesMax) return false;
    timer_->after(kPauseNs, [self = shared_from_this()] { self->next(); });
    return true;
  }
  void describe(const service::GroupInfo& group) {
    const auto is_there = [this](const service::MemberInfo& m) { return m.id == only_on_; };
    if (only_on_ && std::ranges::none_of(group.members, is_there)) {
      ++described_;
      return next();
    }
    if (!with_stats_ || !group.leader || silent_.contains(group.leader)) return add(group, nullptr);
    service_.range_stats(
        ranges_[described_].id, group.leader,
        [self = shared_from_this(), group](const Result<service::RangeStats>& stats) {
          if (!stats && stats.status().code() != StatusCode::kNotFound) {
            self->silent_.insert(group.leader);
          }
          self->add(group, stats ? &*stats : nullptr);
        });
  }
  void add(const service::GroupInfo& group, const service::RangeStats* stats) {
    if (text_.back() != '[') text_ += ',';
    text_ += range_text(ranges_[described_++], group, stats);
    next();
  }
  void finish() {
    text_ += ']';
    if (!token_.empty()) text_ += ",\"next_page_token\":\"" + token_ + "\"";
    fill_text(*exchange_, kJsonType, text_ + "}\n");
    exchange_->finish();
  }

  service::Service& service_;
  const http::ExchangePtr exchange_;
  const std::vector<service::KeyRange> ranges_;
  const std::string token_;
  std::string text_ = "{\"ranges\":[";
  size_t described_ = 0;
  bool with_stats_ = false;
  NodeId only_on_;
  Forwarder* timer_ = nullptr;  ///< Null: leaders are not awaited.
  int pauses_ = 0;
  std::set<NodeId> silent_;  ///< A node that hangs delays the list only once.
};

/// The range of the key according to the index, without hints: lists must agree with the answer.
std::optional<service::KeyRange> indexed_range(const service::Service& service,
                                               std::string_view key) {
  std::vector<service::KeyRange> ranges = service.ranges().list(key, 1);
  if (ranges.empty() || !ranges.front().contains(key)) return std::nullopt;
  return std::move(ranges.front());
}

/// Creates one border after the other. Each split is done by the leader of the range with the key.
class SplitRun : public std::enable_shared_from_this<SplitRun> {
 public:
  SplitRun(const RangeCallContext& context, http::ExchangePtr exchange,
           std::vector<std::string> keys, uint32_t sticky_seconds)
      : context_(context),
        exchange_(std::move(exchange)),
        keys_(std::move(keys)),
        sticky_seconds_(sticky_seconds) {}

  void next() {
    if (exchange_->is_abandoned()) return;
    if (done_ == keys_.size()) return answer();
    const std::optional<service::KeyRange> range = indexed_range(context_.service, keys_[done_]);
    if (!range) return refuse(api::no_owner());
    if (range->start == keys_[done_]) return key_done();
    context_.service.split_range(
        context_.caller, range->id, keys_[done_],
        [self = shared_from_this()](const service::Reply<service::Done>& reply) {
          if (reply.is_ok()) return self->key_done();
          self->failed(reply.error());
        });
  }

 private:
  /// A new range soon has a leader and its record in the registry.
  static constexpr int kAttemptsMax = 8;
  static constexpr int64_t kPauseNs = 5 * env::kMillisecond;

  void key_done() {
    ++done_;
    attempts_ = 0;
    next();
  }
  void failed(const service::Error& error) {
    if (exchange_->is_abandoned()) return;
    if (error.code == StatusCode::kWrongNode && context_.forwards) return ask_there(error);
    if (error.code == StatusCode::kUnavailable && again_later()) return;
    refuse(api::status_problem(error, error.leader, true));
  }
  void ask_there(const service::Error& error) {
    auto request = std::make_shared<client::Request>();
    request->method = "POST";
    request->target = "/v1/ranges/split?redirect=1";
    request->content_type = std::string(kJsonType);
    request->fields.push_back({"X-Request-Id", exchange_->request_id});
    request->body = "{\"keys_base64\":[\"";
    api::append_base64(request->body, keys_[done_]);
    request->body += "\"]}";
    context_.forwarder.ask(exchange_->budget(),
                           redirect_locations(error.members, exchange_->target, exchange_->host,
                                              exchange_->local_address()),
                           std::move(request), true,
                           [self = shared_from_this()](const Result<client::Response>& response) {
                             self->answered_there(response);
                           });
  }
  void answered_there(const Result<client::Response>& response) {
    if (exchange_->is_abandoned()) return;
    if (response && response->status == 200) return key_done();
    if (api::is_not_there(response) && again_later()) return;
    pass_on(*exchange_, response);
    exchange_->finish();
  }
  bool again_later() {
    if (++attempts_ > kAttemptsMax) return false;
    context_.forwarder.after(kPauseNs << attempts_, [self = shared_from_this()] { self->next(); });
    return true;
  }
  void refuse(const api::Problem& problem) {
    fill_problem(*exchange_, problem);
    exchange_->finish();
  }
  /// This node's copy of the registry does not show all new borders yet.
  void await_index() {
    if (again_later()) return;
    const service::Error error{StatusCode::kUnknownOutcome,
                               "the ranges were split, but this node does not know the new ones "
                               "yet; the request can be repeated at any node",
                               {}};
    refuse(api::status_problem(error, error.leader, true));
  }
  void keep_borders() {
    context_.service.administration().change(
        service::KeepBorders{keys_, std::exchange(sticky_seconds_, 0)}, {},
        [self = shared_from_this()](const service::Reply<service::ChangeAnswer>& reply) {
          if (reply.is_ok() || self->exchange_->is_abandoned()) return self->next();
          self->refuse(api::status_problem({StatusCode::kUnknownOutcome,
                                            "the ranges were split, but their borders may not be "
                                            "sticky; the request can be repeated: " +
                                                reply.error().detail,
                                            {}},
                                           NodeId(), true));
        });
  }
  /// Answers with the ranges that begin with the given keys.
  void answer() {
    std::vector<service::KeyRange> ranges;
    for (const std::string& key : keys_) {
      std::optional<service::KeyRange> range = indexed_range(context_.service, key);
      if (!range || range->start != key) return await_index();
      ranges.push_back(std::move(*range));
    }
    if (sticky_seconds_ > 0) return keep_borders();
    std::make_shared<RangeList>(context_.service, std::move(exchange_), std::move(ranges),
                                std::string())
        ->start_awaiting_leaders(context_.forwarder);
  }

  const RangeCallContext context_;
  http::ExchangePtr exchange_;
  const std::vector<std::string> keys_;
  uint32_t sticky_seconds_;  ///< 0 once that is done.
  size_t done_ = 0;
  int attempts_ = 0;
};

}  // namespace

void RestHandler::split_ranges(Call& call) {
  std::vector<std::string> keys;
  uint32_t sticky_seconds = 0;
  if (std::string wrong = api::parse_keys_body(call.body, keys, &sticky_seconds); !wrong.empty()) {
    return refuse_with(*call.exchange, std::move(wrong));
  }
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  const RangeCallContext context{service_, forwarder_, state_of(*call.exchange).forward != nullptr,
                                 call.caller};
  std::make_shared<SplitRun>(context, std::move(call.exchange), std::move(keys), sticky_seconds)
      ->next();
}

void RestHandler::list_ranges(Call& call) {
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
  if (!wrong.empty()) return refuse_with(*call.exchange, std::move(wrong));
  std::vector<service::KeyRange> ranges;
  std::string token;
  if (key) {
    if (auto range = indexed_range(service_, *key)) ranges.push_back(std::move(*range));
  } else {
    ranges = service_.ranges().list(bounds.start, static_cast<size_t>(limit));
    if (ranges.size() == limit && !ranges.back().end.empty()) {
      token = page_token(ranges.back().end, false);
    }
  }
  std::make_shared<RangeList>(service_, std::move(call.exchange), std::move(ranges),
                              std::move(token))
      ->start_with_stats(NodeId(node));
}

void RestHandler::show_range(Call& call) {
  const std::optional<service::KeyRange> range = service_.ranges().get(call.path.group);
  if (!range) {
    return refuse_with(*call.exchange,
                       api::status_problem({StatusCode::kNoSuchGroup,
                                            "there is no range " + to_string(call.path.group) +
                                                ": GET /v1/ranges lists the ranges",
                                            {}},
                                           NodeId(), true));
  }
  service_.group_info(
      call.path.group, [this, range, exchange = std::move(call.exchange)](
                           const service::Reply<service::GroupInfo>& reply) mutable {
        if (exchange->is_abandoned()) return;
        if (!reply.is_ok()) {
          fail(*exchange, reply.error(), reply.position.leader);
          return exchange->finish();
        }
        auto show = [this, range, group = reply.value(), exchange = std::move(exchange)](
                        const Result<service::RangeStats>& stats) mutable {
          if (exchange->is_abandoned()) return;
          admin_.explain_range(std::move(exchange), range->id,
                               range_text(*range, group, stats ? &*stats : nullptr));
        };
        if (!reply.value().leader) return show(Status(StatusCode::kNotFound, "no leader"));
        service_.range_stats(range->id, reply.value().leader, std::move(show));
      });
}

void RestHandler::look_up_ranges(Call& call) {
  std::vector<std::string> keys;
  if (std::string wrong = api::parse_keys_body(call.body, keys); !wrong.empty()) {
    return refuse_with(*call.exchange, std::move(wrong));
  }
  std::sort(keys.begin(), keys.end());
  std::vector<service::KeyRange> ranges;
  for (const std::string& key : keys) {
    if (!ranges.empty() && ranges.back().contains(key)) continue;
    std::optional<service::KeyRange> range = service_.ranges().find(key);
    if (!range) return refuse_with(*call.exchange, api::no_owner());
    ranges.push_back(std::move(*range));
  }
  std::make_shared<RangeList>(service_, std::move(call.exchange), std::move(ranges), std::string())
      ->next();
}

}  // namespace multiraft::rest
