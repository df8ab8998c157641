#pragma once
// One store's share of the memory for watchers and waiting calls.

#include <cstddef>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "etcd/store/context.h"

namespace multiraft::etcd {

class Allowance {
 public:
  Allowance(std::shared_ptr<SharedStoreState> shared_state, size_t bytes_max)
      : shared_state_(std::move(shared_state)), bytes_max_(bytes_max) {}

  /// False if the store or the node does not have that much left.
  [[nodiscard]] bool take(size_t bytes) {
    if (used_ + bytes > bytes_max_ || !shared_state_->memory.take(bytes)) return false;
    used_ += bytes;
    return true;
  }
  void give_back(size_t bytes) {
    MR_ASSERT(bytes <= used_);
    used_ -= bytes;
    shared_state_->memory.give_back(bytes);
  }

 private:
  const std::shared_ptr<SharedStoreState> shared_state_;
  const size_t bytes_max_;
  size_t used_ = 0;
};

}  // namespace multiraft::etcd
