// POST /v1/batch, which only the sharded keyspace has.

#include <utility>

#include "api/text.h"
#include "api/transaction_body.h"
#include "rest/handlers.h"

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

void run_batch(Call& call) {
  auto body = std::make_unique<api::TransactionBody>();
  if (const auto problem = api::problem_of(*body, api::parse_batch_body(call.body, *body))) {
    return send_problem(*call.exchange, *problem);
  }
  if (!hold_bytes(*call.exchange, call.body.size())) return;
  keyspace::IsAbandoned is_abandoned = client_has_gone(call.exchange);
  std::vector<kv::Operation> operations = body->transaction.then;
  auto done = [body = std::move(body),
               exchange = std::move(call.exchange)](const keyspace::BatchAnswer& answer) {
    if (exchange->is_abandoned()) return;
    if (answer.refusal) return send_problem(*exchange, api::forbidden(answer.refusal->detail));
    fill_charged_json(
        *exchange, [&](TextWriter& out) { write_batch(out, answer); },
        /*only_read=*/!body->transaction.writes());
    exchange->finish();
  };
  call.context.router.batch(call.caller, std::move(operations), std::move(done),
                            std::move(is_abandoned));
}

}  // namespace multiraft::rest
