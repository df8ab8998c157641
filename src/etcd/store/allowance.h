#pragma once
// One store's share of the memory for watchers and waiting calls.

#include <cstddef>
#include <memory>
#include <utility>

#include "etcd/store/context.h"

namespace multiraft::etcd {

class Allowance {
 public:
  Allowance(std::shared_ptr<Commons> commons, size_t bytes_max)
      : commons_(std::move(commons)), bytes_max_(bytes_max) {}

  /// False if the store or the node does not have that much left.
  [[nodiscard]] bool take(size_t bytes) {
    if (used_ + bytes > bytes_max_ || !commons_->memory.take(bytes)) return false;
    used_ += bytes;
    return true;
  }
  void give_back(size_t bytes) {
    used_ -= bytes;
    commons_->memory.give_back(bytes);
  }

 private:
  const std::shared_ptr<Commons> commons_;
  const size_t bytes_max_;
  size_t used_ = 0;
};

}  // namespace multiraft::etcd
