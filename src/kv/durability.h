#pragma once
// Tracks up to which index one group's state is durable.

#include <cstdint>
#include <vector>

#include "multiraft/types.h"

namespace multiraft::kv {

/// The size of rows that were put, with their keys.
struct PutBytes {
  uint64_t data = 0;
  uint64_t history = 0;  ///< Saved rows.

  void add(const PutBytes& more) {
    data += more.data;
    history += more.history;
  }
};

/// Maps each epoch (flush_tracker.h) that is not durable yet to the applied index at its end.
class Durability {
 public:
  Durability() = default;
  explicit Durability(LogIndex durable) : durable_(durable) {}

  /// Everything up to `index` was written in `epoch` or earlier. It has added `bytes` since the
  /// last call.
  void written(uint64_t epoch, LogIndex index, PutBytes bytes = {}) {
    if (!marks_.empty() && marks_.back().epoch == epoch) {
      marks_.back().index = index;
      marks_.back().bytes.add(bytes);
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
  PutBytes bytes_after(uint64_t epoch) const {
    PutBytes bytes;
    for (const Mark& mark : marks_) {
      if (mark.epoch > epoch) bytes.add(mark.bytes);
    }
    return bytes;
  }

 private:
  struct Mark {
    uint64_t epoch;
    LogIndex index;
    PutBytes bytes;
  };
  LogIndex durable_;
  std::vector<Mark> marks_;
};

}  // namespace multiraft::kv
