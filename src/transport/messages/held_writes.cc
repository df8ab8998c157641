#include "transport/messages/held_writes.h"

#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "base/tagged_fields.h"

namespace multiraft::transport {
namespace {

uint64_t tenant_of(const wire::Request& request) {
  uint64_t tenant = 0;
  return read_tagged(request.tags, CallTag::kWriteTenant, tenant) ? tenant : 0;
}

}  // namespace

size_t HeldWrites::bytes_of_tenant(const wire::Request& request) const {
  const auto found = bytes_by_tenant_.find(tenant_of(request));
  return found == bytes_by_tenant_.end() ? 0 : found->second;
}

void HeldWrites::add(wire::Request request) {
  const uint64_t id = request.id;
  const uint64_t tenant = tenant_of(request);
  bytes_by_tenant_[tenant] += wire::record_bytes(request);
  order_.push(tenant, id);
  const bool is_new = writes_.emplace(id, std::move(request)).second;
  MR_ASSERT_MSG(is_new, "ids of requests do not repeat");
}

size_t HeldWrites::remove(uint64_t id) {
  const auto removed = writes_.extract(id);
  if (removed.empty()) return 0;
  const size_t bytes = wire::record_bytes(removed.mapped());
  const uint64_t tenant = tenant_of(removed.mapped());
  if ((bytes_by_tenant_[tenant] -= bytes) == 0) bytes_by_tenant_.erase(tenant);
  // A search in `order_` for each write would take quadratic time when many of them expire.
  if (order_.size() > 2 * writes_.size()) {
    order_.remove_if([this](uint64_t other) { return !writes_.contains(other); });
  }
  return bytes;
}

void HeldWrites::move_to(wire::BatchEncoder& batch) {
  while (!empty() && batch.frame_bytes() < limits::kFrameBatchBytesTarget) {
    const auto next = writes_.find(order_.pop());
    if (next == writes_.end()) continue;
    const size_t bytes = wire::record_bytes(next->second);
    const uint64_t tenant = tenant_of(next->second);
    if (!batch.fits(bytes)) {
      return order_.push_ahead(tenant, next->first, [](uint64_t) { return true; });
    }
    batch.add(next->second);
    order_.charge(tenant, bytes);
    remove(next->first);
  }
}

}  // namespace multiraft::transport
