#include "etcd/store/event_page.h"

#include "base/assert.h"
#include "etcd/api/rpc.pb.h"

namespace multiraft::etcd {

const std::string& EventPage::field(uint32_t index, bool with_previous) {
  MR_ASSERT(index < events_.size());
  mvccpb::Event& event = events_[index];
  const bool omits = !with_previous && event.has_prev_kv();
  std::vector<std::string>& fields = fields_[with_previous ? 1 : 0];
  fields.resize(events_.size());
  std::string& field = fields[index];
  if (!field.empty()) return field;
  mvccpb::KeyValue* const previous = omits ? event.release_prev_kv() : nullptr;
  // The carrier only borrows the event, so that its value is not copied twice.
  etcdserverpb::WatchResponse carrier;
  carrier.mutable_events()->UnsafeArenaAddAllocated(&event);
  carrier.SerializeToString(&field);
  (void)carrier.mutable_events()->UnsafeArenaReleaseLast();
  if (omits) event.set_allocated_prev_kv(previous);
  return field;
}

}  // namespace multiraft::etcd
