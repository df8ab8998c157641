#pragma once
// Limits what a worker reads of a store at once.

#include <cstddef>

#include "base/limits.h"
#include "kv/kv_engine.h"

namespace multiraft::kv {

class ReadAllowance {
 public:
  static constexpr size_t kRowsMax = 2'000;
  static constexpr size_t kBytesMax = 4 * limits::kMiB;

  explicit ReadAllowance(ReadTier tier) : is_limited_(tier == ReadTier::kCached) {}

  /// Counts a row. False if it is one too many.
  bool take(size_t bytes) {
    ++rows_;
    bytes_ += bytes;
    return !is_used_up();
  }
  Status status() const {
    return is_used_up() ? Status(StatusCode::kUnavailable, "too much at once") : Status::ok();
  }

 private:
  bool is_used_up() const { return is_limited_ && (rows_ > kRowsMax || bytes_ > kBytesMax); }

  const bool is_limited_;
  size_t rows_ = 0;
  size_t bytes_ = 0;
};

}  // namespace multiraft::kv
