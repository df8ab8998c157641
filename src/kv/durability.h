#pragma once
// Tracks up to which index one group's state is durable.

#include <cstdint>
#include <vector>

#include "multiraft/types.h"

namespace multiraft::kv {

/// Maps each epoch (flush_tracker.h) that is not durable yet to the applied index at its end.
class Durability {
 public:
  Durability() = default;
  explicit Durability(LogIndex durable) : durable_(durable) {}

  /// Everything up to `index` was written in `epoch` or earlier. It has added `bytes` of keys and
  /// values since the last call.
  void written(uint64_t epoch, LogIndex index, uint64_t bytes = 0) {
    if (!marks_.empty() && marks_.back().epoch == epoch) {
      marks_.back().index = index;
      marks_.back().bytes += bytes;
    } else {
      marks_.push_back({epoch, index, bytes});
    }
  }
  /// Removes epochs that have become durable, and returns the durable index.
  LogIndex advance(uint64_t durable_epoch) {
    size_t done = 0;
    while (done < marks_.size() && marks_[done].epoch <= durable_epoch) {
      durable_ = marks_[done++].index;
    }
    marks_.erase(marks_.begin(), marks_.begin() + static_cast<std::ptrdiff_t>(done));
    return durable_;
  }
  bool complete() const { return marks_.empty(); }
  /// The bytes that were written after this epoch.
  uint64_t bytes_after(uint64_t epoch) const {
    uint64_t bytes = 0;
    for (const Mark& mark : marks_) bytes += mark.epoch > epoch ? mark.bytes : 0;
    return bytes;
  }

 private:
  struct Mark {
    uint64_t epoch;
    LogIndex index;
    uint64_t bytes;
  };
  LogIndex durable_;
  std::vector<Mark> marks_;
};

}  // namespace multiraft::kv
