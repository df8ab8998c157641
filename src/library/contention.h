#pragma once
// What run_transaction() asks for after a conflict. clients/README.md specifies the same rule for
// the client libraries.

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "keyspace/router.h"

namespace multiraft::library {

/// The keys and spans that one or more runs of a function have used.
struct Usage {
  struct Key {
    bool is_read = false;
    bool is_written = false;
    bool is_added_to = false;
  };
  std::map<std::string, Key> keys;
  std::map<std::string, std::string> spans;  ///< From start to end.
  bool scans_values = false;
  bool writes = false;

  bool covers(const std::string& key) const;
  bool has(const std::string& key) const { return keys.contains(key) || covers(key); }
  /// True if it has all keys of the selectors.
  bool has_all(const std::vector<kv::Selector>& selectors) const;
  void include(const Usage& other);
};

class Contention {
 public:
  /// `run` has lost a conflict, and has spent `function_ms` outside of requests for these keys.
  /// Returns the request that precedes the next run; nullopt if there is nothing to ask for.
  std::optional<keyspace::RefreshRequest> after(Usage run, int64_t function_ms, int64_t age_ms);
  uint64_t conflicts() const { return conflicts_; }

 private:
  uint64_t conflicts_ = 0;
  uint64_t streak_ = 0;  ///< So many of the latest runs have had stable keys.
  Usage previous_;
  Usage all_;
  uint32_t hold_ms_ = 0;  ///< Of the last reservation.
};

}  // namespace multiraft::library
