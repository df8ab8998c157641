#include "continuous/conditional_writer.h"

#include <boost/json/serialize.hpp>
#include <utility>

#include "backup/answers.h"
#include "base/base64.h"
#include "base/limits.h"
#include "client/problem.h"
#include "responses/keys.h"
#include "responses/reader.h"

namespace multiraft::continuous {
namespace {

namespace json = boost::json;
using TransactionResult = responses::TransactionResult<responses::Owned>;

/// Each write also has a comparison.
constexpr size_t kWritesAtOnce = limits::kTransactionItemsMax / 2;
/// In base64, this stays below the 1 MiB that nginx accepts by default.
constexpr size_t kWriteBytesAtOnce = 650'000;

client::Request transaction_for(std::span<const ConditionalWrite> writes) {
  json::array comparisons;
  json::array operations;
  for (const ConditionalWrite& write : writes) {
    json::object operation{{"key_base64", encode_base64(write.key)}};
    json::object comparison = operation;
    if (write.etag.empty()) {
      comparison["exists"] = false;
    } else {
      comparison["etag"] = write.etag;
    }
    comparisons.push_back(std::move(comparison));
    if (write.value) operation["value_base64"] = encode_base64(*write.value);
    if (write.ttl_seconds > 0) operation["ttl"] = write.ttl_seconds;
    operations.push_back(json::object{{write.value ? "put" : "delete", std::move(operation)}});
  }
  json::object body{{"compare", std::move(comparisons)}, {"then", std::move(operations)}};
  client::Request request{"POST", "/v1/txn", {}, json::serialize(body), "application/json"};
  request.adds_idempotency_key = true;
  return request;
}

/// A failed comparison may be due to an earlier attempt whose response was lost.
Result<bool> has_effect(client::Client& client, const ConditionalWrite& write) {
  const json::object get{{"get", json::object{{"key_base64", encode_base64(write.key)}}}};
  json::array operations;
  operations.emplace_back(get);
  const Result<client::Response> response =
      client.call({"POST",
                   "/v1/txn",
                   {},
                   json::serialize(json::object{{"then", std::move(operations)}}),
                   "application/json"});
  if (!response) return response.status();
  if (response->status != 200) return backup::problem_of(*response);
  const auto results = responses::from_text<TransactionResult>(response->body).results;
  if (results.empty() || !results.front().get) return false;
  const responses::GetResult<responses::Owned>& item = *results.front().get;
  if (!item.etag) return !write.value;
  return write.value == item.value.value_or("");
}

}  // namespace

Status ConditionalWriter::add(ConditionalWrite write) {
  const size_t bytes = 2 * write.key.size() + (write.value ? write.value->size() : 0);
  if (writes_.size() == kWritesAtOnce || bytes_ + bytes > kWriteBytesAtOnce) {
    MR_RETURN_IF_ERROR(flush());
  }
  bytes_ += bytes;
  writes_.push_back(std::move(write));
  return Status::ok();
}

Status ConditionalWriter::flush() {
  bytes_ = 0;
  return writes_.empty() ? Status::ok() : send(std::exchange(writes_, {}));
}

Status ConditionalWriter::send(std::span<const ConditionalWrite> writes) {
  const Result<client::Response> response = client_.call(transaction_for(writes));
  if (!response) return response.status();
  const std::string_view code = client::problem_code(*response);
  // The values that a transaction replaces have a limit too.
  const bool is_divisible = writes.size() > 1 && (response->status == 413 || code == "cross_range");
  if (response->status != 200 && code != "response_expired" && !is_divisible) {
    return backup::problem_of(*response);
  }
  if (responses::from_text<TransactionResult>(response->body).succeeded) return Status::ok();
  if (writes.size() > 1) {
    MR_RETURN_IF_ERROR(send(writes.first(writes.size() / 2)));
    return send(writes.subspan(writes.size() / 2));
  }
  if (writes.front().is_expiring) {
    ConditionalWrite creation = writes.front();
    creation.etag.clear();
    creation.is_expiring = false;
    return send({&creation, 1});
  }
  const Result<bool> is_done = has_effect(client_, writes.front());
  if (is_done && !*is_done) ++raced_;
  return is_done.status();
}

}  // namespace multiraft::continuous
