#pragma once
// Events of whole revisions, in their order. Each is encoded once, however many watchers get it.

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "etcd/api/key_value.pb.h"

namespace multiraft::etcd {

class EventPage {
 public:
  explicit EventPage(std::vector<mvccpb::Event> events) : events_(std::move(events)) {}

  uint32_t size() const { return static_cast<uint32_t>(events_.size()); }
  const mvccpb::Event& operator[](uint32_t index) const { return events_[index]; }
  int64_t revision(uint32_t index) const { return events_[index].kv().mod_revision(); }
  /// The event as a field of a WatchResponse, to be appended to the encoded other fields.
  const std::string& field(uint32_t index, bool with_previous);

 private:
  std::vector<mvccpb::Event> events_;
  std::array<std::vector<std::string>, 2> fields_;  ///< Without and with the previous version.
};

}  // namespace multiraft::etcd
