#include "etcd/port/grpc_health.h"

#include <google/protobuf/wrappers.pb.h>

#include <optional>
#include <utility>

namespace multiraft::etcd {
namespace {

constexpr std::string_view kHealthCheckMethod = "/grpc.health.v1.Health/Check";
constexpr std::string_view kHealthWatchMethod = "/grpc.health.v1.Health/Watch";
constexpr int32_t kHealthServing = 1;
constexpr int32_t kHealthNotServing = 2;
constexpr int32_t kHealthServiceUnknown = 3;
constexpr int64_t kHealthPollNs = 250 * env::kMillisecond;

}  // namespace

/// Request and answer have one field each, so protobuf's wrappers have the same encoding.
class GrpcHealth::HealthCall final : public grpc::CallHandler {
 public:
  HealthCall(GrpcHealth& health, std::shared_ptr<grpc::Call> call)
      : health_(health), call_(std::move(call)) {}

  void on_message(std::string_view message) override {
    if (std::exchange(is_answered_, true)) return;
    google::protobuf::BytesValue service;
    if (!service.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
      return call_->finish(grpc::Code::kInternal, "grpc: error unmarshalling request");
    }
    const bool is_known = service.value().empty();
    const bool is_check = call_->method() == kHealthCheckMethod;
    if (is_check && !is_known) return call_->finish(grpc::Code::kNotFound, "unknown service");
    is_known ? report() : send(kHealthServiceUnknown);
    if (is_known && !is_check) {
      place_ = health_.watches_.insert(health_.watches_.end(), this);
      health_.poll_while_watched();
    }
    if (is_check) call_->finish(grpc::Code::kOk, {});
  }

  void on_half_close() override {
    if (!is_answered_) call_->finish(grpc::Code::kInternal, "grpc: the call has no request");
  }

  void on_end() override {
    if (place_) health_.watches_.erase(*place_);
  }

  void report() { send(health_.next_.is_serving() ? kHealthServing : kHealthNotServing); }

 private:
  void send(int32_t value) {
    if (!call_->has_window() || std::exchange(last_sent_, value) == value) return;
    google::protobuf::Int32Value status;
    status.set_value(value);
    call_->send(status.SerializeAsString());
  }

  GrpcHealth& health_;
  const std::shared_ptr<grpc::Call> call_;
  std::optional<std::list<HealthCall*>::iterator> place_;
  int32_t last_sent_ = 0;
  bool is_answered_ = false;
};

std::shared_ptr<grpc::CallHandler> GrpcHealth::start(std::shared_ptr<grpc::Call> call) {
  if (call->method() != kHealthCheckMethod && call->method() != kHealthWatchMethod) {
    return next_.start(std::move(call));
  }
  return std::make_shared<HealthCall>(*this, std::move(call));
}

void GrpcHealth::poll_while_watched() {
  if (timer_ != 0 || watches_.empty()) return;
  timer_ = executor_.run_at(clock_.now() + kHealthPollNs, [this] {
    timer_ = 0;
    for (HealthCall* const watch : watches_) watch->report();
    poll_while_watched();
  });
}

}  // namespace multiraft::etcd
