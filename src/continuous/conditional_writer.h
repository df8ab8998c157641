#pragma once
// Writes many keys in few transactions, each only if nobody has changed it since it was read.

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "multiraft/client.h"
#include "multiraft/status.h"

namespace multiraft::continuous {

struct ConditionalWrite {
  std::string key;
  std::string etag;                  ///< What the key must have. Empty: it must not exist.
  std::optional<std::string> value;  ///< Nothing deletes the key.
  uint64_t ttl_seconds = 0;
  bool is_expiring = false;  ///< The key has `etag`, but may be gone by the time of the write.
};

/// Blocks; one thread.
class ConditionalWriter {
 public:
  /// `client` outlives it, and should retry temporary failures.
  explicit ConditionalWriter(client::Client& client) : client_(client) {}

  /// Each key may come only once.
  Status add(ConditionalWrite write);
  Status flush();
  /// The writes that were left out, because the key had changed to something else.
  uint64_t raced() const { return raced_; }

 private:
  Status send(std::span<const ConditionalWrite> writes);

  client::Client& client_;
  std::vector<ConditionalWrite> writes_;
  size_t bytes_ = 0;
  uint64_t raced_ = 0;
};

}  // namespace multiraft::continuous
