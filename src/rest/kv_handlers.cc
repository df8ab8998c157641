// Reads and writes single keys: the original interface, and what /v1 shares with it.

#include "base/coverage.h"
#include "base/reuse.h"
#include "http/uri.h"
#include "keyspace/remote_ranges.h"
#include "kv/command.h"
#include "rest/etag.h"
#include "rest/handlers.h"

namespace multiraft::rest {
namespace {

/// Larger buffers are freed instead of being kept for the next request.
constexpr size_t kKeptBytesMax = 64 * limits::kKiB;

void on_read(http::Exchange& exchange, const service::ReadAnswer& answer) {
  const RequestState& state = state_of(exchange);
  if (!state.if_match.empty() || !state.if_none_match.empty()) {
    const std::string etag = etag_of(answer.revision);
    const bool holds = answer.value && !lists_etag(state.if_none_match, etag, /*weak=*/true) &&
                       (state.if_match.empty() || lists_etag(state.if_match, etag, /*weak=*/false));
    if (!holds) return on_read_v1(exchange, answer);  // 304, 404 or 412.
  }
  if (!answer.value) return fill_problem(exchange, api::no_such_key());
  http::Response& response = exchange.response;
  response.status = 200;
  response.content_type = kTextType;
  // Browsers must not interpret a value as a page.
  response.headers.append("X-Content-Type-Options: nosniff\r\n");
  response.headers.append("Cache-Control: no-transform\r\n");
  response.value = *answer.value;
  response.charge = answer.charge;
  response.tail = "\n";
}

}  // namespace

/// Checks whether the client must see the result of the command as an error.
bool was_written(http::Exchange& exchange, const kv::Outcome& outcome) {
  if (outcome.replayed) exchange.response.headers.append("Idempotency-Replayed: true\r\n");
  switch (outcome.code) {
    case kv::ResultCode::kApplied:
    case kv::ResultCode::kNotFound:
      return true;
    case kv::ResultCode::kConditionFailed: {
      const std::string etag = outcome.revision ? etag_of(outcome.revision) : std::string();
      if (!etag.empty()) exchange.response.add_header("ETag", etag);
      fill_problem(exchange, api::precondition_failed(etag));
      return false;
    }
    case kv::ResultCode::kOtherRequest:
      fill_problem(exchange, api::idempotency_key_reused());
      return false;
    case kv::ResultCode::kTooLarge:
      fill_problem(exchange, api::value_too_large());
      return false;
    case kv::ResultCode::kAddFailed: {
      const kv::OperationFailure failure =
          kv::operation_failure_of(outcome).value_or(kv::OperationFailure());
      fill_problem(exchange,
                   api::status_problem(keyspace::operation_error(failure), NodeId(), false));
      return false;
    }
    case kv::ResultCode::kBadCommand:
    case kv::ResultCode::kUnknownCommand:
    case kv::ResultCode::kNotInRange:
    case kv::ResultCode::kStaleRange:
    case kv::ResultCode::kLocked:
    case kv::ResultCode::kFenced:
    case kv::ResultCode::kEnded:
    case kv::ResultCode::kRestoring:
    case kv::ResultCode::kWriteFenced:
    case kv::ResultCode::kLogBlocked:
    case kv::ResultCode::kLogDivided:
    case kv::ResultCode::kForgotten:  // The router turns these two into errors.
    case kv::ResultCode::kResponseDropped:
      break;
  }
  const auto code = static_cast<uint64_t>(outcome.code);
  api::Problem problem = api::status_problem(
      {StatusCode::kInternal,
       "the state machine refused the command: " + std::string(kv::result_code_name(code)),
       {}},
      NodeId(), false);
  problem.outcome_unknown = false;  // Nothing was applied.
  fill_problem(exchange, problem);
  return false;
}

void put_json(Call& call) {
  api::PutBody& put = call.context.put;
  std::string wrong = api::parse_put_body(call.body, put);
  if (!wrong.empty()) {
    send_problem(*call.exchange, std::move(wrong));
  } else if (put.key.empty()) {
    send_problem(*call.exchange, api::empty_key());
  } else if (!kv::valid_key(put.key)) {
    send_problem(*call.exchange, api::key_too_large());
  } else if (!kv::valid_value(put.value)) {
    send_problem(*call.exchange, api::value_too_large());
  } else {
    write_key(call, put.key, put.value);
  }
  clear_for_reuse(put.key, kKeptBytesMax);
  clear_for_reuse(put.value, kKeptBytesMax);
}

bool take_key(Call& call) {
  std::string& key = call.context.key;
  key.clear();
  std::string wrong;
  if (!http::percent_decode(call.path.name, key)) {
    wrong = "a % in the path is not followed by two hex digits; write a percent sign as %25";
  } else if (call.query.find("key_base64") != nullptr) {
    // Clients and proxies remove the keys "." and ".." from a path, even if they are encoded.
    std::optional<std::string> given;
    wrong = key.empty() ? call.query.take_bytes("key", given)
                        : "give the key in the path or as \"key_base64\", not both";
    key = std::move(given).value_or("");
  }
  if (!wrong.empty()) {
    send_problem(*call.exchange, std::move(wrong));
    return false;
  }
  if (kv::valid_key(key)) return true;
  send_problem(*call.exchange, key.empty() ? api::empty_key() : api::key_too_large());
  return false;
}

void original_key(Call& call) {
  if (!take_key(call)) return;
  if (call.head.method == http::Method::kDelete) return write_key(call, call.context.key, {});
  service::ReadOptions options;
  if (!begin_read(call, options)) return;
  call.context.router.groups().read(call.caller, call.path.group, call.context.key, options,
                                    answer_with<on_read>(std::move(call.exchange)));
}

void on_written(http::Exchange& exchange, const service::WriteAnswer& answer) {
  if (was_written(exchange, answer.outcome)) exchange.response.status = 204;
}

}  // namespace multiraft::rest
