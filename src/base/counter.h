#pragma once
// A statistics counter that one thread changes and others read.

#include <atomic>
#include <cstdint>

namespace multiraft {

/// Only one thread may change it; any thread may read it. With a single writer no locked
/// instruction is needed: counting costs as much as with a plain integer.
class Counter {
 public:
  void add(uint64_t n = 1) { set(value() + n); }
  void subtract(uint64_t n) { set(value() - n); }
  void set(uint64_t n) { value_.store(n, std::memory_order_relaxed); }
  uint64_t value() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> value_{0};
};

}  // namespace multiraft
