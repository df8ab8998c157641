#include "backup/clients.h"

#include <algorithm>

#include "backup/outage.h"

namespace multiraft::backup {
namespace {

class StoppableClient final : public client::Client {
 public:
  StoppableClient(std::unique_ptr<client::Client> inner, const Clients& owner)
      : inner_(std::move(inner)), owner_(owner) {}

  Result<client::Response> call(client::Request request, client::BodySink sink) override {
    MR_RETURN_IF_ERROR(owner_.check_running());
    if (!sink) return inner_->call(std::move(request));
    Result<client::Response> response = inner_->call(
        std::move(request),
        [&](std::string_view bytes) { return owner_.check_running().is_ok() && sink(bytes); });
    MR_RETURN_IF_ERROR(owner_.check_running());
    return response;
  }

 private:
  const std::unique_ptr<client::Client> inner_;
  const Clients& owner_;
};

}  // namespace

std::unique_ptr<client::Client> Clients::make(int64_t timeout_ms_max) const {
  client::Options limits = limits_;
  limits.timeout_ms = std::min(limits.timeout_ms, timeout_ms_max);
  return std::make_unique<StoppableClient>(connect_(env_, access_, limits), *this);
}

std::unique_ptr<client::Client> Clients::make_for(std::vector<env::Address> endpoints) const {
  client::Access access = access_;
  access.endpoints = std::move(endpoints);
  access.starts_at_random = false;
  return std::make_unique<StoppableClient>(connect_(env_, std::move(access), limits_), *this);
}

Status Clients::check_running() const {
  return stops_ ? Status(StatusCode::kCancelled, "the program is stopping") : Status::ok();
}

Status Clients::pause(int64_t duration_ns) const {
  return client_api::pause(env_, duration_ns, [this] { return check_running(); });
}

client_api::Patience Clients::patience(int64_t duration_ns) const {
  return {.duration_ns = duration_ns,
          .check_running = [this] { return check_running(); },
          .may_pass = is_worth_resending};
}

}  // namespace multiraft::backup
