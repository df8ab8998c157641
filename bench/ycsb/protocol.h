// How bench_ycsb talks to each system. A Protocol belongs to one connection, and runs one operation
// at a time. It only turns bytes into bytes, so that all systems share the code for the sockets.
#pragma once

#include <cstddef>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace multiraft::bench {

/// The keys of accounts begin with this prefix. Their values are decimal numbers.
inline constexpr std::string_view kAccountPrefix = "account-";

struct Operation {
  enum class Kind { kRead, kReadMany, kUpdate, kInsert, kScan, kTransfer };

  Kind kind = Kind::kRead;
  std::string key{};
  /// For a transfer, the account that receives. For a scan, a key beyond its last row.
  std::string other_key{};
  std::string_view value{};
  size_t rows = 0;                  ///< The limit of a scan.
  std::vector<std::string> keys{};  ///< The distinct keys of kReadMany.
};

/// What a server expects from a client that uses TLS.
struct Handshake {
  std::string_view request{};  ///< Precedes TLS; the server agrees with the byte 'S'.
  std::string_view alpn{};     ///< In the wire format of that extension.
};

class Protocol {
 public:
  enum class Progress { kWaiting, kSucceeded, kFailed };

  virtual ~Protocol() = default;

  virtual Handshake handshake() const = 0;
  /// Appends the first request of `operation`, which stays valid until it has ended, to `output`.
  virtual void begin(const Operation& operation) = 0;
  /// Removes what it has understood from `input`, and may append further requests to `output`.
  virtual Progress receive() = 0;

  std::string input;
  std::string output;
  std::string error;  ///< The reason for the last kFailed.
};

std::unique_ptr<Protocol> make_multiraft_protocol();
std::unique_ptr<Protocol> make_postgres_protocol();
std::unique_ptr<Protocol> make_etcd_protocol();

/// Returns an environment variable, or an empty string.
inline std::string setting(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

inline void append_big_endian(std::string& bytes, size_t number, int size) {
  for (int i = size - 1; i >= 0; --i) bytes += static_cast<char>(number >> (8 * i));
}

}  // namespace multiraft::bench
