#pragma once
// What a replica of a range stores. All numbers are estimates, and differ between replicas.

#include <cstdint>

namespace multiraft {

struct Footprint {
  uint64_t data_bytes = 0;     ///< Keys and values. Only these can make a range split.
  uint64_t history_bytes = 0;  ///< Old values that snapshots and feeds have saved.
  uint64_t request_bytes = 0;  ///< Remembered requests and their responses.
  /// How much the pins use of what a merged range may have (kv/pins/merge_limits.h). It can exceed
  /// 100.
  uint32_t pin_percent = 0;

  uint64_t total_bytes() const { return data_bytes + history_bytes + request_bytes; }
  friend bool operator==(const Footprint&, const Footprint&) = default;
};

}  // namespace multiraft
