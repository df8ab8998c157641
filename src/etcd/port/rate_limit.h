#pragma once
// The rate limit of a store.

#include <atomic>
#include <cstdint>
#include <memory>
#include <string_view>

#include "env/clock.h"
#include "grpc/call.h"

namespace multiraft::etcd {

/// Passes on a limited number of calls per second, and saves up those of one second. Watches and
/// keep-alives are never refused: clients would give up the first, and lose leases by the second.
class RateLimit final : public grpc::Service {
 public:
  RateLimit(const env::Clock& clock, std::atomic<uint64_t>& refused)
      : clock_(clock), refused_(refused) {}

  void set_service(grpc::Service* service) { service_ = service; }
  /// 0: any number.
  void set_rate(uint32_t calls_per_s) { calls_per_s_ = calls_per_s; }
  std::shared_ptr<grpc::CallHandler> start(std::shared_ptr<grpc::Call> call) override;
  bool is_serving() const override { return service_ != nullptr && service_->is_serving(); }
  grpc::RequestBounds request_bounds() const override {
    return service_ != nullptr ? service_->request_bounds() : grpc::RequestBounds();
  }

 private:
  bool admits(std::string_view method);

  const env::Clock& clock_;
  std::atomic<uint64_t>& refused_;
  grpc::Service* service_ = nullptr;
  uint32_t calls_per_s_ = 0;
  env::MonotonicTime used_until_{INT64_MIN};
};

}  // namespace multiraft::etcd
