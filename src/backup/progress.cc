#include "backup/progress.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"

namespace multiraft::backup {

Meter::Meter(env::Environment& env, Progress progress, std::string verb, std::string unit,
             uint64_t total)
    : env_(env),
      progress_(std::move(progress)),
      verb_(std::move(verb)),
      unit_(std::move(unit)),
      began_(env.clock().now()),
      due_(began_),
      total_(total) {}

void Meter::add_bytes(uint64_t bytes) {
  const MutexLock lock(mutex_);
  bytes_ += bytes;
  report();
}

void Meter::add_done() {
  const MutexLock lock(mutex_);
  ++done_;
  report();
}

void Meter::set_remaining(uint64_t parts) {
  const MutexLock lock(mutex_);
  total_ = done_ + parts;
}

void Meter::finish() {
  const MutexLock lock(mutex_);
  due_ = began_;
  report();
}

void Meter::say(const std::string& text) {
  const MutexLock lock(mutex_);
  if (progress_) progress_(text);
}

void Meter::report() {
  const env::MonotonicTime now = env_.clock().now();
  if (!progress_ || now < due_) return;
  // Without a terminal each report is a line, and a long run should not fill a log.
  due_ = now + std::clamp<int64_t>((now - began_) / 20, env::kSecond, 10 * env::kSecond);
  std::string text =
      verb_ + ": " + std::to_string(done_) + " of " + std::to_string(total_) + " " + unit_;
  if (bytes_ >= limits::kMiB) text += ", " + std::to_string(bytes_ / limits::kMiB) + " MiB";
  if (bytes_ >= limits::kMiB && now - began_ >= 100 * env::kMillisecond) {
    const auto elapsed_ms = static_cast<uint64_t>((now - began_) / env::kMillisecond);
    const uint64_t tenths = bytes_ / elapsed_ms * 10'000 / limits::kMiB;
    text += ", " + std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " MiB/s";
  }
  progress_(text);
}

}  // namespace multiraft::backup
