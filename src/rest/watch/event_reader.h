#pragma once
// Turns the events of another node's watch (with confirm=true) back into changes.

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "kv/change_feed.h"

namespace multiraft::rest {

struct ReadEvents {
  size_t events = 0;
  std::vector<kv::Change> changes;
  kv::Revision through;           ///< All changes up to here have been read; 0 says nothing.
  std::deque<std::string> bytes;  ///< What `changes` points to.
};

class EventReader {
 public:
  /// Adds the events that these bytes complete. False if one is malformed.
  bool feed(std::string_view bytes, ReadEvents& read);
  /// Size of the event that is not complete yet.
  size_t waiting_bytes() const { return partial_.size(); }

 private:
  std::string partial_;
};

}  // namespace multiraft::rest
