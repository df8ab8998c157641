// POST /v1/batch: operations on keys of any ranges.

#include <map>
#include <utility>
#include <vector>

#include "api/node_answers.h"
#include "api/problem.h"
#include "api/text.h"
#include "base/coverage.h"
#include "rest/missed_range.h"
#include "rest/range_calls.h"
#include "rest/redirect.h"
#include "rest/request_state.h"

namespace multiraft::rest {
namespace {

constexpr int kBatchAttemptsMax = 5;  ///< For each part.
constexpr int64_t kBatchPauseNs = 5 * env::kMillisecond;

/// {"status":204,"etag":"7"}
std::string result_text(const kv::OperationResult& result) {
  switch (result.kind) {
    case kv::Operation::Kind::kPut: {
      std::string out = "{\"status\":204,";
      api::append_number(out, "etag", result.revision.value);
      return out + '}';
    }
    case kv::Operation::Kind::kDelete:
      return result.found ? "{\"status\":204,\"deleted\":true}"
                          : "{\"status\":204,\"deleted\":false}";
    case kv::Operation::Kind::kGet:
      break;
  }
  if (!result.found) return "{\"status\":404,\"code\":\"no_such_key\"}";
  std::string out = "{\"status\":200,";
  api::append_bytes(out, "value", result.value);
  out += ',';
  api::append_number(out, "etag", result.revision.value);
  if (result.expires_at) {
    out += ",\"expires_at\":\"" + api::time_text(result.expires_at.value) + "\"";
  }
  return out + '}';
}

/// {"status":503,"code":"unavailable","outcome":"not_applied","detail":"..."}
std::string failure_text(const api::Problem& problem) {
  std::string out = "{\"status\":" + std::to_string(problem.status) + ",\"code\":";
  api::append_quoted(out, problem.code);
  out += problem.outcome_unknown ? ",\"outcome\":\"unknown\"" : ",\"outcome\":\"not_applied\"";
  out += ",\"detail\":";
  api::append_quoted(out, problem.detail);
  return out + '}';
}

/// A node that lacks a range cannot redirect a batch, whose other parts it may have executed. It
/// says so in the failure_text() of each operation of that range.
bool is_wrong_node(std::string_view result) { return result.starts_with("{\"status\":421,"); }

void append_operation(std::string& out, const kv::Operation& operation) {
  const bool is_put = operation.kind == kv::Operation::Kind::kPut;
  out += is_put                                           ? "{\"put\":{"
         : operation.kind == kv::Operation::Kind::kDelete ? "{\"delete\":{"
                                                          : "{\"get\":{";
  api::append_bytes(out, "key", operation.key);
  if (is_put) {
    out += ',';
    api::append_bytes(out, "value", operation.value);
    if (operation.ttl_seconds != 0) {
      out += ",\"ttl\":" + std::to_string(operation.ttl_seconds);
    }
  }
  out += "}}";
}

class BatchRun : public std::enable_shared_from_this<BatchRun> {
 public:
  BatchRun(const RangeCallContext& context, http::ExchangePtr exchange,
           std::unique_ptr<api::TransactionBody> body)
      : context_(context),
        exchange_(std::move(exchange)),
        body_(std::move(body)),
        results_(operations().size()) {}

  void start() {
    Places all(operations().size());
    for (size_t i = 0; i < all.size(); ++i) all[i] = i;
    open_ = 1;  // Prevents an early end while parts are being sent.
    divide(all, 0);
    part_done();
  }

 private:
  /// Positions of operations in the batch, sorted.
  using Places = std::vector<size_t>;

  const std::vector<kv::Operation>& operations() const { return body_->transaction.then; }

  void divide(const Places& places, int attempts) {
    std::map<GroupId, Places> parts;
    Places homeless;
    for (const size_t place : places) {
      const auto range = context_.service.ranges().find(operations()[place].key);
      (range ? parts[range->id] : homeless).push_back(place);
    }
    if (!homeless.empty()) fail(homeless, api::no_owner());
    open_ += parts.size();
    for (auto& [range, part] : parts) run_here(range, std::move(part), attempts);
  }

  void run_here(GroupId range, Places places, int attempts) {
    kv::Transaction part;
    for (const size_t place : places) part.then.push_back(operations()[place]);
    SharedBytes command = kv::encode_transaction(part);
    auto done = [self = shared_from_this(), places = std::move(places),
                 attempts](const service::Reply<service::WriteAnswer>& reply) {
      self->answered_here(places, attempts, reply);
    };
    if (part.writes()) {
      context_.service.write(context_.caller, range, std::move(command), std::move(done));
    } else {
      context_.service.read_transaction(context_.caller, range, std::move(command),
                                        std::move(done));
    }
  }

