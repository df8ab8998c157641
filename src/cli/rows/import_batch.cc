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

/// Each range of a batch has its own outcome. One that is unknown outweighs all others.
Exit exit_of_results(const std::string& body, std::string& why) {
  const auto results =
      responses::from_text<responses::BatchResults<responses::Owned>>(body).results;
  if (results.empty()) {
    why = "the response has no results";
    return Exit::kFailure;
  }
  Exit exit = Exit::kOk;
  for (const auto& result : results) {
    // The results of a transaction have no status.
    if (result.status == 0 || result.status == 204) continue;
    const Exit own =
        result.outcome == "unknown" ? Exit::kUnknown : exit_of(static_cast<int>(result.status));
    if (exit != Exit::kOk && own != Exit::kUnknown) continue;
    why = result.detail.value_or("");
    exit = own;
  }
  return exit;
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
      is_transaction_
          ? client_api::run_transaction(session.group(), "{\"then\":[" + list + "]}").request
          : client_api::run_batch(session.group(), "{\"ops\":[" + list + "]}").request;
  request.adds_idempotency_key = is_transaction_;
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
    std::string why;
    const Exit exit = answer ? exit_of_results(answer.response.body, why) : answer.exit;
    if (exit != Exit::kUnavailable || answer.is_other_cluster || absl::Now() >= end) {
      if (!why.empty()) session.complain(why);
      return exit;
    }
    session.choose_endpoint_again();
  }
}

}  // namespace multiraft::cli
