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

/// A part of a budget that can grow and shrink, and is returned when this object is destroyed. Used
/// by one thread at a time.
class MemoryCharge {
 public:
  /// A charge of a fixed size, which several owners may share on any thread. Null if the budget
  /// does not have that many bytes left.
  static std::shared_ptr<const MemoryCharge> take(std::shared_ptr<MemoryBudget> budget,
                                                  size_t bytes) {
    if (!budget->take(bytes)) return nullptr;
    auto charge = std::make_shared<MemoryCharge>(std::move(budget));
    charge->bytes_ = bytes;
    return charge;
  }

  explicit MemoryCharge(std::shared_ptr<MemoryBudget> budget) : budget_(std::move(budget)) {}
  MemoryCharge(MemoryCharge&& other) noexcept
      : budget_(std::move(other.budget_)), bytes_(std::exchange(other.bytes_, 0)) {}
  MemoryCharge& operator=(MemoryCharge&&) = delete;
  ~MemoryCharge() { shrink_to(0); }

  /// Returns false, and changes nothing, if the budget does not have enough.
  [[nodiscard]] bool resize(size_t bytes) {
    if (bytes <= bytes_) {
      shrink_to(bytes);
    } else if (budget_->take(bytes - bytes_)) {
      bytes_ = bytes;
    }
    return bytes_ == bytes;
  }
  void shrink_to(size_t bytes) {
    if (bytes < bytes_) budget_->give_back(std::exchange(bytes_, bytes) - bytes);
  }

 private:
  std::shared_ptr<MemoryBudget> budget_;
  size_t bytes_ = 0;
};

/// Smaller amounts are not counted: the number of requests is limited as well.
inline constexpr size_t kChargedBytesMin = 2 * 1024;

}  // namespace multiraft
