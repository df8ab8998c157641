#include "backup/agent/conditional_writer.h"

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <utility>

#include "base/base64.h"
#include "client/api/keys.h"
#include "client/problem.h"

namespace multiraft::agent {
namespace {

namespace json = boost::json;
using TransactionResult = responses::TransactionResult<responses::Owned>;

client::Request transaction_for(std::span<const PlannedWrite> writes, uint64_t now_ms) {
  json::array comparisons;
  json::array operations;
  for (const PlannedWrite& write : writes) {
    json::object operation{{"key_base64", encode_base64(write.key)}};
    json::object comparison = operation;
    if (write.replaces) {
      comparison["etag"] = to_string(write.replaces);
    } else {
      comparison["exists"] = false;
    }
    comparisons.push_back(std::move(comparison));
    if (write.value) operation["value_base64"] = encode_base64(*write.value);
    if (write.expires_ms != 0) {
      // It is at least a second, because a time to live of 0 would make the key permanent.
      operation["ttl"] = (std::max(write.expires_ms, now_ms + 1) - now_ms + 999) / 1'000;
    }
    operations.push_back(json::object{{write.value ? "put" : "delete", std::move(operation)}});
  }
  json::object body{{"compare", std::move(comparisons)}, {"then", std::move(operations)}};
  client::Request request = client_api::run_transaction("", json::serialize(body)).request;
  request.adds_idempotency_key = true;
  return request;
}

}  // namespace

client_api::MaybeFailure write_unless_changed(client::Client& client,
                                              std::span<const PlannedWrite> writes,
                                              uint64_t now_ms) {
  Result<client::Response> response = client.call(transaction_for(writes, now_ms));
  if (!response) return response;
  const std::string_view code = client::problem_code(*response);
  // The values that a transaction replaces have a limit too.
  const bool is_divisible = writes.size() > 1 && (response->status == 413 || code == "cross_range");
  if (response->status != 200 && code != "response_expired" && !is_divisible) return response;
  if (responses::from_text<TransactionResult>(response->body).succeeded) return std::nullopt;
  if (writes.size() > 1) {
    if (auto failure = write_unless_changed(client, writes.first(writes.size() / 2), now_ms)) {
      return failure;
    }
    return write_unless_changed(client, writes.subspan(writes.size() / 2), now_ms);
  }
  if (!writes.front().is_expiring) return std::nullopt;
  PlannedWrite creation = writes.front();
  creation.replaces = {};
  creation.is_expiring = false;
  return write_unless_changed(client, {&creation, 1}, now_ms);
}

}  // namespace multiraft::agent
