// PostgreSQL's extended query protocol. Each operation is one prepared statement, which commits in
// the same round trip. bench/common/postgres.py creates the role and the tables.

#include <algorithm>
#include <array>
#include <initializer_list>
#include <utility>

#include "protocol.h"

namespace multiraft::bench {
namespace {

using namespace std::string_view_literals;

constexpr std::array<std::pair<std::string_view, std::string_view>, 7> kStatements = {{
    {"read", "SELECT value FROM records WHERE key = $1"},
    {"many", "SELECT key, value FROM records WHERE key = ANY ($1)"},
    {"update", "UPDATE records SET value = $2 WHERE key = $1"},
    {"insert", "INSERT INTO records VALUES ($1, $2)"},
    {"open", "INSERT INTO accounts VALUES ($1, $2)"},
    {"scan", "SELECT key, value FROM records WHERE key >= $1 ORDER BY key LIMIT $2"},
    // The index yields both rows in key order, so that transfers cannot deadlock.
    {"transfer",
     "UPDATE accounts SET balance = balance + CASE key WHEN $1 THEN -1 ELSE 1 END "
     "WHERE key IN ($1, $2)"},
}};

class PostgresProtocol final : public Protocol {
 public:
  /// The server trusts the role, so the statements need not wait for the end of the login.
  PostgresProtocol() {
    constexpr auto kStartup = "\0\3\0\0user\0bench\0database\0postgres\0\0"sv;
    append_big_endian(output, kStartup.size() + 4, 4);
    output += kStartup;
    for (const auto& [name, sql] : kStatements) {
      message('P', std::string(name) + '\0' + std::string(sql) + std::string(3, '\0'));
    }
  }

  Handshake handshake() const override { return {.request = "\0\0\0\x08\x04\xd2\x16\x2f"sv}; }

  void begin(const Operation& operation) override {
    has_failed_ = false;
    const std::string& key = operation.key;
    switch (operation.kind) {
      case Operation::Kind::kRead:
        return execute("read", {key});
      case Operation::Kind::kReadMany:
        return execute("many", {array_of(operation.keys)});
      case Operation::Kind::kUpdate:
        return execute("update", {key, operation.value});
      case Operation::Kind::kInsert:
        return execute(key.starts_with(kAccountPrefix) ? "open" : "insert", {key, operation.value});
      case Operation::Kind::kScan:
        return execute("scan", {key, std::to_string(operation.rows)});
      case Operation::Kind::kTransfer:
        return execute("transfer", {key, operation.other_key});
    }
  }

  Progress receive() override {
    std::string_view rest = input;
    Progress progress = Progress::kWaiting;
    while (rest.size() >= 5) {
      size_t size = 0;
      for (const char byte : rest.substr(1, 4)) size = size << 8 | static_cast<unsigned char>(byte);
      if (rest.size() <= size) break;
      const char type = rest[0];
      const std::string_view body = rest.substr(5, size - 4);
      rest.remove_prefix(size + 1);
      // An error, or the completion of a statement that has found no row.
      if (type == 'E' || (type == 'C' && body.ends_with(" 0\0"sv))) {
        has_failed_ = true;
        error = body;
        std::ranges::replace(error, '\0', ' ');
      }
      // The first ReadyForQuery ends the login, and each further one an operation.
      if (type == 'Z' && std::exchange(is_logged_in_, true)) {
        progress = has_failed_ ? Progress::kFailed : Progress::kSucceeded;
      }
    }
    input.erase(0, input.size() - rest.size());
    return progress;
  }

 private:
  static std::string array_of(const std::vector<std::string>& keys) {
    std::string text = "{";
    for (const std::string& key : keys) text += key + ',';
    text.back() = '}';
    return text;
  }

  void message(char type, std::string_view body) {
    output += type;
    append_big_endian(output, body.size() + 4, 4);
    output += body;
  }

  /// Sends Bind, Execute and Sync for the unnamed portal, with parameters and results as text.
  void execute(std::string_view statement, std::initializer_list<std::string_view> parameters) {
    std::string bind = '\0' + std::string(statement) + std::string(3, '\0');
    append_big_endian(bind, parameters.size(), 2);
    for (const std::string_view parameter : parameters) {
      append_big_endian(bind, parameter.size(), 4);
      bind += parameter;
    }
    bind.append(2, '\0');
    message('B', bind);
    message('E', "\0\0\0\0\0"sv);
    message('S', "");
  }

  bool is_logged_in_ = false;
  bool has_failed_ = false;
};

}  // namespace

std::unique_ptr<Protocol> make_postgres_protocol() { return std::make_unique<PostgresProtocol>(); }

}  // namespace multiraft::bench
