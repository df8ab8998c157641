#pragma once
// Every row that a scan or a store reads is counted here. This limits what a worker reads at once,
// and stops a read on the pool that nobody waits for.

#include <cstddef>

#include "admission/meter.h"
#include "base/limits.h"
#include "base/progress.h"
#include "kv/kv_engine.h"

namespace multiraft::kv {

class ReadAllowance {
 public:
  static constexpr size_t kRowsMax = 2'000;
  static constexpr size_t kSkippedRowsMax = 2'000;
  static constexpr size_t kBytesMax = 4 * limits::kMiB;

  explicit ReadAllowance(ReadTier tier, size_t rows_max = kRowsMax)
      : is_limited_(tier == ReadTier::kCached), rows_max_(rows_max) {}

  /// Counts a row, and the deleted rows before it. Returns false if the read must end.
  bool take(size_t bytes, size_t skipped_rows = 0) {
    Progress::note();
    ++rows_;
    skipped_rows_ += skipped_rows;
    bytes_ += bytes;
    is_stopped_ = !admission::Meter::count((1 + skipped_rows) * admission::kRowCost + bytes);
    return !is_used_up();
  }
  Status status() const {
    return is_used_up() ? Status(StatusCode::kUnavailable, "too much at once") : Status::ok();
  }

 private:
  bool is_used_up() const {
    return is_stopped_ || (is_limited_ && (rows_ > rows_max_ || bytes_ > kBytesMax ||
                                           skipped_rows_ > kSkippedRowsMax));
  }

  const bool is_limited_;
  const size_t rows_max_;
  size_t rows_ = 0;
  size_t skipped_rows_ = 0;
  size_t bytes_ = 0;
  bool is_stopped_ = false;
};

}  // namespace multiraft::kv
