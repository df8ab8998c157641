// Counts or deletes keys in several ranges.

#include <algorithm>
#include <utility>

#include "api/node_answers.h"
#include "api/problem.h"
#include "api/text.h"
#include "base/coverage.h"
#include "kv/command.h"
#include "rest/missed_range.h"
#include "rest/range_calls.h"
#include "rest/redirect.h"
#include "rest/request_state.h"

namespace multiraft::rest {
namespace {

constexpr int kWalkAttemptsMax = 5;  ///< For each part.
constexpr int64_t kWalkPauseNs = 5 * env::kMillisecond;

std::string query_of(const service::ReadOptions& options) {
  switch (options.consistency) {
    case service::Consistency::kLinearizable:
      return "consistency=linearizable";
    case service::Consistency::kLease:
      return "consistency=lease";
    case service::Consistency::kLocal:
      break;
  }
  std::string text = "consistency=local";
  if (options.staleness_ns_max) {
    text +=
        "&max_staleness=" + std::to_string(*options.staleness_ns_max / env::kMillisecond) + "ms";
  }
  return text;
}

/// One range after the other: a request for all keys must not occupy all nodes at once.
class KeyWalk : public std::enable_shared_from_this<KeyWalk> {
 public:
  KeyWalk(const RangeCallContext& context, http::ExchangePtr exchange, std::string start,
          std::string end)
      : context_(context),
        exchange_(std::move(exchange)),
        start_(std::move(start)),
        end_(std::move(end)) {}
  virtual ~KeyWalk() = default;

  void next() {
    if (exchange_->is_abandoned()) return;
    const std::optional<service::KeyRange> range = context_.service.ranges().find(start_);
    if (!range) return refuse(api::no_owner());
    part_end_ = end_;
    if (!range->end.empty() && (end_.empty() || range->end < end_)) part_end_ = range->end;
    run_here(range->id);
  }

 protected:
  virtual void run_here(GroupId range) = 0;
  /// The request for another node: its method, and the target up to the borders.
  virtual client::Request request_there() const = 0;
  /// False if this is not an answer to the request.
  virtual bool take_answer(const client::Response& response) = 0;
  virtual void answer() = 0;

  void part_done() {
    if (exchange_->is_abandoned()) return;
    attempts_ = 0;
    any_done_ = true;
    if (part_end_ == end_) {
      answer();
      return exchange_->finish();
    }
    start_ = part_end_;
    next();
  }

  void part_failed(const service::Error& error) {
    if (exchange_->is_abandoned()) return;
    if (error.reason == service::kRangeMoved && again_later()) return;
    if (error.code == StatusCode::kWrongNode && context_.forwards) return ask_there(error);
    api::Problem problem =
        api::status_problem(error, error.leader, http::is_safe(exchange_->method));
    if (error.code == StatusCode::kWrongNode && !any_done_) {
      const std::string location = redirect_location(error.members, exchange_->target,
                                                     exchange_->host, exchange_->local_address());
      if (!location.empty()) {
        exchange_->response.add_header("Location", location);
        problem.status = 307;
      }
    }
    refuse(std::move(problem));
  }

  const RangeCallContext context_;
  const http::ExchangePtr exchange_;
  std::string start_;  ///< Where the remaining keys start.
  const std::string end_;
  std::string part_end_;

 private:
  void ask_there(const service::Error& error) {
    auto request = std::make_shared<client::Request>(request_there());
    request->target = with_parameter(request->target, "start_base64=");
    api::append_base64(request->target, start_, api::Base64::kUrl);
    if (!part_end_.empty()) {
      request->target += "&end_base64=";
      api::append_base64(request->target, part_end_, api::Base64::kUrl);
    }
    request->target += "&redirect=1";
    request->fields.push_back({"X-Request-Id", exchange_->request_id});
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
    if (api::is_not_there(response) && again_later()) return;
    if (is_sent_elsewhere(response)) return refuse(range_not_found());
    if (response && response->status / 100 == 2 && take_answer(*response)) return part_done();
    if (any_done_ && !http::is_safe(exchange_->method)) return refuse(api::Problem());
    pass_on(*exchange_, response);
    exchange_->finish();
  }

