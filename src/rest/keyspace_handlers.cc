// The part of RestHandler for the sharded keyspace: finds the range that has the keys, and the node
// that has the range.

#include <algorithm>
#include <utility>

#include "api/node_answers.h"
#include "api/transaction_body.h"
#include "base/coverage.h"
#include "rest/key_bounds.h"
#include "rest/range_calls.h"
#include "rest/rest_handler.h"

namespace multiraft::rest {
namespace {

/// A range that was just split soon has a leader and its record in the registry. The pause doubles
/// with each repetition.
constexpr int kRepetitionsMax = 8;
constexpr int64_t kSplitPauseNs = env::kMillisecond;

void name_range(http::Exchange& exchange, const service::KeyRange& range) {
  exchange.response.add_header("Multiraft-Range",
                               to_string(range.id) + ";" + std::to_string(range.version));
}

std::string with_page_token(std::string_view target, std::string_view token) {
  constexpr std::string_view kName = "page_token=";
  std::string out(target);
  // Not within another parameter's value: "?prefix=page_token=1" has none.
  for (size_t at = out.find('?'); at != std::string::npos; at = out.find('&', at + 1)) {
    const size_t value = at + 1 + kName.size();
    if (std::string_view(out).substr(at + 1, kName.size()) != kName) continue;
    return out.replace(value, std::min(out.find('&', value), out.size()) - value, token);
  }
  return with_parameter(out, std::string(kName).append(token));
}

/// Changes the request so that it begins at this page, wherever it is executed.
void go_on_at(http::Exchange& exchange, const std::string& token) {
  exchange.target = with_page_token(exchange.target, token);
  if (client::Request* request = state_of(exchange).forward.get()) {
    request->target = with_page_token(request->target, token);
  }
}

std::optional<service::KeyRange> range_of(const service::RangeDirectory& ranges,
                                          http::Exchange& exchange, std::string_view key) {
  std::optional<service::KeyRange> range = ranges.find(key);
  if (range) {
    name_range(exchange, *range);
  } else {
    fill_problem(exchange, api::no_owner());
  }
  return range;
}

void refuse_several_ranges(http::Exchange& exchange) {
  fill_problem(exchange, api::cross_range(
                             "the keys of a transaction must be in one range: GET /v1/ranges shows "
                             "the borders, and POST /v1/batch accepts keys of several ranges"));
}

}  // namespace

std::optional<GroupId> RestHandler::place(http::Exchange& exchange, const RouteMatch& route,
                                          std::string_view key) {
  if (route.has_group) return route.group;
  const std::optional<service::KeyRange> range = range_of(service_.ranges(), exchange, key);
  return range ? std::optional(range->id) : std::nullopt;
}

std::optional<GroupId> RestHandler::place(http::Exchange& exchange, const RouteMatch& route,
                                          const kv::Transaction& transaction) {
  if (route.has_group) return route.group;
  std::vector<std::string_view> keys;
  for (const kv::Compare& compare : transaction.compares) keys.push_back(compare.key);
  for (const auto* branch : {&transaction.then, &transaction.otherwise}) {
    for (const kv::Operation& operation : *branch) keys.push_back(operation.key);
  }
  const std::optional<service::KeyRange> range =
      range_of(service_.ranges(), exchange, kv::remembering_key(transaction));
  if (!range) return std::nullopt;
  const bool together = std::all_of(keys.begin(), keys.end(),
                                    [&](std::string_view key) { return range->contains(key); });
  if (!together && transaction.token.empty()) {
    refuse_several_ranges(exchange);
    return std::nullopt;
  }
  state_of(exchange).crosses_ranges = !together;
  return range->id;
}

// -- Several keys.

void RestHandler::keyspace_keys(Call& call) {
  const RangeCallContext context{service_, forwarder_, state_of(*call.exchange).forward != nullptr,
                                 call.caller};
  if (is_safe(call.head.method)) {
    service::ScanQuery query;
    service::ReadOptions options;
    std::string wrong = take_scan(query);
    if (wrong.empty()) wrong = take_read_options(options);
    if (!wrong.empty()) return refuse_with(*call.exchange, std::move(wrong));
    if (query.count_only) {
      return count_keys(context, std::move(call.exchange), std::move(query.start),
                        std::move(query.end), options);
    }
    state_of(*call.exchange).scan = {query.reverse, query.keys_only, false};
    return scan_range(std::move(call.exchange), std::move(query), options);
  }
  KeyBounds bounds;
  kv::WriteOptions options;
  std::string wrong = take_bounds(call.query, bounds);
  if (wrong.empty()) wrong = take_write_options(call.head, options);
  if (wrong.empty() && !bounds.given) {
    wrong = "give the keys: \"prefix\", or \"start\" and \"end\"";
  }
  if (wrong.empty() && options.condition.kind != kv::Condition::Kind::kNone) {
    wrong = "conditions are not supported here, because several keys have no common ETag";
  }
  if (!wrong.empty()) return refuse_with(*call.exchange, std::move(wrong));
  delete_keys(context, std::move(call.exchange), std::move(bounds.start), std::move(bounds.end),
              std::string(options.token));
}

/// A page has keys of a single range, and its token leads to the next one. Only if a range has no
/// matching key, the next one is asked at once, so that no page is empty unless it is the last.
void RestHandler::scan_range(http::ExchangePtr exchange, service::ScanQuery query,
                             const service::ReadOptions& options) {
  const std::optional<service::KeyRange> range =
      query.reverse ? service_.ranges().find_below(query.end) : service_.ranges().find(query.start);
  if (!range) return refuse_with(*exchange, api::no_owner());
  service::ScanQuery part = query;
  std::string border;  // Start of the next range; empty: none needed.
  if (query.reverse) {
    if (query.start < range->start) border = part.start = range->start;
  } else if (!range->end.empty() && (query.end.empty() || range->end < query.end)) {
    border = part.end = range->end;
  }
  exchange->response.clear();
  name_range(*exchange, *range);
  const Caller caller = state_of(*exchange).caller;
  service_.scan(caller, range->id, std::move(part), options,
                [this, exchange = std::move(exchange), query = std::move(query), options,
                 border = std::move(border)](service::Reply<service::ScanAnswer> reply) mutable {
                  if (exchange->is_abandoned()) return;
                  if (!reply.is_ok()) {
                    if (recover(exchange, reply.error())) return;
                    add_position(*exchange, reply.position);
                    fail(*exchange, reply.error(), reply.position.leader);
                    return exchange->finish();
                  }
                  auto& answer = std::get<service::ScanAnswer>(reply.result);
                  if (!answer.page.next && !border.empty()) {
                    if (answer.page.items.empty()) {
                      // If the next range is on another node, continue there.
                      go_on_at(*exchange, page_token(border, query.reverse));
                      (query.reverse ? query.end : query.start) = border;
                      return scan_range(std::move(exchange), std::move(query), options);
                    }
                    answer.page.next = std::move(border);
                  }
                  add_position(*exchange, reply.position);
                  on_page(*exchange, answer);
                  exchange->finish();
                });
}

void RestHandler::batch(Call& call) {
  // A client that relied on the key would write twice when it repeats the batch.
  if (call.head.idempotency_key) {
    return refuse_with(*call.exchange,
                       "a batch cannot have an Idempotency-Key, because its parts succeed or "
                       "fail separately: send it without the key, or use POST /v1/txn if "
                       "its keys are in one range");
  }
  auto request = std::make_unique<api::TransactionBody>();
  if (std::string wrong = api::parse_batch_body(call.body, *request); !wrong.empty()) {
    return refuse_with(*call.exchange, std::move(wrong));
  }
  if (const Status status = kv::check_limits(request->transaction); !status) {
    return refuse_with(
        *call.exchange,
        api::status_problem({StatusCode::kTooLarge, status.message(), {}}, {}, false));
  }
  if (!call.exchange->hold(call.body.size())) {
    return refuse_with(*call.exchange,
                       api::overloaded("too many bytes of writes and answers are being held"));
  }
  const RangeCallContext context{service_, forwarder_, state_of(*call.exchange).forward != nullptr,
                                 call.caller};
  run_batch(context, std::move(call.exchange), std::move(request));
}

// -- If this node is the wrong one, or the request comes too early.

bool RestHandler::recover(http::ExchangePtr& exchange, const service::Error& error) {
  if (error.reason == service::kRangeMoved && state_of(*exchange).crosses_ranges) {
    refuse_several_ranges(*exchange);
    exchange->finish();
    return true;
  }
  if (!state_of(*exchange).forward) return false;
  if (error.code == StatusCode::kWrongNode) {
    forward(std::move(exchange), error);
    return true;
  }
  return error.reason == service::kRangeMoved && serve_later(exchange);
}

bool RestHandler::serve_later(http::ExchangePtr& exchange) {
  RequestState& state = state_of(*exchange);
  if (state.repetitions >= kRepetitionsMax) return false;
  MR_COVERAGE("request is served again: its range has moved");
  const int64_t pause_ns = kSplitPauseNs << state.repetitions++;
  forwarder_.retry_after(pause_ns, [this, exchange = std::move(exchange)]() mutable {
    if (!exchange->is_abandoned()) serve_again(std::move(exchange));
  });
  return true;
}

/// Executes the stored copy of the request again.
void RestHandler::serve_again(http::ExchangePtr exchange) {
  const std::shared_ptr<client::Request> request = state_of(*exchange).forward;
  const std::string target = exchange->target;
  const std::string host = exchange->host;
  http::RequestHead head;
  head.method = exchange->method;
  head.target = target;
  head.host = host;
  for (const client::Field& field : request->fields) {
    if (field.name == "If-Match") head.if_match.push_back(field.value);
    if (field.name == "If-None-Match") head.if_none_match.push_back(field.value);
    if (field.name == "Accept") head.accept = field.value;
    if (field.name == "Idempotency-Key") head.idempotency_key = field.value;
  }
  exchange->response.clear();
  serve(std::move(exchange), match_route(head.method, target), head, request->body);
}

}  // namespace multiraft::rest
