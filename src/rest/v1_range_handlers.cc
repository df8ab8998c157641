// Requests for several keys: scans, transactions and batches.

#include <utility>

#include "api/transaction_body.h"
#include "base/span.h"
#include "keyspace/fences.h"
#include "rest/handlers.h"
#include "rest/history/requests.h"
#include "rest/key_bounds.h"
#include "rest/key_text.h"

namespace multiraft::rest {
namespace {

constexpr uint64_t kPageDefault = 100;
constexpr uint64_t kPageMax = 10'000;
/// Ends the page tokens of a snapshot. Base64 has no dot.
constexpr std::string_view kSnapshotTokenMark = ".s";
/// A parsed operation of a batch, with its copies and its result.
constexpr size_t kBatchItemBytes = 384;

std::string take_scan(const api::Query& parameters,
                      const std::optional<keyspace::SnapshotId>& snapshot,
                      service::ScanQuery& query) {
  KeyBounds range;
  uint64_t limit = kPageDefault;
  std::string wrong = take_bounds(parameters, range);
  if (wrong.empty() && snapshot) wrong = complete_bounds(*snapshot, range);
  if (wrong.empty()) wrong = parameters.take_number("limit", 1, kPageMax, limit);
  if (wrong.empty()) wrong = parameters.take_flag("keys_only", query.keys_only);
  if (wrong.empty()) wrong = parameters.take_flag("count_only", query.count_only);
  if (wrong.empty()) wrong = parameters.take_number("fence", 1, UINT64_MAX, query.fence_token);
  if (!wrong.empty()) return wrong;
  if (snapshot && query.fence_token != 0) {
    return "leave out \"fence\": a write fence does not close the snapshots that were taken before";
  }
  if (const std::string* order = parameters.find("order")) {
    if (*order != "asc" && *order != "desc") return "\"order\" must be asc or desc";
    query.reverse = *order == "desc";
  }
  if (const std::string* token = parameters.find("page_token")) {
    // The result would lack the keys of earlier pages.
    if (query.count_only) return "\"count_only\" counts the whole range: leave out \"page_token\"";
    std::string_view border = *token;
    if (border.ends_with(kSnapshotTokenMark)) {
      if (!snapshot) {
        return "this \"page_token\" continues the scan of a snapshot, and would otherwise read "
               "current values: send the parameter \"snapshot\" with each page";
      }
      border.remove_suffix(kSnapshotTokenMark.size());
    }
    wrong = take_page_token(border, range, query.reverse);
  }
  query.start = std::move(range.start);
  query.end = std::move(range.end);
  query.items_max = static_cast<size_t>(limit);
  return wrong;
}

void on_page(http::Exchange& exchange, const service::ScanAnswer& answer) {
  const RequestState::Scan& scan = state_of(exchange).scan;
  const kv::ScanPage& page = answer.page;
  http::Response& response = exchange.response;
  response.status = 200;
  response.content_type = kJsonType;
  if (scan.count_only) {
    response.text = "{\"count\":" + std::to_string(page.count) + "}\n";
    return;
  }
  std::string token =
      page.next ? page_token(*page.next, scan.reverse, scan.prefix_bytes) : std::string();
  if (page.next && scan.marks_token) token += kSnapshotTokenMark;
  fill_charged_json(exchange,
                    [&](TextWriter& out) { write_page(out, page, scan.keys_only, token); });
}

template <bool kOnlyReads>
void on_transaction(http::Exchange& exchange, const service::WriteAnswer& answer) {
  if (answer.outcome.code == kv::ResultCode::kTooLarge) {
    const service::Error error{StatusCode::kTooLarge,
                               "the transaction returns more than 4 MiB besides the largest value, "
                               "or compares, counts, replaces or deletes more than 64 MiB",
                               {}};
    return fill_problem(exchange, api::status_problem(error, NodeId(), false));
  }
  if (!was_written(exchange, answer.outcome)) return;
  // It is a header because a retry must get the same body.
  if (answer.contested)
    exchange.response.add_header("Multiraft-Contested", uint64_t{*answer.contested});
  fill_charged_json(
      exchange, [&](TextWriter& out) { write_outcome(out, answer.outcome); }, kOnlyReads);
}

void on_refresh(http::Exchange& exchange, const keyspace::RefreshAnswer& answer) {
  fill_charged_json(exchange, [&](TextWriter& out) { write_refresh(out, answer); });
}

void on_released(http::Exchange& exchange, const service::Done&) { exchange.response.status = 204; }

void scan_keyspace(Call& call, service::ScanQuery query, const service::ReadOptions& options,
                   const std::optional<keyspace::SnapshotId>& snapshot) {
  const bool counts = query.count_only;
  keyspace::Router::Done<service::ScanAnswer> done =
      answer_routed_with<on_page>(std::move(call.exchange));
  if (counts) {
    // A count is not the state of any one range.
    done = [done = std::move(done)](keyspace::Routed<service::ScanAnswer> reply) mutable {
      service::KeyRange failed = reply.is_ok() ? service::KeyRange() : std::move(reply.range);
      done({{std::move(reply.result), {}}, std::move(failed)});
    };
  }
  keyspace::Router& router = call.context.router;
  if (query.fence_token != 0) {
    return router.fences().scan(call.caller, std::move(query), options, std::move(done));
  }
  if (!snapshot) return router.scan(call.caller, std::move(query), options, std::move(done));
  router.snapshots().scan(call.caller, *snapshot, std::move(query), std::move(done));
}

void erase_keyspace(Call& call, KeyBounds bounds, std::string_view token) {
  auto done = [exchange =
                   std::move(call.exchange)](const keyspace::Routed<keyspace::EraseAnswer>& reply) {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok()) add_range(*exchange, reply.range);
    if (reply.is_ok()) {
      on_written(*exchange, {{reply.value().code, reply.value().replayed, {}}});
    } else if (const service::Error& error = reply.error();
               error.reason == keyspace::kPartlyErased) {
      fill_problem(*exchange, api::status_problem({error.code, error.detail, {}}, NodeId(), true));
    } else {
      fill_error(*exchange, error, reply.position.leader);
    }
    exchange->finish();
  };
  call.context.router.erase(call.caller, std::move(bounds.start), std::move(bounds.end),
                            std::string(token), std::move(done));
}

}  // namespace

