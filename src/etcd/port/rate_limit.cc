#include "etcd/port/rate_limit.h"

#include <algorithm>
#include <utility>

namespace multiraft::etcd {

std::shared_ptr<grpc::CallHandler> RateLimit::start(std::shared_ptr<grpc::Call> call) {
  if (admits(call->method())) return service_->start(std::move(call));
  refused_.fetch_add(1, std::memory_order_relaxed);
  service_->on_rate_limited();
  call->finish(grpc::Code::kResourceExhausted, "etcdserver: too many requests");
  return nullptr;
}

bool RateLimit::admits(std::string_view method) {
  if (calls_per_s_ == 0 || method == "/etcdserverpb.Watch/Watch" ||
      method == "/etcdserverpb.Lease/LeaseKeepAlive") {
    return true;
  }
  const env::MonotonicTime now = clock_.now();
  const env::MonotonicTime until =
      std::max(used_until_, now + -env::kSecond) + env::kSecond / calls_per_s_;
  if (until > now) return false;
  used_until_ = until;
  return true;
}

}  // namespace multiraft::etcd
