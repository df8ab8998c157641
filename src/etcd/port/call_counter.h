#pragma once
// Counts the calls of a port.

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "grpc/call.h"

namespace multiraft::etcd {

/// Passes all calls to `next`, and adds them to `count` unless that is null. Both must outlive it.
class CallCounter final : public grpc::Service {
 public:
  CallCounter(grpc::Service& next, std::atomic<uint64_t>* count) : next_(next), count_(count) {}

  std::shared_ptr<grpc::CallHandler> start(std::shared_ptr<grpc::Call> call) override {
    if (count_ != nullptr) count_->fetch_add(1, std::memory_order_relaxed);
    return next_.start(std::move(call));
  }
  bool is_serving() const override { return next_.is_serving(); }
  grpc::RequestBounds request_bounds() const override { return next_.request_bounds(); }

 private:
  grpc::Service& next_;
  std::atomic<uint64_t>* const count_;
};

}  // namespace multiraft::etcd
