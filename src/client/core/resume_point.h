#pragma once
// Lets the reader of a stream deliver each change once, although the stream may break anywhere. It
// holds each change back until a position covers it. A new stream from the last position then sends
// exactly the changes that were held back.

#include <cstddef>
#include <utility>
#include <vector>

#include "base/limits.h"

namespace multiraft::client_core {

/// A node sends a position at least ten times per second while changes flow.
inline constexpr size_t kHeldBytesMax = 256 * limits::kMiB;
inline constexpr const char* kTooManyHeldChanges =
    "the changes that have come without a position are too large, at more than 256 MiB: check any "
    "proxy, and start again without a position";

template <class Change, class Position>
class ResumePoint {
 public:
  explicit ResumePoint(Position start = {}) : position_(std::move(start)) {}

  /// It covers exactly the changes that advance() has returned.
  const Position& position() const { return position_; }

  /// `bytes` is the memory that the change owns. Returns false if too much is held, and the stream
  /// must end. No later change may then be given.
  [[nodiscard]] bool hold(Change change, size_t bytes) {
    held_bytes_ += sizeof(Change) + bytes;
    if (held_bytes_ > kHeldBytesMax) return false;
    held_.push_back(std::move(change));
    return true;
  }

  /// The stream has sent a position. Returns the changes that it releases, in order.
  std::vector<Change> advance(Position position) {
    position_ = std::move(position);
    held_bytes_ = 0;
    return std::exchange(held_, {});
  }

  /// The stream has ended, so the next one sends the held changes again.
  void rewind() {
    held_ = std::vector<Change>();
    held_bytes_ = 0;
  }

 private:
  Position position_;
  std::vector<Change> held_;
  size_t held_bytes_ = 0;
};

}  // namespace multiraft::client_core