  bool again_later() {
    if (++attempts_ > kWalkAttemptsMax) return false;
    MR_COVERAGE("part of a request is tried again: its range has moved");
    context_.forwarder.retry_after(kWalkPauseNs << attempts_,
                                   [self = shared_from_this()] { self->next(); });
    return true;
  }

  void refuse(api::Problem problem) {
    if (any_done_ && !http::is_safe(exchange_->method)) {
      // It is not "not applied": some ranges have already deleted their keys.
      problem = api::status_problem(
          {StatusCode::kUnknownOutcome,
           "only some of the keys were removed: repeat the request to remove the rest",
           {}},
          NodeId(), true);
    }
    fill_problem(*exchange_, problem);
    exchange_->finish();
  }

  int attempts_ = 0;
  bool any_done_ = false;
};

class KeyCount final : public KeyWalk {
 public:
  KeyCount(const RangeCallContext& context, http::ExchangePtr exchange, std::string start,
           std::string end, const service::ReadOptions& options)
      : KeyWalk(context, std::move(exchange), std::move(start), std::move(end)),
        options_(options) {}

 private:
  void run_here(GroupId range) override {
    service::ScanQuery query;
    query.start = start_;
    query.end = part_end_;
    query.count_only = true;
    context_.service.scan(
        context_.caller, range, std::move(query), options_,
        [this, self = shared_from_this()](const service::Reply<service::ScanAnswer>& reply) {
          if (!reply.is_ok()) return part_failed(reply.error());
          count_ += reply.value().page.count;
          part_done();
        });
  }
  client::Request request_there() const override {
    client::Request request;
    request.target = "/v1/kv?count_only=true&" + query_of(options_);
    return request;
  }
  bool take_answer(const client::Response& response) override {
    const std::optional<uint64_t> count = api::parse_count(response.body);
    count_ += count.value_or(0);
    return count.has_value();
  }
  void answer() override {
    fill_text(*exchange_, kJsonType, "{\"count\":" + std::to_string(count_) + "}\n");
  }

  const service::ReadOptions options_;
  uint64_t count_ = 0;
};

class KeyRemoval final : public KeyWalk {
 public:
  KeyRemoval(const RangeCallContext& context, http::ExchangePtr exchange, std::string start,
             std::string end, std::string token)
      : KeyWalk(context, std::move(exchange), std::move(start), std::move(end)),
        token_(std::move(token)) {}

 private:
  void run_here(GroupId range) override {
    context_.service.write(
        context_.caller, range, kv::encode_delete_range(start_, part_end_, token_),
        [this, self = shared_from_this()](const service::Reply<service::WriteAnswer>& reply) {
          if (!reply.is_ok()) return part_failed(reply.error());
          if (reply.value().outcome.code == kv::ResultCode::kOtherRequest) {
            fill_problem(*exchange_, api::idempotency_key_reused());
            return exchange_->finish();
          }
          part_done();
        });
  }
  client::Request request_there() const override {
    client::Request request;
    request.method = "DELETE";
    request.target = "/v1/kv";
    if (!token_.empty()) request.fields.push_back({"Idempotency-Key", token_});
    return request;
  }
  bool take_answer(const client::Response&) override { return true; }
  void answer() override { exchange_->response.status = 204; }

  const std::string token_;
};

}  // namespace

void count_keys(const RangeCallContext& context, http::ExchangePtr exchange, std::string start,
                std::string end, const service::ReadOptions& options) {
  std::make_shared<KeyCount>(context, std::move(exchange), std::move(start), std::move(end),
                             options)
      ->next();
}

void delete_keys(const RangeCallContext& context, http::ExchangePtr exchange, std::string start,
                 std::string end, std::string token) {
  std::make_shared<KeyRemoval>(context, std::move(exchange), std::move(start), std::move(end),
                               std::move(token))
      ->next();
}

}  // namespace multiraft::rest
