#pragma once
// Computes the rate of writes that RocksDB's flushes and compactions sustain (ADR 0048).

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/limits.h"

namespace multiraft::kv {

/// The limit for one kind of background job. It begins at twice the measured speed of those jobs,
/// and a proportional-integral controller on their lag decides how often that is halved. The
/// integral finds the write amplification, which need not be known. Not thread-safe.
class WriteLimit {
 public:
  /// Jobs that make no progress for this long are stuck, and slower writes would not help them.
  static constexpr int64_t kStuckNs = 10'000'000'000;
  /// Jobs on tiny files mostly wait for syncs, so their speed says nothing about the disk.
  static constexpr double kJobBytesPerSecondMin = 16 * limits::kMiB;

  struct Sample {
    int64_t now_ns = 0;
    /// Negative while the jobs keep up, and 1 where writes have to be refused or stopped.
    double lag = -1;
    uint64_t job_bytes = 0;      ///< All that the jobs have written so far.
    uint64_t written_bytes = 0;  ///< All that commits have written so far.
  };

  static WriteLimit for_compactions(uint64_t memtable_bytes) {
    return {memtable_bytes,
            {.gain = 2.4, .steep_from = 0.375, .steep_gain = 9.6, .learning = 0.1, .rise = 0.25}};
  }
  static WriteLimit for_flushes(uint64_t memtable_bytes) {
    return {memtable_bytes,
            {.gain = 1, .steep_from = 0.5, .steep_gain = 4, .learning = 0.3, .rise = 4}};
  }

  /// Returns bytes per second, or nullopt if there is no limit. Call it several times per second.
  std::optional<uint64_t> update(const Sample& sample) {
    const std::optional<Sample> last = std::exchange(last_, sample);
    const auto worked = static_cast<double>(last ? sample.job_bytes - last->job_bytes : 0);
    if (!last || worked > 0 || sample.lag < 0) progressed_ns_ = sample.now_ns;
    if (!last) return std::nullopt;
    const double seconds = static_cast<double>(sample.now_ns - last->now_ns) / 1e9;
    const auto written = static_cast<double>(sample.written_bytes - last->written_bytes);

    // Ingestions and forced flushes also add files. Clients that write little are not the cause,
    // so the lag counts only as fast as they write.
    lag_ =
        std::min({sample.lag, std::max(lag_, 0.0) + shape_.rise * written / memtable_bytes_, 1.0});
    // The lag drops abruptly at the end of each job, so a high gain would alternate between full
    // speed and a crawl. It is high only where writes are about to be refused.
    const double error =
        shape_.gain * lag_ + shape_.steep_gain * std::max(lag_ - shape_.steep_from, 0.0);
    // The integral advances with the data and not with time, so that it is stable for any disk and
    // memtable. A limit that is far too low would then last long, so the jobs' work counts too.
    const double bytes = error < 0 ? std::max(written, worked / kAmplificationMax) : written;
    // Some writes do not obey the limit, such as those with which a node catches up. Lowering it
    // further would not slow them down, and it would remain too low long after them.
    excess_bytes_ = std::clamp(excess_bytes_ + written - kExcessFactor * rate_ * seconds, 0.0,
                               2 * memtable_bytes_);
    if (error < 0 || excess_bytes_ < memtable_bytes_) {
      integral_ += shape_.learning * error * bytes / memtable_bytes_;
    }
    if (worked > 0 || sample.lag >= 0) {
      measure_speed(worked, seconds);
    } else {
      const bool is_in_use = written > rate_ * seconds / 2;
      integral_ -= seconds / (is_in_use ? kIdleJobsDoublingSeconds : kNoLoadDoublingSeconds);
    }
    integral_ = std::clamp(integral_, 0.0, kIntegralMax);

    const double halvings = integral_ + error;
    const double speed = std::max(job_bytes_ / std::max(job_seconds_, 1e-3), kJobBytesPerSecondMin);
    rate_ = 2 * speed * std::exp2(-halvings);
    if (halvings < 0 || sample.now_ns - progressed_ns_ >= kStuckNs) return std::nullopt;
    return static_cast<uint64_t>(rate_);
  }

 private:
  static constexpr double kAveragedSeconds = 5;
  static constexpr double kAmplificationMax = 32;
  static constexpr double kIntegralMax = 8;
  /// Commands that obey the limit store less than this multiple of it.
  static constexpr double kExcessFactor = 4;
  /// How fast the limit recovers while no job runs.
  static constexpr double kIdleJobsDoublingSeconds = 30;
  static constexpr double kNoLoadDoublingSeconds = 2;

  struct Shape {
    double gain = 0;  ///< Halvings per unit of lag.
    double steep_from = 0;
    double steep_gain = 0;  ///< Further halvings per unit of lag above `steep_from`.
    double learning = 0;    ///< The part of those halvings that each memtable adds to the integral.
    double rise = 0;        ///< The most that each memtable adds to the lag.
  };
  WriteLimit(uint64_t memtable_bytes, const Shape& shape)
      : memtable_bytes_(static_cast<double>(memtable_bytes)), shape_(shape) {}

  void measure_speed(double bytes, double seconds) {
    const double kept = std::exp(-seconds / kAveragedSeconds);
    job_bytes_ = job_bytes_ * kept + bytes;
    job_seconds_ = job_seconds_ * kept + seconds;
  }

  const double memtable_bytes_;
  const Shape shape_;
  std::optional<Sample> last_;
  double lag_ = -1;
  double integral_ = 0;
  double rate_ = 0;
  double excess_bytes_ = 0;  ///< What was recently written beyond kExcessFactor times the rate.
  double job_bytes_ = 0;
  double job_seconds_ = 0;
  int64_t progressed_ns_ = 0;
};

}  // namespace multiraft::kv
