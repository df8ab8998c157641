#include "http_router.h"

#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <cctype>
#include <optional>
#include <utility>

#include "api/text.h"
#include "auth/token.h"
#include "base/assert.h"
#include "base/base64.h"
#include "base/coverage.h"
#include "client/problem.h"

namespace multiraft::sim {
namespace {

namespace json = boost::json;

// -- Requests.

std::string percent_encoded(std::string_view bytes) {
  std::string text;
  for (const char& c : bytes) {
    const bool is_plain = std::isalnum(static_cast<unsigned char>(c)) != 0;
    text += is_plain ? std::string(1, c) : "%" + auth::to_hex({&c, 1});
  }
  return text;
}

std::string consistency_of(host::ReadMode mode) {
  if (mode == host::ReadMode::kLocal) return "consistency=local";
  return mode == host::ReadMode::kLease ? "consistency=lease" : "consistency=linearizable";
}

/// Nothing for an open end.
std::string bound(const std::string& name, const std::string& key) {
  return key.empty() ? "" : "&" + name + "=" + percent_encoded(key);
}

std::string compare_text(const kv::Compare& compare, Needs& needs) {
  std::string text = "{";
  api::append_bytes(text, compare.is_count() ? "start" : "key", compare.key);
  if (compare.is_count()) {
    const std::string_view end = compare.end == kv::keyspace_end() ? "" : compare.end;
    needs.spans.emplace_back(compare.key, end);
    if (!end.empty()) api::append_bytes(text += ',', "end", end);
    return text + ",\"count\":" + std::to_string(compare.count) + "}";
  }
  needs.add_key(compare.key);
  if (compare.kind == kv::Compare::Kind::kAbsent) return text + ",\"exists\":false}";
  MR_ASSERT(compare.kind == kv::Compare::Kind::kValue);
  api::append_bytes(text += ',', "value", compare.value);
  return text + "}";
}

std::string operation_text(const kv::Operation& operation, Needs& needs) {
  using Kind = kv::Operation::Kind;
  needs.add_key(operation.key);
  if (operation.kind != Kind::kGet) needs.role = Needs::Role::kWriter;
  std::string key;
  api::append_bytes(key, "key", operation.key);
  switch (operation.kind) {
    case Kind::kGet:
      return "{\"get\":{" + key + "}}";
    case Kind::kDelete:
      return "{\"delete\":{" + key + "}}";
    case Kind::kAdd:
      return "{\"add\":{" + key + ",\"by\":\"" + std::to_string(operation.by) + "\"}}";
    case Kind::kAppend:
      MR_UNREACHABLE("only the router's clients append");
    case Kind::kPut:
      break;
  }
  api::append_bytes(key += ',', "value", operation.value);
  if (operation.keeps_ttl) key += ",\"ttl\":" + std::to_string(operation.ttl_seconds);
  return "{\"put\":{" + key + (operation.keeps_ttl ? ",\"keep_ttl\":true}}" : "}}");
}

template <class T>
std::string list_text(const std::vector<T>& items, std::string (*text_of)(const T&, Needs&),
                      Needs& needs) {
  std::string text;
  for (const T& item : items) text += (text.empty() ? "" : ",") + text_of(item, needs);
  return "[" + text + "]";
}

// -- Responses. A body without the fields that it must have ends the run with an exception.

/// 0 if there is none.
kv::Revision revision_in(std::string_view text) {
  if (text.starts_with('"')) text = text.substr(1, text.size() - 2);
  uint64_t number = 0;
  return kv::Revision(api::parse_number(text, number) ? number : 0);
}

/// Empty if there is neither the field nor its form in base64.
std::string bytes_in(const json::value& value, const std::string& name) {
  const json::object& object = value.as_object();
  if (const json::value* text = object.if_contains(name)) return std::string(text->as_string());
  const json::value* encoded = object.if_contains(name + "_base64");
  return encoded ? decode_base64(std::string(encoded->as_string())).value_or("") : "";
}

bool is_true(const json::value& value, const char* name) {
  const json::value* flag = value.as_object().if_contains(name);
  return flag != nullptr && flag->as_bool();
}

kv::OperationResult result_in(const json::value& fields, kv::Operation::Kind kind, bool found) {
  return {kind,
          found,
          revision_in(bytes_in(fields, "etag")),
          {},
          SharedBytes::copy_of(bytes_in(fields, "value"))};
}

kv::OperationResult transaction_result_in(const json::value& result) {
  using Kind = kv::Operation::Kind;
  const json::key_value_pair& only = *result.as_object().begin();
  const Kind kind = only.key() == "put"   ? Kind::kPut
                    : only.key() == "get" ? Kind::kGet
                    : only.key() == "add" ? Kind::kAdd
                                          : Kind::kDelete;
  return result_in(only.value(), kind,
                   is_true(only.value(), "found") || is_true(only.value(), "deleted"));
}

service::Error error_in(const json::value& problem) {
  const std::string code = bytes_in(problem, "code");
  const std::string outcome = bytes_in(problem, "outcome");
  service::Error error{StatusCode::kUnavailable, code + ": " + bytes_in(problem, "detail")};
  if (outcome == "unknown" || outcome == "applied") error.code = StatusCode::kUnknownOutcome;
  if (code == "wrong_node") error.code = StatusCode::kWrongNode;
  for (const std::string_view reason :
       {keyspace::kCrossRange, keyspace::kIdempotencyKeyExpired, keyspace::kResponseExpired}) {
    if (code == reason) error.reason = reason;
  }
  return error;
}

service::Error error_in(const HttpResult& result) {
  service::Error error{StatusCode::kUnknownOutcome, "the connection has ended"};
  if (result.response) error = error_in(json::parse(result.response->body));
  // The histories then check that it was not applied.
  if (!result.may_be_executed) error.code = StatusCode::kUnavailable;
  return error;
}

std::variant<kv::OperationResult, service::Error> batch_result_in(const json::value& result) {
  using Kind = kv::Operation::Kind;
  const int64_t status = result.at("status").as_int64();
  if (status == 200 || status == 404) return result_in(result, Kind::kGet, status == 200);
  if (status != 204) return error_in(result);
  const bool is_delete = result.as_object().contains("deleted");
  return result_in(result, is_delete ? Kind::kDelete : Kind::kPut, is_true(result, "deleted"));
}

/// The outcome of any write, as far as the status and the headers tell it.
std::optional<kv::Outcome> outcome_in(const client::Response& response) {
  kv::Outcome outcome;
  outcome.replayed = response.field("Idempotency-Replayed") == "true";
  if (outcome.replayed) MR_COVERAGE("sim: retry over HTTP gets its first response");
  outcome.revision = revision_in(response.field("ETag"));
  if (response.status == 412) {
    outcome.code = kv::ResultCode::kConditionFailed;
  } else if (client::problem_code(response) == "idempotency_key_reused") {
    outcome.code = kv::ResultCode::kOtherRequest;
  } else if (response.status >= 300) {
    return std::nullopt;
  } else if (const std::string_view deleted = response.field("Multiraft-Deleted");
             !deleted.empty()) {
    if (deleted == "0") outcome.code = kv::ResultCode::kNotFound;
    if (!outcome.replayed) outcome.revision = revision_in(response.field("Multiraft-Index"));
  }
  return outcome;
}

}  // namespace

uint64_t HttpRouter::time_for_retries_ms() const {
  return machines_.node(node_).router(0).time_for_retries_ms();
}

std::string HttpRouter::idempotency_headers(Caller caller, std::string_view token) const {
  if (token.empty()) return "";
  std::string headers = "Idempotency-Key: " + std::string(token) + "\r\n";
  if (caller.first_attempt_ms == 0) return headers;
  headers += "Idempotency-Time: " + std::to_string(caller.first_attempt_ms) + "\r\n";
  return is_retry_ ? headers + "Idempotency-Retry: true\r\n" : headers;
}

template <class T, class Take>
void HttpRouter::send(Needs needs, HttpCall call, Take take, Done<T> done) {
  call.done = [take, done = std::move(done)](const HttpResult& result) mutable {
    std::optional<T> value;
    if (result.response) value = take(*result.response);
    if (!value) return done({{error_in(result)}});
    MR_COVERAGE("sim: request over HTTP succeeds");
    keyspace::Routed<T> reply{{std::move(*value)}};
    reply.position.index = LogIndex(revision_in(result.response->field("Multiraft-Index")).value);
    done(std::move(reply));
  };
  clients_.send(node_, *session_.credential, std::move(needs), std::move(call));
}

void HttpRouter::read(Caller, const std::string& key, host::ReadMode mode,
                      Done<service::ReadAnswer> done) {
  Needs needs{Needs::Role::kReader};
  needs.add_key(key);
  const auto take = [](const client::Response& response) -> std::optional<service::ReadAnswer> {
    service::ReadAnswer answer;
    if (client::problem_code(response) == "no_such_key") return answer;
    if (response.status != 200) return std::nullopt;
    answer.value = SharedBytes::copy_of(response.body);
    answer.revision = revision_in(response.field("ETag"));
    return answer;
  };
  send<service::ReadAnswer>(
      std::move(needs), {.target = "/v1/kv/" + percent_encoded(key) + "?" + consistency_of(mode)},
      take, std::move(done));
}

void HttpRouter::scan(Caller, const service::ScanQuery& query, host::ReadMode mode,
                      Done<service::ScanAnswer> done) {
  std::string target = "/v1/kv?" + consistency_of(mode);
  const bool is_first_page = session_.page_token.empty();
  if (is_first_page || query.reverse) target += bound("start", query.start);
  if (is_first_page || !query.reverse) target += bound("end", query.end);
  if (!is_first_page) target += "&page_token=" + session_.page_token;
  if (query.reverse) target += "&order=desc";
  target += query.count_only ? "&count_only=true" : "&limit=" + std::to_string(query.items_max);
  const auto take = [&token = session_.page_token, counts = query.count_only](
                        const client::Response& response) -> std::optional<service::ScanAnswer> {
    if (response.status != 200) return std::nullopt;
    const json::value body = json::parse(response.body);
    service::ScanAnswer answer;
    if (counts) {
      answer.page.count = body.at("count").to_number<uint64_t>();
      return answer;
    }
    for (const json::value& item : body.at("items").as_array()) {
      answer.page.items.push_back({bytes_in(item, "key"),
                                   SharedBytes::copy_of(bytes_in(item, "value")),
                                   revision_in(bytes_in(item, "etag"))});
    }
    answer.page.revision = revision_in(bytes_in(body, "index"));
    token = bytes_in(body, "next_page_token");
    // The judge of pages needs the boundary, which follows the first byte of the token.
    if (!token.empty()) answer.page.next = decode_base64(token).value_or("?").substr(1);
    return answer;
  };
  send<service::ScanAnswer>({Needs::Role::kReader, {{query.start, query.end}}},
                            {.target = std::move(target)}, take, std::move(done));
}

void HttpRouter::write(Caller caller, const std::string& key, SharedBytes command,
                       Done<service::WriteAnswer> done) {
  const keyspace::ClientCommand decoded(std::move(command));
  const kv::CommandView& view = *decoded.view();
  HttpCall call{.method = view.kind == kv::CommandKind::kPut ? "PUT" : "DELETE",
                .target = "/v1/kv/" + percent_encoded(key),
                .headers = idempotency_headers(caller, view.options.token),
                .body = std::string(view.value)};
  const kv::Condition& condition = view.options.condition;
  if (condition.kind == kv::Condition::Kind::kAbsent) call.headers += "If-None-Match: *\r\n";
  if (condition.kind == kv::Condition::Kind::kRevision) {
    call.headers += "If-Match: \"" + to_string(condition.revision) + "\"\r\n";
  }
  Needs needs{Needs::Role::kWriter};
  needs.add_key(key);
  const auto take = [](const client::Response& response) -> std::optional<service::WriteAnswer> {
    const std::optional<kv::Outcome> outcome = outcome_in(response);
    if (!outcome) return std::nullopt;
    return service::WriteAnswer{*outcome};
  };
  send<service::WriteAnswer>(std::move(needs), std::move(call), take, std::move(done));
}

void HttpRouter::erase(Caller caller, const std::string& start, const std::string& end,
                       const std::string& token, Done<keyspace::EraseAnswer> done) {
  const std::string bounds = bound("start", start) + bound("end", end);
  const auto take = [](const client::Response& response) -> std::optional<keyspace::EraseAnswer> {
    const std::optional<kv::Outcome> outcome = outcome_in(response);
    if (!outcome) return std::nullopt;
    return keyspace::EraseAnswer{outcome->code, outcome->replayed};
  };
  send<keyspace::EraseAnswer>(
      {Needs::Role::kWriter, {{start, end}}},
      {.method = "DELETE",
       .target = "/v1/kv?" + (bounds.empty() ? "start=%00" : bounds.substr(1)),
       .headers = idempotency_headers(caller, token)},
      take, std::move(done));
}

void HttpRouter::transact(Caller caller, const kv::Transaction& transaction,
                          Done<service::WriteAnswer> done) {
  Needs needs{Needs::Role::kReader};
  HttpCall call{.method = "POST",
                .target = "/v1/txn",
                .headers = idempotency_headers(caller, transaction.token)};
  call.body = "{\"compare\":" + list_text(transaction.compares, compare_text, needs);
  call.body += ",\"then\":" + list_text(transaction.then, operation_text, needs);
  call.body += ",\"else\":" + list_text(transaction.otherwise, operation_text, needs) + "}";
  const auto take = [](const client::Response& response) -> std::optional<service::WriteAnswer> {
    std::optional<kv::Outcome> outcome = outcome_in(response);
    if (!outcome) return std::nullopt;
    if (response.status != 200) return service::WriteAnswer{*outcome};
    const json::value body = json::parse(response.body);
    outcome->succeeded = body.at("succeeded").as_bool();
    outcome->revision = revision_in(bytes_in(body, "index"));
    for (const json::value& result : body.at("results").as_array()) {
      outcome->results.push_back(transaction_result_in(result));
    }
    return service::WriteAnswer{*outcome};
  };
  send<service::WriteAnswer>(std::move(needs), std::move(call), take, std::move(done));
}

void HttpRouter::batch(Caller, const std::vector<kv::Operation>& operations,
                       Callback<void(keyspace::BatchAnswer)> done) {
  Needs needs{Needs::Role::kReader};
  HttpCall call{.method = "POST", .target = "/v1/batch"};
  call.body = "{\"ops\":" + list_text(operations, operation_text, needs) + "}";
  call.done = [count = operations.size(),
               done = std::move(done)](const HttpResult& result) mutable {
    keyspace::BatchAnswer answer;
    if (result.response && result.response->status == 200) {
      const json::value body = json::parse(result.response->body);
      for (const json::value& each : body.at("results").as_array()) {
        answer.results.push_back(batch_result_in(each));
      }
    } else {
      answer.results.assign(count, error_in(result));
    }
    done(std::move(answer));
  };
  clients_.send(node_, *session_.credential, std::move(needs), std::move(call));
}

}  // namespace multiraft::sim
