#pragma once
// Reads the keys that a span of the cluster has now.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "base/span.h"
#include "kv/stored_value.h"
#include "multiraft/client.h"

namespace multiraft::agent {

struct LiveKey {
  std::string key;
  std::string value;
  kv::Revision revision;
  kv::WallTime expires_at;

  kv::StoredValue stored() const { return {revision, expires_at, value}; }
};

/// It holds one page at a time. Without a fence, the pages are from different instants. Blocks.
class LiveKeys {
 public:
  /// `client` outlives it. `fence_token` passes a fence that refuses reads, and may be empty.
  LiveKeys(client::Client& client, KeySpan span, std::string fence_token);

  /// The next key in ascending order, or null at the end. Valid until pop().
  Result<const LiveKey*> front();
  void pop() { page_.pop_front(); }
  /// Visits and pops the remaining keys.
  Status for_each(absl::FunctionRef<Status(const LiveKey&)> visit);

 private:
  Status read_page();

  client::Client& client_;
  const KeySpan span_;
  const std::string fence_token_;
  std::string page_token_;
  bool is_last_page_ = false;
  std::deque<LiveKey> page_;
};

/// Covers the value, the ETag and the expiry time.
uint64_t row_checksum(const kv::StoredValue& row);

/// Tells two states of a span apart, whether they come from the cluster or from a backup.
struct SpanDigest {
  uint64_t keys = 0;
  uint64_t checksum = 0;

  /// Keys ascend.
  void add(std::string_view key, uint64_t checksum_of_row);
  friend bool operator==(const SpanDigest&, const SpanDigest&) = default;
};

}  // namespace multiraft::agent
