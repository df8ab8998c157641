#pragma once
// Follows the pins of all ranges through their logs. Only a pin command may move a pin, and only
// such a command or a write may drop one. So splits and merges must leave every key with the pins
// that it had. PinJudge decides whether a drop had a reason.

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/pins/pin.h"

namespace multiraft::sim {

class PinLedger {
 public:
  struct Cause {
    std::string_view command;
    bool has_changed_keys = false;
    uint64_t moment = 0;  ///< See KeySpace::moment().
  };
  /// `parts` are those of all ranges after the command. Adds the parts that are gone to `lost`.
  /// Returns what is wrong, or an empty string.
  std::string update(std::vector<kv::Pin> parts, const Cause& cause, std::vector<kv::Pin>& lost);

  const std::vector<kv::Pin>& parts() const { return parts_; }
  /// The last moment at which a key has lost this pin. 0: none has.
  uint64_t snapshot_dropped_at(uint64_t id) const { return dropped_at(false, id); }
  uint64_t feed_dropped_at(uint64_t id) const { return dropped_at(true, id); }

 private:
  uint64_t dropped_at(bool is_feed, uint64_t id) const;

  std::vector<kv::Pin> parts_;
  std::map<std::pair<bool, uint64_t>, uint64_t> drops_;  ///< By is_feed() and id.
};

}  // namespace multiraft::sim
