#pragma once
// Refuses the new calls of a store while the node's memory is used up.

#include <memory>

#include "admission/parent_budget.h"
#include "grpc/call.h"

namespace multiraft::etcd {

/// Passes all other calls to `next`. The arguments must outlive it.
class MemoryGate final : public grpc::Service {
 public:
  MemoryGate(grpc::Service& next, admission::ParentBudget& parent, const admission::Tenant& tenant)
      : next_(next), parent_(parent), tenant_(tenant) {}

  std::shared_ptr<grpc::CallHandler> start(std::shared_ptr<grpc::Call> call) override;
  bool is_serving() const override { return next_.is_serving(); }
  grpc::RequestBounds request_bounds() const override { return next_.request_bounds(); }

 private:
  grpc::Service& next_;
  admission::ParentBudget& parent_;
  const admission::Tenant& tenant_;
};

}  // namespace multiraft::etcd
