#pragma once
// Counts the memory of a worker's HTTP connections and of the requests that wait in them.

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>

namespace multiraft {

/// Bytes held by all connections of one worker for requests and answers, including commands that
/// wait and values that are being read. The budget only counts: handlers refuse requests (429) when
/// it is exceeded. Thread-safe, because values are counted on the threads that read them.
class MemoryBudget {
 public:
  explicit MemoryBudget(size_t bytes_max) : bytes_max_(bytes_max) {}
  virtual ~MemoryBudget() = default;
  [[nodiscard]] virtual bool take(size_t bytes) {
    if (used_.fetch_add(bytes, std::memory_order_relaxed) + bytes <= bytes_max_) return true;
    used_.fetch_sub(bytes, std::memory_order_relaxed);
    return false;
  }
  virtual void give_back(size_t bytes) { used_.fetch_sub(bytes, std::memory_order_relaxed); }
  size_t total() const { return bytes_max_; }
  virtual bool exhausted() const { return used_.load(std::memory_order_relaxed) >= bytes_max_; }
  size_t used() const { return used_.load(std::memory_order_relaxed); }

 private:
  const size_t bytes_max_;
  std::atomic<size_t> used_{0};
};

/// Bytes counted in a budget until this is destroyed. Any thread.
class MemoryCharge {
 public:
  /// Null if the budget does not have that many bytes left.
  static std::shared_ptr<const MemoryCharge> take(std::shared_ptr<MemoryBudget> budget,
                                                  size_t bytes) {
    if (!budget->take(bytes)) return nullptr;
    return std::make_shared<const MemoryCharge>(std::move(budget), bytes);
  }
  /// Used by take(), which has already subtracted `bytes`.
  MemoryCharge(std::shared_ptr<MemoryBudget> budget, size_t bytes)
      : budget_(std::move(budget)), bytes_(bytes) {}
  ~MemoryCharge() { budget_->give_back(bytes_); }
  MemoryCharge(const MemoryCharge&) = delete;
  MemoryCharge& operator=(const MemoryCharge&) = delete;

 private:
  const std::shared_ptr<MemoryBudget> budget_;
  const size_t bytes_;
};

/// Smaller amounts are not counted: the number of requests is limited as well.
inline constexpr size_t kChargedBytesMin = 2 * 1024;

}  // namespace multiraft
