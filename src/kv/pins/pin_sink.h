#pragma once

#include "kv/pins/pin.h"
#include "multiraft/types.h"

namespace multiraft::kv {

/// Learns of the pins that an entry has dropped because of RangeDescriptor::saving_limit_bytes.
class PinSink {
 public:
  virtual ~PinSink() = default;
  /// Called on every replica, on the thread of its worker, with one part of the pin. Must not block
  /// or call the engine. May be repeated after a restart.
  virtual void on_dropped(GroupId group, const Pin& pin) = 0;
};

}  // namespace multiraft::kv