  void answered_here(const Places& places, int attempts,
                     const service::Reply<service::WriteAnswer>& reply) {
    if (exchange_->is_abandoned()) return;
    if (!reply.is_ok()) {
      const service::Error& error = reply.error();
      if (error.reason == service::kRangeMoved && again_later(places, attempts)) return;
      if (error.code == StatusCode::kWrongNode && context_.forwards) {
        return ask_there(error, places, attempts);
      }
      fail(places, api::status_problem(error, reply.position.leader, false));
      return part_done();
    }
    const kv::Outcome& outcome = reply.value().outcome;
    if (outcome.results.size() != places.size()) {
      fail(places, api::status_problem(
                       {StatusCode::kTooLarge, "the answers of the batch are too large", {}},
                       NodeId(), false));
      return part_done();
    }
    for (size_t i = 0; i < places.size(); ++i) {
      results_[places[i]] = result_text(outcome.results[i]);
    }
    part_done();
  }

  void ask_there(const service::Error& error, const Places& places, int attempts) {
    auto request = std::make_shared<client::Request>();
    request->method = "POST";
    request->target = "/v1/batch?redirect=1";
    request->content_type = std::string(kJsonType);
    request->fields.push_back({"X-Request-Id", exchange_->request_id});
    request->body = "{\"ops\":[";
    for (const size_t place : places) {
      if (place != places.front()) request->body += ',';
      append_operation(request->body, operations()[place]);
    }
    request->body += "]}";
    context_.forwarder.ask(
        exchange_->budget(),
        redirect_locations(error.members, exchange_->target, exchange_->host,
                           exchange_->local_address()),
        std::move(request), true,
        [self = shared_from_this(), places, attempts](const Result<client::Response>& response) {
          self->answered_there(places, attempts, response);
        });
  }

  void answered_there(const Places& places, int attempts,
                      const Result<client::Response>& response) {
    if (exchange_->is_abandoned()) return;
    if (api::is_not_there(response) && again_later(places, attempts)) return;
    auto results =
        response && response->status == 200 ? api::parse_results(response->body) : std::nullopt;
    if (results && results->size() == places.size()) {
      Places missed;
      for (size_t i = 0; i < places.size(); ++i) {
        if (is_wrong_node((*results)[i])) missed.push_back(places[i]);
        results_[places[i]] = std::move((*results)[i]);
      }
      if (!missed.empty() && again_later(missed, attempts)) return;
      fail(missed, range_not_found());
      return part_done();
    }
    // 429 and 503 always mean "not applied", whoever has answered.
    const bool refused = response && (response->status == 429 || response->status == 503);
    const bool unreached = !response && response.status().code() == StatusCode::kUnavailable;
    const StatusCode code =
        refused || unreached ? StatusCode::kUnavailable : StatusCode::kUnknownOutcome;
    fail(places, api::status_problem({code, "the node that holds the range did not execute it", {}},
                                     NodeId(), false));
    part_done();
  }

  bool again_later(const Places& places, int attempts) {
    if (attempts >= kBatchAttemptsMax) return false;
    MR_COVERAGE("part of a batch is tried again: its range has moved");
    context_.forwarder.retry_after(kBatchPauseNs << attempts,
                                   [self = shared_from_this(), places, attempts] {
                                     if (self->exchange_->is_abandoned()) return;
                                     self->divide(places, attempts + 1);
                                     self->part_done();
                                   });
    return true;
  }

  void fail(const Places& places, const api::Problem& problem) {
    for (const size_t place : places) results_[place] = failure_text(problem);
  }

  void part_done() {
    if (--open_ > 0) return;
    std::string text = "{\"results\":[";
    for (const std::string& result : results_) {
      if (&result != results_.data()) text += ',';
      text += result;
    }
    fill_charged_text(*exchange_, kJsonType, text + "]}\n");
    exchange_->finish();
  }

  const RangeCallContext context_;
  const http::ExchangePtr exchange_;
  const std::unique_ptr<api::TransactionBody> body_;
  std::vector<std::string> results_;
  size_t open_ = 0;  ///< Number of parts without a result.
};

}  // namespace

void run_batch(const RangeCallContext& context, http::ExchangePtr exchange,
               std::unique_ptr<api::TransactionBody> body) {
  std::make_shared<BatchRun>(context, std::move(exchange), std::move(body))->start();
}

}  // namespace multiraft::rest
