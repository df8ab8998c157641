#pragma once
// gRPC's health protocol, grpc.health.v1, which probes and load balancers use.

#include <list>
#include <memory>

#include "env/clock.h"
#include "env/executor.h"
#include "grpc/call.h"

namespace multiraft::etcd {

/// Serves Check and Watch from `next.is_serving()`, and passes all other calls to `next`. As in
/// etcd, only the empty service name is known. Belongs to `executor`, and must outlive its calls.
class GrpcHealth final : public grpc::Service {
 public:
  GrpcHealth(env::Executor& executor, const env::Clock& clock, grpc::Service& next)
      : executor_(executor), clock_(clock), next_(next) {}
  ~GrpcHealth() override { executor_.cancel(timer_); }

  std::shared_ptr<grpc::CallHandler> start(std::shared_ptr<grpc::Call> call) override;
  grpc::RequestBounds request_bounds() const override { return next_.request_bounds(); }

 private:
  class HealthCall;

  void poll_while_watched();

  env::Executor& executor_;
  const env::Clock& clock_;
  grpc::Service& next_;
  std::list<HealthCall*> watches_;
  env::TimerId timer_ = 0;
};

}  // namespace multiraft::etcd
