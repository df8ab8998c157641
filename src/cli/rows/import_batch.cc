#include "cli/rows/import_batch.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_join.h>
#include <absl/time/clock.h>

#include <utility>

#include "client/problem.h"

namespace multiraft::cli {
namespace {

constexpr size_t kBatchRowsMax = 1'000;
/// Below the 1 MiB that nginx accepts by default.
constexpr size_t kBatchBytesMax = 1'000'000;

/// Each range of a batch has its own outcome. One that is unknown outweighs all others.
Exit exit_of_results(const json::value& answer, std::string& why) {
  const json::array* results = find_list(answer, "results");
  if (results == nullptr) {
    why = "the answer has no results";
    return Exit::kFailure;
  }
  Exit exit = Exit::kOk;
  for (const json::value& result : *results) {
    const json::value* status = find_field(result, "status");
    if (status == nullptr || *status == 204) continue;
    Exit own = status->is_int64() ? exit_of(static_cast<int>(status->get_int64())) : Exit::kFailure;
    if (text_in(result, "outcome") == "unknown") own = Exit::kUnknown;
    if (exit != Exit::kOk && own != Exit::kUnknown) continue;
    why = bytes_in(result, "detail");
    exit = own;
  }
  return exit;
}

}  // namespace

bool ImportBatch::has_space_for(const Row& row) const {
  const size_t base64_bytes = (row.key.size() + row.value.size()) / 3 * 4;
  return puts_.empty() || (puts_.size() < kBatchRowsMax && bytes_ + base64_bytes <= kBatchBytesMax);
}

void ImportBatch::add(const Row& row, uint32_t ttl_seconds) {
  puts_.push_back(R"({"put":{"key_base64":")" + absl::Base64Escape(row.key) +
                  R"(","value_base64":")" + absl::Base64Escape(row.value) + '"' +
                  (ttl_seconds > 0 ? ",\"ttl\":" + std::to_string(ttl_seconds) + "}}" : "}}"));
  bytes_ += puts_.back().size() + 1;
}

Exit ImportBatch::send() {
  bytes_ = 0;
  const std::vector<std::string> puts = std::exchange(puts_, {});
  return puts.empty() ? Exit::kOk : send(puts);
}

Exit ImportBatch::send(std::span<const std::string> puts) {
  client::Request request =
      make_post(session_.keyspace() + (is_transaction_ ? "/txn" : "/batch"),
                (is_transaction_ ? "{\"then\":[" : "{\"ops\":[") + absl::StrJoin(puts, ",") + "]}");
  request.adds_idempotency_key = is_transaction_;
  const absl::Time end = absl::Now() + absl::Milliseconds(4 * session_.options().client.timeout_ms);
  for (;; absl::SleepFor(absl::Milliseconds(200))) {
    Result<client::Response> response = session_.send_write(request);
    // The transaction was applied, and only its results are no longer kept.
    if (response && client::problem_code(*response) == "response_expired") return Exit::kOk;
    // The values that a transaction replaces have a limit too, and we do not know their size.
    if (response && response->status == 413 && puts.size() > 1) {
      const Exit first = send(puts.first(puts.size() / 2));
      return first == Exit::kOk ? send(puts.subspan(puts.size() / 2)) : first;
    }
    const Answer answer = session_.judge_write(std::move(response));
    std::string why;
    const Exit exit = answer ? exit_of_results(answer.json(), why) : answer.exit;
    if (exit != Exit::kUnavailable || absl::Now() >= end) {
      if (!why.empty()) session_.complain(why);
      return exit;
    }
    session_.choose_endpoint_again();
  }
}

}  // namespace multiraft::cli
