// Reads and writes single keys below /v1.

#include <algorithm>

#include "api/text.h"
#include "rest/accept.h"
#include "rest/etag.h"
#include "rest/handlers.h"
#include "rest/history/requests.h"
#include "rest/key_text.h"
#include "rest/listed_write.h"

namespace multiraft::rest {
namespace {

bool is_visible_ascii(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c < 0x7f; });
}

void on_written_v1(http::Exchange& exchange, const service::WriteAnswer& answer) {
  if (!was_written(exchange, answer.outcome)) return;
  http::Response& response = exchange.response;
  response.status = 204;
  if (exchange.method == http::Method::kDelete) {
    const bool deleted = answer.outcome.code == kv::ResultCode::kApplied;
    response.add_header("Multiraft-Deleted", uint64_t{deleted});
  } else {
    response.add_header("ETag", etag_of(answer.outcome.revision));
  }
}

/// `others`: see listed_write.h.
void write_listed(Call& call, std::string_view key, SharedBytes command,
                  std::vector<kv::Revision> others) {
  using Answer = service::WriteAnswer;
  if (!hold_bytes(*call.exchange, command.size())) return;
  if (call.path.has_group) {
    const auto send = [&groups = call.context.router.groups(), caller = call.caller,
                       group = call.path.group, name = std::string(key)](
                          SharedBytes attempt, Callback<void(service::Reply<Answer>)> done) {
      groups.write(caller, group, name, std::move(attempt), std::move(done));
    };
    return write_if_listed<service::Reply<Answer>>(
        std::move(command), std::move(others), send, call.caller.account,
        answer_with<on_written_v1>(std::move(call.exchange)));
  }
  const auto send = [&router = call.context.router, caller = call.caller, name = std::string(key)](
                        SharedBytes attempt, keyspace::Router::Done<Answer> done) {
    router.write(caller, name, std::move(attempt), std::move(done));
  };
  write_if_listed<keyspace::Routed<Answer>>(
      std::move(command), std::move(others), send, call.caller.account,
      answer_routed_with<on_written_v1>(std::move(call.exchange)));
}

}  // namespace

bool is_idempotency_key(std::string_view text) {
  return !text.empty() && kv::valid_token(text) && is_visible_ascii(text);
}

std::string take_write_options(const http::RequestHead& head, kv::WriteOptions& options) {
  if (head.idempotency_key) {
    options.token = *head.idempotency_key;
    if (!is_idempotency_key(options.token)) {
      return "Idempotency-Key must have 1 to " + std::to_string(limits::kIdempotencyKeyBytesMax) +
             " visible ASCII characters";
    }
  }
  return take_condition(head.if_match, head.if_none_match, options.condition);
}

std::string take_read_options(const Call& call, service::ReadOptions& options) {
  options.consistency = call.context.options.reads;
  if (const std::string* word = call.query.find("consistency")) {
    if (*word == "linearizable") {
      options.consistency = service::Consistency::kLinearizable;
    } else if (*word == "lease") {
      options.consistency = service::Consistency::kLease;
    } else if (*word == "local") {
      options.consistency = service::Consistency::kLocal;
    } else {
      return "\"consistency\" must be linearizable, lease or local";
    }
  }
  const std::string* const staleness = call.query.find("max_staleness");
  const std::string* const min_index = call.query.find("min_index");
  if (std::string wrong = call.query.take_flag("unverified", options.is_unverified);
      !wrong.empty()) {
    return wrong;
  }
  if (options.is_unverified && (options.consistency != service::Consistency::kLocal ||
                                staleness != nullptr || min_index != nullptr)) {
    return "\"unverified\" needs consistency=local, without \"max_staleness\" and \"min_index\"";
  }
  if (staleness == nullptr && min_index == nullptr) return {};
  if (options.consistency != service::Consistency::kLocal) {
    return "\"max_staleness\" and \"min_index\" are allowed only with consistency=local";
  }
  if (staleness != nullptr) {
    options.staleness_ns_max = api::parse_duration(*staleness);
    if (!options.staleness_ns_max) return "\"max_staleness\" must be a time such as 2s or 500ms";
  }
  return call.query.take_number("min_index", 0, UINT64_MAX, options.min_index.value);
}

bool begin_read(Call& call, service::ReadOptions& options) {
  if (std::string wrong = take_read_options(call, options); !wrong.empty()) {
    send_problem(*call.exchange, std::move(wrong));
    return false;
  }
  // The answer depends on these fields, but the request's head will be gone.
  RequestState& state = state_of(*call.exchange);
  state.if_match = joined(call.head.if_match);
  state.if_none_match = joined(call.head.if_none_match);
  return true;
}

