#pragma once
// Bounds the effects that a worker buffers before it commits them.

#include <cstddef>

#include "base/limits.h"

namespace multiraft::admission {

/// A committed entry cannot be refused, and a few bytes of it can have megabytes of effects. So an
/// engine reports what it has buffered, and the worker commits before it applies the entries of
/// further groups. An object measures what its thread has reported since it was created.
class ApplyCost {
 public:
  static constexpr size_t kBytesMax = 16 * limits::kMiB;

  static void count_buffered(size_t bytes) { buffered_bytes_ += bytes; }

  size_t bytes() const { return buffered_bytes_ - before_; }
  bool is_used_up() const { return bytes() >= kBytesMax; }

 private:
  static inline thread_local size_t buffered_bytes_ = 0;
  const size_t before_ = buffered_bytes_;
};

}  // namespace multiraft::admission
