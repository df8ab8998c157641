#pragma once
// A request body that is too large for a single read.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/memory_budget.h"

namespace multiraft::http {

/// Grows with the data that arrives, not with the announced size: sending costs the client.
class BodyBuffer {
 public:
  explicit BodyBuffer(MemoryBudget& budget) : common_(budget) {}
  ~BodyBuffer() { clear(); }
  BodyBuffer(const BodyBuffer&) = delete;
  BodyBuffer& operator=(const BodyBuffer&) = delete;

  /// Charges this part of the budget until clear(); null: the whole. The buffer must be empty.
  void charge_to(std::shared_ptr<MemoryBudget> share) {
    MR_ASSERT(capacity_ == 0);
    share_ = std::move(share);
  }
  size_t size() const { return size_; }
  std::string_view view() const { return {data_, size_}; }

  /// False if the budget is used up; then nothing is appended.
  [[nodiscard]] bool append(std::string_view bytes) {
    if (!ensure(size_ + bytes.size(), SIZE_MAX)) return false;
    if (!bytes.empty()) std::memcpy(data_ + size_, bytes.data(), bytes.size());
    size_ += bytes.size();
    return true;
  }
  /// Memory to read into, for a body of `total` bytes of which at least one is missing. Empty if
  /// the budget is used up.
  std::span<char> room(size_t total) {
    if (!ensure(size_ + 1, total)) return {};
    return {data_ + size_, std::min(capacity_, total) - size_};
  }
  void commit(size_t bytes) { size_ += bytes; }
  void clear() {
    std::free(data_);
    budget().give_back(capacity_);
    share_.reset();
    data_ = nullptr;
    size_ = capacity_ = 0;
  }

 private:
  static constexpr size_t kFirstBytes = 16 * 1024;

  MemoryBudget& budget() const { return share_ ? *share_ : common_; }
  bool ensure(size_t needed, size_t wanted) {
    if (needed <= capacity_) return true;
    const size_t doubled = std::max(kFirstBytes, 2 * capacity_);
    const size_t capacity = std::max(needed, std::min(doubled, std::max(wanted, kFirstBytes)));
    if (!budget().take(capacity - capacity_)) return false;
    // For large bodies realloc() moves pages without copying bytes.
    auto* data = static_cast<char*>(std::realloc(data_, capacity));
    if (data == nullptr) {
      budget().give_back(capacity - capacity_);
      return false;
    }
    data_ = data;
    capacity_ = capacity;
    return true;
  }

  MemoryBudget& common_;
  std::shared_ptr<MemoryBudget> share_;
  char* data_ = nullptr;
  size_t size_ = 0;
  size_t capacity_ = 0;
};

}  // namespace multiraft::http