void v1_key(Call& call) {
  if (!take_key(call)) return;
  const std::string& key = call.context.key;
  if (!is_safe(call.head.method)) return write_key(call, key, call.body);
  std::optional<keyspace::SnapshotId> snapshot;
  if (std::string wrong = take_snapshot_parameter(call.query, snapshot); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  service::ReadOptions options;
  if (!begin_read(call, options)) return;
  RequestState& state = state_of(*call.exchange);
  state.wants_json = accepts_json(call.head.accept);
  if (state.wants_json) state.key = key;
  if (snapshot) {
    return call.context.router.snapshots().read(
        call.caller, *snapshot, key, answer_routed_with<on_read_v1>(std::move(call.exchange)));
  }
  if (!call.path.has_group) {
    return call.context.router.read(call.caller, key, options,
                                    answer_routed_with<on_read_v1>(std::move(call.exchange)));
  }
  call.context.router.groups().read(call.caller, call.path.group, key, options,
                                    answer_with<on_read_v1>(std::move(call.exchange)));
}

void write_key(Call& call, std::string_view key, std::string_view value) {
  kv::WriteOptions options;
  std::string wrong = take_write_options(call.head, options);
  if (const std::string* ttl = call.query.find("ttl"); ttl != nullptr && wrong.empty()) {
    const int64_t ttl_ns = api::parse_duration(*ttl).value_or(0);
    const int64_t seconds = ttl_ns / env::kSecond;
    if (seconds < 1 || ttl_ns % env::kSecond != 0 || seconds > int64_t{limits::kTtlSecondsMax}) {
      wrong =
          "\"ttl\" must be a number of seconds from 1 to " + std::to_string(limits::kTtlSecondsMax);
    }
    options.ttl_seconds = static_cast<uint32_t>(std::clamp<int64_t>(seconds, 0, UINT32_MAX));
  }
  std::vector<kv::Revision> others = revisions_in(call.head.if_match);
  std::erase(others, options.condition.revision);
  if (wrong.empty() && !others.empty() && !options.token.empty()) {
    wrong = "with an Idempotency-Key, If-Match can have only one ETag";
  }
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  const bool deletes = call.head.method == http::Method::kDelete;
  if (!deletes && !kv::valid_value(value)) {
    return send_problem(*call.exchange, api::value_too_large());
  }
  SharedBytes command =
      deletes ? kv::encode_delete(key, options) : kv::encode_put(key, value, options);
  if (!others.empty()) return write_listed(call, key, std::move(command), std::move(others));
  if (!hold_bytes(*call.exchange, command.size())) return;
  keyspace::GroupRouter& groups = call.context.router.groups();
  if (call.path.family().counted_as == RouteClass::kKeyValue) {
    return groups.write(call.caller, call.path.group, key, std::move(command),
                        answer_with<on_written>(std::move(call.exchange)));
  }
  if (call.path.has_group) {
    return groups.write(call.caller, call.path.group, key, std::move(command),
                        answer_with<on_written_v1>(std::move(call.exchange)));
  }
  call.context.router.write(call.caller, std::string(key), std::move(command),
                            answer_routed_with<on_written_v1>(std::move(call.exchange)));
}

void on_read_v1(http::Exchange& exchange, const service::ReadAnswer& answer) {
  const RequestState& state = state_of(exchange);
  const std::string etag = answer.value ? etag_of(answer.revision) : std::string();
  if (!state.if_match.empty() &&
      (!answer.value || !lists_etag(state.if_match, etag, /*weak=*/false))) {
    if (answer.value) exchange.response.add_header("ETag", etag);
    return fill_problem(exchange, api::precondition_failed(etag));
  }
  if (!answer.value) return fill_problem(exchange, api::no_such_key());
  http::Response& response = exchange.response;
  response.add_header("ETag", etag);
  // No cache or browser sees the headers of a response in a bundle.
  const bool is_visible = !exchange.is_bundled();
  if (is_visible)
    response.headers.append("Cache-Control: no-cache, no-transform\r\nVary: Accept\r\n");
  if (answer.expires_at) response.add_header("Multiraft-Expires-In", answer.expires_in_s);
  if (!state.if_none_match.empty() && lists_etag(state.if_none_match, etag, /*weak=*/true)) {
    response.status = 304;
    return;
  }
  response.status = 200;
  if (state.wants_json) {
    return fill_charged_json(exchange,
                             [&](TextWriter& out) { write_key_text(out, state.key, answer); });
  }
  response.content_type = "application/octet-stream";
  if (is_visible) {
    response.headers.append(
        "X-Content-Type-Options: nosniff\r\nContent-Security-Policy: sandbox\r\n");
  }
  response.value = *answer.value;
  response.charge = answer.charge;
}

}  // namespace multiraft::rest
