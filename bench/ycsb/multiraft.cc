// The sharded keyspace of multiraft over HTTP/1.1.

#include <cstdlib>
#include <cstring>

#include "../common/idempotency_keys.h"
#include "protocol.h"

namespace multiraft::bench {
namespace {

/// memmem() is much faster than find() on pages of many rows.
size_t position_of(std::string_view text, std::string_view part, size_t from = 0) {
  const void* found = ::memmem(text.data() + from, text.size() - from, part.data(), part.size());
  return found ? static_cast<size_t>(static_cast<const char*>(found) - text.data()) : text.npos;
}

class MultiraftProtocol final : public Protocol {
 public:
  MultiraftProtocol() {
    const std::string token = setting("BENCH_TOKEN");
    if (!token.empty()) head_ += "Authorization: Bearer " + token + "\r\n";
  }

  Handshake handshake() const override { return {}; }

  void begin(const Operation& operation) override {
    operation_ = &operation;
    rows_left_ = operation.rows;
    switch (operation.kind) {
      case Operation::Kind::kRead:
        return get("/v1/kv/" + operation.key);
      case Operation::Kind::kReadMany:
        return get_many(operation.keys);
      case Operation::Kind::kUpdate:
      case Operation::Kind::kInsert:
        return write("PUT /v1/kv/" + operation.key, operation.value);
      case Operation::Kind::kScan:
        return get(page_path());
      case Operation::Kind::kTransfer:
        return write("POST /v1/txn", R"({"then":[{"add":{"by":"-1","key":")" + operation.key +
                                         R"("}},{"add":{"by":"1","key":")" + operation.other_key +
                                         R"("}}]})");
    }
  }

  Progress receive() override {
    const size_t head_end = position_of(input, "\r\n\r\n");
    if (head_end == input.npos) return Progress::kWaiting;
    constexpr std::string_view kLength = "\r\nContent-Length:";
    const size_t length_at = position_of(std::string_view(input).substr(0, head_end), kLength);
    const size_t length =
        length_at == input.npos ? 0 : std::strtoul(&input[length_at + kLength.size()], nullptr, 10);
    const std::string_view body = std::string_view(input).substr(head_end + 4);
    if (body.size() < length) return Progress::kWaiting;

    Progress progress = Progress::kSucceeded;
    if (!input.starts_with("HTTP/1.1 2")) {
      error = body.empty() ? input.substr(0, input.find('\r')) : std::string(body);
      progress = Progress::kFailed;
    } else if (operation_->kind == Operation::Kind::kScan && continue_scan(body)) {
      progress = Progress::kWaiting;
    }
    input.clear();
    return progress;
  }

 private:
  void get(const std::string& path) { output += "GET " + path + head_ + "\r\n"; }

  /// Like the client libraries, this sends a transaction without an idempotency key.
  void get_many(const std::vector<std::string>& keys) {
    std::string body = R"({"then":[)";
    for (const std::string& key : keys) body += R"({"get":{"key":")" + key + R"("}},)";
    body.back() = ']';
    send("POST /v1/txn", "", body + "}");
  }

  void write(const std::string& method_and_path, std::string_view body) {
    send(method_and_path, ::bench::idempotency_header_lines(), body);
  }

  void send(const std::string& method_and_path, const std::string& lines, std::string_view body) {
    output += method_and_path + head_ + lines + "Content-Length: " + std::to_string(body.size()) +
              "\r\n\r\n";
    output += body;
  }

  std::string page_path() const {
    return "/v1/kv?start=" + operation_->key + "&limit=" + std::to_string(rows_left_);
  }

  /// A page ends with its range. The scan then needs another one to get as many rows as it would
  /// from the other systems.
  bool continue_scan(std::string_view page) {
    for (size_t at = 0; rows_left_ > 0 && (at = position_of(page, "\"key\":", at)) != page.npos;
         ++at) {
      --rows_left_;
    }
    if (rows_left_ == 0) return false;
    constexpr std::string_view kToken = "\"next_page_token\":\"";
    const size_t token_at = position_of(page, kToken);
    if (token_at == page.npos) return false;
    page.remove_prefix(token_at + kToken.size());
    get(page_path() + "&page_token=" + std::string(page.substr(0, page.find('"'))));
    return true;
  }

  /// What follows the path in every request.
  std::string head_ = " HTTP/1.1\r\nHost: localhost\r\n" + setting("BENCH_HEADERS");
  const Operation* operation_ = nullptr;
  size_t rows_left_ = 0;
};

}  // namespace

std::unique_ptr<Protocol> make_multiraft_protocol() {
  return std::make_unique<MultiraftProtocol>();
}

}  // namespace multiraft::bench
