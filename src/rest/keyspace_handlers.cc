// The part of RestHandler for requests that only the sharded keyspace has, or that it answers
// differently from a group.

#include <algorithm>
#include <utility>

#include "api/text.h"
#include "api/transaction_body.h"
#include "rest/rest_handler.h"

namespace multiraft::rest {
namespace {

/// {"status":204,"etag":"7"}
void append_batch_result(TextWriter& writer, const kv::OperationResult& result) {
  std::string& out = writer.text();
  switch (result.kind) {
    case kv::Operation::Kind::kPut:
      api::append_number(out += "{\"status\":204,", "etag", result.revision.value);
      break;
    case kv::Operation::Kind::kDelete:
      out.append("{\"status\":204,\"deleted\":").append(result.found ? "true" : "false");
      break;
    case kv::Operation::Kind::kGet:
      if (!result.found) {
        out += "{\"status\":404,\"code\":\"no_such_key\"";
        break;
      }
      out += "{\"status\":200,";
      writer.append_bytes("value", result.value);
      api::append_number(out += ',', "etag", result.revision.value);
      if (result.expires_at) {
        out += ",\"expires_at\":\"" + api::time_text(result.expires_at.value) + "\"";
      }
      break;
  }
  out += '}';
}

/// {"status":503,"code":"unavailable","outcome":"not_applied","detail":"..."}
void append_batch_result(TextWriter& writer, const service::Error& error) {
  std::string& out = writer.text();
  const api::Problem problem = api::status_problem(error, NodeId(), false);
  out += "{\"status\":" + std::to_string(problem.status) + ",\"code\":";
  api::append_quoted(out, problem.code);
  out += problem.outcome_unknown ? ",\"outcome\":\"unknown\"" : ",\"outcome\":\"not_applied\"";
  api::append_quoted(out += ",\"detail\":", problem.detail);
  out += '}';
}

void write_batch(TextWriter& out, const keyspace::BatchAnswer& answer) {
  out.text() += "{\"results\":[";
  for (const auto& result : answer.results) {
    if (&result != answer.results.data()) out.text() += ',';
    std::visit([&out](const auto& each) { append_batch_result(out, each); }, result);
  }
  out.text() += "]}\n";
}

}  // namespace

void RestHandler::name_range(http::Exchange& exchange, const service::KeyRange& range) {
  if (!range.id) return;
  exchange.response.add_header("Multiraft-Range",
                               to_string(range.id) + ";" + std::to_string(range.version));
}

keyspace::IsAbandoned RestHandler::client_has_gone(const http::ExchangePtr& exchange) {
  // The callback of the same request keeps the exchange alive.
  return [waiting = &*exchange] { return waiting->is_abandoned(); };
}

void RestHandler::scan_keyspace(Call& call, service::ScanQuery query,
                                const service::ReadOptions& options) {
  keyspace::IsAbandoned is_abandoned = client_has_gone(call.exchange);
  const bool counts = query.count_only;
  auto done = routed<&RestHandler::on_page, service::ScanAnswer>(std::move(call.exchange));
  if (counts) {
    // A count is not the state of any one range.
    done = [done = std::move(done)](keyspace::Routed<service::ScanAnswer> reply) mutable {
      done({{std::move(reply.result), {}}, {}});
    };
  }
  router_.scan(call.caller, std::move(query), options, std::move(done), std::move(is_abandoned));
}

void RestHandler::erase_keyspace(Call& call, KeyBounds bounds, std::string_view token) {
  keyspace::IsAbandoned is_abandoned = client_has_gone(call.exchange);
  auto done = [this, exchange = std::move(call.exchange)](
                  const keyspace::Routed<keyspace::EraseAnswer>& reply) {
    if (exchange->is_abandoned()) return;
    if (reply.is_ok()) {
      on_written(*exchange, {{reply.value().code, reply.value().replayed, {}}});
    } else if (const service::Error& error = reply.error();
               error.reason == keyspace::kPartlyErased) {
      fill_problem(*exchange, api::status_problem({error.code, error.detail, {}}, NodeId(), true));
    } else {
      fail(*exchange, error, reply.position.leader);
    }
    exchange->finish();
  };
  router_.erase(call.caller, std::move(bounds.start), std::move(bounds.end), std::string(token),
                std::move(done), std::move(is_abandoned));
}

void RestHandler::batch(Call& call) {
  auto body = std::make_unique<api::TransactionBody>();
  if (const auto problem = api::problem_of(*body, api::parse_batch_body(call.body, *body))) {
    return refuse_with(*call.exchange, *problem);
  }
  if (!hold(*call.exchange, call.body.size())) return call.exchange->finish();
  keyspace::IsAbandoned is_abandoned = client_has_gone(call.exchange);
  std::vector<kv::Operation> operations = body->transaction.then;
  auto done = [body = std::move(body),
               exchange = std::move(call.exchange)](const keyspace::BatchAnswer& answer) {
    if (exchange->is_abandoned()) return;
    if (answer.refusal) return refuse_with(*exchange, api::forbidden(answer.refusal->detail));
    fill_charged_json(
        *exchange, [&](TextWriter& out) { write_batch(out, answer); },
        /*only_read=*/!body->transaction.writes());
    exchange->finish();
  };
  router_.batch(call.caller, std::move(operations), std::move(done), std::move(is_abandoned));
}

}  // namespace multiraft::rest