void v1_keys(Call& call) {
  if (is_safe(call.head.method)) {
    service::ScanQuery query;
    service::ReadOptions options;
    std::optional<keyspace::SnapshotId> snapshot;
    std::string wrong = take_snapshot_parameter(call.query, snapshot);
    if (wrong.empty()) wrong = take_scan(call.query, snapshot, query);
    if (wrong.empty()) wrong = take_read_options(call, options);
    if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
    RequestState& state = state_of(*call.exchange);
    std::optional<std::string> prefix;
    (void)call.query.take_bytes("prefix", prefix);  // take_scan() has checked it.
    state.scan = {query.reverse, query.keys_only, query.count_only, prefix ? prefix->size() : 0};
    state.scan.marks_token = snapshot && call.context.router.snapshots().marks_page_tokens();
    if (!call.path.has_group) return scan_keyspace(call, std::move(query), options, snapshot);
    return call.context.router.groups().scan(call.caller, call.path.group, std::move(query),
                                             options,
                                             answer_with<on_page>(std::move(call.exchange)));
  }
  KeyBounds range;
  kv::WriteOptions options;
  std::string wrong = take_bounds(call.query, range);
  if (wrong.empty()) wrong = take_write_options(call.head, options);
  if (wrong.empty() && !range.given) {
    wrong = "give the keys: \"prefix\", or \"start\" and \"end\"";
  }
  // An unset variable in a script would otherwise delete all keys.
  if (wrong.empty() && span_of(range).is_all()) {
    wrong =
        "an empty \"prefix\" or \"start\" would delete all keys; if you mean that, send start=%00";
  }
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  if (!call.path.has_group) return erase_keyspace(call, std::move(range), options.token);
  call.context.router.groups().erase(call.caller, call.path.group, std::move(range.start),
                                     std::move(range.end), std::string(options.token),
                                     answer_with<on_written>(std::move(call.exchange)));
}

void run_transaction(Call& call) {
  api::TransactionBody request;
  kv::WriteOptions options;
  std::string wrong = take_write_options(call.head, options);
  if (wrong.empty()) wrong = api::parse_transaction_body(call.body, request);
  if (const auto problem = api::problem_of(request, std::move(wrong))) {
    return send_problem(*call.exchange, *problem);
  }
  request.transaction.token = options.token;
  // The command is no longer than its JSON.
  if (!hold_bytes(*call.exchange, call.body.size())) return;
  if (!call.path.has_group) {
    if (call.head.reservation &&
        !api::parse_reservation_id(*call.head.reservation, call.caller.reservation)) {
      return send_problem(*call.exchange,
                          "Multiraft-Reservation must be the id that was sent to /v1/txn/refresh");
    }
    call.caller.may_rerun = call.head.may_rerun;
    using Done = keyspace::Router::Done<service::WriteAnswer>;
    return call.context.router.transact(
        call.caller, request.transaction,
        request.transaction.writes()
            ? Done(answer_routed_with<on_transaction<false>>(std::move(call.exchange)))
            : Done(answer_routed_with<on_transaction<true>>(std::move(call.exchange))));
  }
  call.context.router.groups().transact(
      call.caller, call.path.group, request.transaction,
      answer_with<on_transaction<false>>(std::move(call.exchange)));
}

void refresh_transaction(Call& call) {
  api::RefreshBody body;
  if (std::string wrong = api::parse_refresh_body(call.body, body); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  call.context.router.refresh(call.caller,
                              {std::move(body.selectors), body.is_consistent, body.reservation},
                              answer_routed_with<on_refresh>(std::move(call.exchange)));
}

void release_reservation(Call& call) {
  api::RefreshBody body;
  if (std::string wrong = api::parse_release_body(call.body, body); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  call.context.router.release(call.caller, body.reservation->id, body.selectors,
                              answer_routed_with<on_released>(std::move(call.exchange)));
}

void run_batch(Call& call) {
  auto body = std::make_unique<api::TransactionBody>();
  if (const auto problem = api::problem_of(*body, api::parse_batch_body(call.body, *body))) {
    return send_problem(*call.exchange, *problem);
  }
  if (!hold_bytes(*call.exchange,
                  call.body.size() + kBatchItemBytes * body->transaction.then.size()))
    return;
  std::vector<kv::Operation> operations = body->transaction.then;
  auto done = [body = std::move(body),
               exchange = std::move(call.exchange)](keyspace::BatchAnswer answer) mutable {
    if (exchange->is_abandoned()) return;
    if (answer.refusal) return send_problem(*exchange, api::forbidden(answer.refusal->detail));
    const ResponseSize size = size_of(*exchange, answer);
    auto respond = [answer = std::move(answer),
                    only_read = !body->transaction.writes()](const http::ExchangePtr& waiting) {
      fill_charged_json(
          *waiting, [&](TextWriter& out) { write_batch(out, answer); }, only_read);
      waiting->finish();
    };
    if (!size.is_large()) return respond(exchange);
    respond_in_turn(std::move(exchange), size, std::move(respond));
  };
  call.context.router.batch(call.caller, std::move(operations), std::move(done));
}

}  // namespace multiraft::rest
