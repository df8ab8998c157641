#include "etcd/port/grpc_health.h"

#include <google/protobuf/wrappers.pb.h>

#include <utility>

namespace multiraft::etcd {
namespace {

constexpr std::string_view kHealthCheckMethod = "/grpc.health.v1.Health/Check";
constexpr std::string_view kHealthWatchMethod = "/grpc.health.v1.Health/Watch";
constexpr int32_t kHealthServing = 1;
constexpr int32_t kHealthServiceUnknown = 3;

/// Request and answer have one field each, so protobuf's wrappers have the same encoding.
class HealthCall final : public grpc::CallHandler {
 public:
  explicit HealthCall(std::shared_ptr<grpc::Call> call) : call_(std::move(call)) {}

  void on_message(std::string_view message) override {
    if (std::exchange(is_answered_, true)) return;
    google::protobuf::BytesValue service;
    if (!service.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
      return call_->finish(grpc::Code::kInternal, "grpc: error unmarshalling request");
    }
    const bool is_known = service.value().empty();
    const bool is_check = call_->method() == kHealthCheckMethod;
    if (is_check && !is_known) return call_->finish(grpc::Code::kNotFound, "unknown service");
    google::protobuf::Int32Value status;
    status.set_value(is_known ? kHealthServing : kHealthServiceUnknown);
    call_->send(status.SerializeAsString());
    if (is_check) call_->finish(grpc::Code::kOk, {});
  }

  void on_half_close() override {
    if (!is_answered_) call_->finish(grpc::Code::kInternal, "grpc: the call has no request");
  }

 private:
  const std::shared_ptr<grpc::Call> call_;
  bool is_answered_ = false;
};

}  // namespace

std::shared_ptr<grpc::CallHandler> start_health_call(const std::shared_ptr<grpc::Call>& call) {
  if (call->method() != kHealthCheckMethod && call->method() != kHealthWatchMethod) return nullptr;
  return std::make_shared<HealthCall>(call);
}

}  // namespace multiraft::etcd
