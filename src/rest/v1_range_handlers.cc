// The part of RestHandler for several keys: scans, transactions and watches.

#include <utility>

#include "api/text.h"
#include "api/transaction_body.h"
#include "base/coverage.h"
#include "rest/key_bounds.h"
#include "rest/key_text.h"
#include "rest/rest_handler.h"
#include "rest/watch_stream.h"

namespace multiraft::rest {
namespace {

constexpr uint64_t kPageDefault = 100;
constexpr uint64_t kPageMax = 10'000;

}  // namespace

std::string RestHandler::take_scan(service::ScanQuery& query) const {
  KeyBounds range;
  uint64_t limit = kPageDefault;
  std::string wrong = take_bounds(query_, range);
  if (wrong.empty()) wrong = query_.take_number("limit", 1, kPageMax, limit);
  if (wrong.empty()) wrong = query_.take_flag("keys_only", query.keys_only);
  if (wrong.empty()) wrong = query_.take_flag("count_only", query.count_only);
  if (!wrong.empty()) return wrong;
  if (const std::string* order = query_.find("order")) {
    if (*order != "asc" && *order != "desc") return "\"order\" must be asc or desc";
    query.reverse = *order == "desc";
  }
  if (const std::string* token = query_.find("page_token")) {
    // The result would lack the keys of earlier pages.
    if (query.count_only) return "\"count_only\" counts the whole range: leave out \"page_token\"";
    wrong = take_page_token(*token, range, query.reverse);
  }
  query.start = std::move(range.start);
  query.end = std::move(range.end);
  query.items_max = static_cast<size_t>(limit);
  return wrong;
}

void RestHandler::v1_keys(http::ExchangePtr exchange, const api::Route& route,
                          const http::RequestHead& head) {
  if (is_safe(head.method)) {
    service::ScanQuery query;
    service::ReadOptions options;
    std::string wrong = take_scan(query);
    if (wrong.empty()) wrong = take_read_options(options);
    if (!wrong.empty()) return refuse_with(*exchange, std::move(wrong));
    RequestState& state = state_of(*exchange);
    state.scan = {query.reverse, query.keys_only, query.count_only};
    return service_.scan(route.group, std::move(query), options,
                         answer<&RestHandler::on_page, service::ScanAnswer>(std::move(exchange)));
  }
  KeyBounds range;
  kv::WriteOptions options;
  std::string wrong = take_bounds(query_, range);
  if (wrong.empty()) wrong = take_write_options(head, options);
  if (wrong.empty() && !range.given) {
    wrong = "give the keys: \"prefix\", or \"start\" and \"end\"";
  }
  if (wrong.empty() && options.condition.kind != kv::Condition::Kind::kNone) {
    wrong = "conditions are not supported here, because several keys have no common ETag";
  }
  if (!wrong.empty()) return refuse_with(*exchange, std::move(wrong));
  write<&RestHandler::on_written>(std::move(exchange), route.group,
                                  kv::encode_delete_range(range.start, range.end, options.token));
}

void RestHandler::on_page(http::Exchange& exchange, const service::ScanAnswer& answer) {
  const RequestState::Scan& scan = state_of(exchange).scan;
  const kv::ScanPage& page = answer.page;
  http::Response& response = exchange.response;
  response.status = 200;
  response.content_type = kJsonType;
  if (scan.count_only) {
    response.text = "{\"count\":" + std::to_string(page.count) + "}\n";
    return;
  }
  const std::string token = page.next ? page_token(*page.next, scan.reverse) : std::string();
  response.value = SharedBytes::copy_of(page_text(page, scan.keys_only, token));
  response.charge = answer.charge;
}

void RestHandler::transaction(http::ExchangePtr exchange, const api::Route& route,
                              const http::RequestHead& head, std::string_view body) {
  api::TransactionBody request;
  kv::WriteOptions options;
  std::string wrong = take_write_options(head, options);
  if (wrong.empty() && options.condition.kind != kv::Condition::Kind::kNone) {
    wrong = "a transaction takes its conditions in \"compare\", not in If-Match or If-None-Match";
  }
  if (wrong.empty()) wrong = api::parse_transaction_body(body, request);
  if (!wrong.empty()) return refuse_with(*exchange, std::move(wrong));
  if (const Status status = kv::check_limits(request.transaction); !status) {
    return refuse_with(
        *exchange, api::status_problem({StatusCode::kTooLarge, status.message(), {}}, {}, false));
  }
  request.transaction.token = options.token;
  const std::optional<GroupId> group = place(*exchange, route, request.transaction);
  if (!group) return exchange->finish();
  SharedBytes command = kv::encode_transaction(request.transaction);
  if (request.transaction.writes() || !options.token.empty()) {
    return write<&RestHandler::on_transaction>(std::move(exchange), *group, std::move(command));
  }
  if (!hold(*exchange, command)) return exchange->finish();
  service_.read_transaction(
      *group, std::move(command),
      answer<&RestHandler::on_transaction, service::WriteAnswer>(std::move(exchange)));
}

void RestHandler::on_transaction(http::Exchange& exchange, const service::WriteAnswer& answer) {
  if (answer.outcome.code == kv::ResultCode::kTooLarge) {
    const service::Error error{StatusCode::kTooLarge,
                               "the transaction returns more than 4 MiB besides the largest value, "
                               "or compares, replaces or deletes more than 64 MiB",
                               {}};
    return fill_problem(exchange, api::status_problem(error, NodeId(), false));
  }
  if (!was_written(exchange, answer.outcome)) return;
  fill_charged_text(exchange, kJsonType, outcome_text(answer.outcome));
}

std::string RestHandler::take_watch(service::WatchRequest& request) const {
  std::optional<std::string> key, prefix;
  std::string wrong = query_.take_bytes("key", key);
  if (wrong.empty()) wrong = query_.take_bytes("prefix", prefix);
  uint64_t from = 0;
  if (wrong.empty()) wrong = query_.take_number("from_index", 0, UINT64_MAX, from);
  if (!wrong.empty()) return wrong;
  if (key && prefix) return "watch a \"key\" or a \"prefix\", not both";
  if (key && key->empty()) return "a key must have at least one byte";
  request.prefix = !key;
  request.key = (key ? key : prefix).value_or("");
  if (query_.find("from_index") != nullptr) request.from = kv::Revision(from);
  KeyBounds bounds;
  wrong = take_bounds(query_, bounds);
  if (!wrong.empty()) return wrong;
  if (bounds.given && !prefix) {
    if (key) return "\"key\" cannot be combined with \"start\" and \"end\"";
    request.key = std::move(bounds.start);
    request.end = std::move(bounds.end);
  }
  return query_.take_flag("confirm", request.confirm);
}

void RestHandler::watch(http::ExchangePtr exchange, const api::Route& route,
                        const http::RequestHead& head) {
  service::WatchRequest request;
  if (std::string wrong = take_watch(request); !wrong.empty()) {
    return refuse_with(*exchange, std::move(wrong));
  }
  // A client that reconnects repeats its request and sends the last event that it has received.
  if (!head.last_event_id.empty() &&
      !api::parse_number(head.last_event_id, request.from.emplace().value)) {
    return refuse_with(*exchange, "Last-Event-ID is not the id of an event");
  }
  watch_group(std::move(exchange), route.group, std::move(request));
}

void RestHandler::watch_group(http::ExchangePtr exchange, GroupId group,
                              service::WatchRequest request) {
  // The exchange owns the stream, which owns the watch. So the exchange exists whenever this runs.
  Task wake = [stream = &*exchange] { stream->resume(); };
  service_.watch(
      group, std::move(request), std::move(wake),
      [this, exchange = std::move(exchange)](service::Reply<service::WatchAnswer> reply) mutable {
        if (exchange->is_abandoned()) return;
        add_position(*exchange, reply.position);
        if (!reply.is_ok()) {
          fail(*exchange, reply.error(), reply.position.leader);
        } else if (auto& watch = std::get<service::WatchAnswer>(reply.result).watch; !watch) {
          MR_COVERAGE("watch refused: history gone");
          fill_problem(*exchange, api::history_compacted());
        } else {
          send_events(exchange->response, std::make_unique<WatchStream>(
                                              std::move(watch), exchange->budget(), last_event_));
        }
        exchange->finish();
      });
}

}  // namespace multiraft::rest
