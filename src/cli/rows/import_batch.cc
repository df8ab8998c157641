#include "cli/rows/import_batch.h"

#include <absl/strings/str_join.h>
#include <absl/time/clock.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <utility>

#include "base/base64.h"
#include "client/api/keys.h"
#include "client/problem.h"

namespace multiraft::cli {
namespace {

/// Below the 1 MiB that nginx accepts by default.
constexpr size_t kBatchBytesMax = 1'000'000;

bool has_results(const std::string& body) {
  using Outcome = responses::TransactionResult<responses::Owned>;
  return !responses::from_text<Outcome>(body).results.empty();
}

/// ASCII is sent as text, which costs the node less, unless escapes make it longer than base64.
void append_put_field(std::string& put, std::string_view name, const std::string& bytes) {
  put.append("\"").append(name);
  if (bytes.size() <= kBatchBytesMax && is_ascii(bytes)) {
    const std::string quoted = json::serialize(json::string_view(bytes));
    if (quoted.size() <= bytes.size() * 4 / 3 + 2) {
      put.append("\":").append(quoted);
      return;
    }
  }
  append_base64(put += "_base64\":\"", bytes);
  put += '"';
}

}  // namespace

bool ImportBatch::has_space_for(const Row& row) const {
  const size_t base64_bytes = (row.key.size() + row.value.size()) / 3 * 4;
  return puts_.empty() || (puts_.size() < kRowsMax && bytes_ + base64_bytes <= kBatchBytesMax);
}

void ImportBatch::add(const Row& row, uint32_t ttl_seconds) {
  constexpr size_t kFramingBytes = 64;
  std::string& put = puts_.emplace_back(R"({"put":{)");
  put.reserve((row.key.size() + row.value.size()) / 3 * 4 + kFramingBytes);
  append_put_field(put, "key", row.key);
  append_put_field(put += ',', "value", row.value);
  if (ttl_seconds > 0) put += ",\"ttl\":" + std::to_string(ttl_seconds);
  put += "}}";
  bytes_ += put.size() + 1;
  key_hashes_.insert(std::hash<std::string>()(row.key));
}

bool ImportBatch::may_run_beside(const ImportBatch& other) const {
  if (std::max(bytes_, other.bytes_) > 2 * kBatchBytesMax) return false;
  return std::ranges::none_of(key_hashes_,
                              [&](size_t hash) { return other.key_hashes_.contains(hash); });
}

Exit ImportBatch::send(Session& session) const {
  return puts_.empty() ? Exit::kOk : send(session, puts_);
}

Exit ImportBatch::send(Session& session, std::span<const std::string> puts) const {
  const std::string list = absl::StrJoin(puts, ",");
  client::Request request =
      client_api::run_transaction(session.group(), "{\"then\":[" + list + "]}").request;
  request.adds_idempotency_key = true;
  const absl::Time end = absl::Now() + absl::Milliseconds(4 * session.options().client.timeout_ms);
  for (;; absl::SleepFor(absl::Milliseconds(200))) {
    Result<client::Response> response = session.send_write(request);
    // The transaction was applied, and only its results are no longer kept.
    if (response && client::problem_code(*response) == "response_expired") return Exit::kOk;
    // The values that a transaction replaces have a limit too, and we do not know their size.
    if (response && response->status == 413 && puts.size() > 1) {
      const Exit first = send(session, puts.first(puts.size() / 2));
      return first == Exit::kOk ? send(session, puts.subspan(puts.size() / 2)) : first;
    }
    const Answer answer = session.judge_write(std::move(response));
    if (answer && !has_results(answer.response.body)) {
      return session.fail(Exit::kFailure, "the response has no results");
    }
    if (answer.exit != Exit::kUnavailable || answer.is_other_cluster || absl::Now() >= end) {
      return answer.exit;
    }
    session.choose_endpoint_again();
  }
}

}  // namespace multiraft::cli
