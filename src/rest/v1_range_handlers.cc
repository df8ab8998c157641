// The part of RestHandler for several keys: scans and transactions.

#include <utility>

#include "api/transaction_body.h"
#include "rest/key_bounds.h"
#include "rest/key_text.h"
#include "rest/rest_handler.h"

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

void RestHandler::v1_keys(Call& call) {
  if (is_safe(call.head.method)) {
    service::ScanQuery query;
    service::ReadOptions options;
    std::string wrong = take_scan(query);
    if (wrong.empty()) wrong = take_read_options(options);
    if (!wrong.empty()) return refuse_with(*call.exchange, std::move(wrong));
    RequestState& state = state_of(*call.exchange);
    std::optional<std::string> prefix;
    (void)query_.take_bytes("prefix", prefix);  // take_scan() has checked it.
    state.scan = {query.reverse, query.keys_only, query.count_only, prefix ? prefix->size() : 0};
    if (!call.path.has_group) return scan_keyspace(call, std::move(query), options);
    return service_.scan(
        call.caller, call.path.group, std::move(query), options,
        answer<&RestHandler::on_page, service::ScanAnswer>(std::move(call.exchange)));
  }
  KeyBounds range;
  kv::WriteOptions options;
  std::string wrong = take_bounds(call.query, range);
  if (wrong.empty()) wrong = take_write_options(call.head, options);
  if (wrong.empty() && !range.given) {
    wrong = "give the keys: \"prefix\", or \"start\" and \"end\"";
  }
  if (!wrong.empty()) return refuse_with(*call.exchange, std::move(wrong));
  if (!call.path.has_group) return erase_keyspace(call, std::move(range), options.token);
  write<&RestHandler::on_written>(std::move(call.exchange), call.path.group,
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
  const std::string token =
      page.next ? page_token(*page.next, scan.reverse, scan.prefix_bytes) : std::string();
  fill_charged_json(exchange,
                    [&](TextWriter& out) { write_page(out, page, scan.keys_only, token); });
}

void RestHandler::transaction(Call& call) {
  api::TransactionBody request;
  kv::WriteOptions options;
  std::string wrong = take_write_options(call.head, options);
  if (wrong.empty()) wrong = api::parse_transaction_body(call.body, request);
  if (const auto problem = api::problem_of(request, std::move(wrong))) {
    return refuse_with(*call.exchange, *problem);
  }
  request.transaction.token = options.token;
  if (!call.path.has_group) {
    // The command is no longer than its JSON.
    if (!hold(*call.exchange, call.body.size())) return call.exchange->finish();
    return router_.transact(
        call.caller, request.transaction,
        routed<&RestHandler::on_transaction, service::WriteAnswer>(std::move(call.exchange)));
  }
  SharedBytes command = kv::encode_transaction(request.transaction);
  if (request.transaction.writes() || !options.token.empty()) {
    return write<&RestHandler::on_transaction>(std::move(call.exchange), call.path.group,
                                               std::move(command));
  }
  if (!hold(*call.exchange, command.size())) return call.exchange->finish();
  service_.read_transaction(
      call.caller, call.path.group, std::move(command),
      answer<&RestHandler::on_transaction, service::WriteAnswer>(std::move(call.exchange)));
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
  fill_charged_json(exchange, [&](TextWriter& out) { write_outcome(out, answer.outcome); });
}

}  // namespace multiraft::rest
