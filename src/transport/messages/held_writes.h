#pragma once
// The forwarded writes that wait for a busy connection, divided among their tenants.

#include <absl/container/flat_hash_map.h>

#include <cstddef>
#include <cstdint>

#include "admission/fair_queue.h"
#include "wire/batch.h"

namespace multiraft::transport {

/// Tenants send equal numbers of bytes, and the writes of one tenant keep their order. The tenant
/// is in CallTag::kWriteTenant. All requests without that tag count as one tenant.
class HeldWrites {
 public:
  bool empty() const { return writes_.empty(); }
  size_t size() const { return writes_.size(); }
  /// The bytes that the tenant of this request has waiting.
  size_t bytes_of_tenant(const wire::Request& request) const;

  void add(wire::Request request);
  /// Returns the size of its record, or 0 if the request is not here.
  size_t remove(uint64_t id);
  /// Moves writes into `batch` until that has its target size.
  void move_to(wire::BatchEncoder& batch);

 private:
  absl::flat_hash_map<uint64_t, wire::Request> writes_;  ///< By id.
  absl::flat_hash_map<uint64_t, size_t> bytes_by_tenant_;
  admission::FairQueue<uint64_t> order_;  ///< Ids, also some that were removed.
};

}  // namespace multiraft::transport
