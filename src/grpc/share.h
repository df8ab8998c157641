#pragma once
// Divides something scarce, such as memory or file descriptors, among the tenants of a node.

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>

namespace multiraft::grpc {

/// What all tenants use together. Thread-safe.
class Supply {
 public:
  explicit Supply(size_t total) : total_(total) {}
  size_t total() const { return total_; }
  size_t used() const { return used_.load(std::memory_order_relaxed); }

 private:
  friend class Share;
  const size_t total_;
  std::atomic<size_t> used_{0};
};

/// What one tenant uses: at most half of the supply. The last quarter of the supply is kept for
/// tenants that use at most 1/64, so that a few greedy ones cannot starve the rest. Thread-safe.
class Share {
 public:
  explicit Share(std::shared_ptr<Supply> supply) : supply_(std::move(supply)) {}

  [[nodiscard]] bool take(size_t amount) {
    const size_t total = supply_->total_;
    const size_t own = used_.fetch_add(amount, std::memory_order_relaxed) + amount;
    const size_t all = supply_->used_.fetch_add(amount, std::memory_order_relaxed) + amount;
    if (own <= total / 2 && all <= (own <= total / 64 ? total : total - total / 4)) return true;
    give_back(amount);
    return false;
  }
  void give_back(size_t amount) {
    used_.fetch_sub(amount, std::memory_order_relaxed);
    supply_->used_.fetch_sub(amount, std::memory_order_relaxed);
  }
  size_t used() const { return used_.load(std::memory_order_relaxed); }

 private:
  const std::shared_ptr<Supply> supply_;
  std::atomic<size_t> used_{0};
};

/// A part of a share, until this is destroyed. Used by one thread at a time.
class Claim {
 public:
  explicit Claim(std::shared_ptr<Share> share) : share_(std::move(share)) {}
  Claim(Claim&& other) noexcept
      : share_(std::move(other.share_)), amount_(std::exchange(other.amount_, 0)) {}
  Claim& operator=(Claim&&) = delete;
  ~Claim() { shrink_to(0); }

  /// False if the share has not enough; then nothing changes.
  [[nodiscard]] bool resize(size_t amount) {
    if (amount <= amount_) {
      shrink_to(amount);
    } else if (share_->take(amount - amount_)) {
      amount_ = amount;
    }
    return amount_ == amount;
  }
  void shrink_to(size_t amount) {
    if (amount < amount_) share_->give_back(std::exchange(amount_, amount) - amount);
  }

 private:
  std::shared_ptr<Share> share_;
  size_t amount_ = 0;
};

}  // namespace multiraft::grpc
