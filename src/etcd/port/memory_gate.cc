#include "etcd/port/memory_gate.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace multiraft::etcd {
namespace {

/// The other methods report a state, keep a lease or a watch alive, or release what other calls
/// wait for. For example, Go's client unlocks a mutex with DeleteRange.
constexpr std::array<std::string_view, 5> kRefusedMethods = {
    "/etcdserverpb.KV/Range", "/etcdserverpb.Lease/LeaseGrant",
    "/etcdserverpb.Maintenance/Snapshot", "/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign"};
/// These are refused only if they are large. Kubernetes renews its leases with a small Txn.
constexpr std::array<std::string_view, 2> kWriteMethods = {"/etcdserverpb.KV/Put",
                                                           "/etcdserverpb.KV/Txn"};

/// Finishes the call if the parent refuses it, with the status that the port's own memory has.
bool admit(admission::ParentBudget& parent, const admission::Tenant& tenant, grpc::Call& call) {
  const Status admitted = parent.admit(tenant);
  if (!admitted) call.finish(grpc::Code::kUnavailable, "multiraft: " + admitted.message());
  return static_cast<bool>(admitted);
}

/// Decides about a write once its size is known.
class GatedWrite final : public grpc::CallHandler {
 public:
  GatedWrite(admission::ParentBudget& parent, const admission::Tenant& tenant,
             std::shared_ptr<grpc::Call> call, std::shared_ptr<grpc::CallHandler> next)
      : parent_(parent), tenant_(tenant), call_(std::move(call)), next_(std::move(next)) {}

  void on_message(std::string_view message) override {
    // After the first message, the write may have been executed, so it can no longer be refused.
    if (std::exchange(has_message_, true) ||
        admission::ParentBudget::is_small_write(message.size()) ||
        admit(parent_, tenant_, *call_)) {
      next_->on_message(message);
    }
  }
  void on_half_close() override { next_->on_half_close(); }
  void on_window() override { next_->on_window(); }
  void on_end() override { next_->on_end(); }

 private:
  admission::ParentBudget& parent_;
  const admission::Tenant& tenant_;
  const std::shared_ptr<grpc::Call> call_;
  const std::shared_ptr<grpc::CallHandler> next_;
  bool has_message_ = false;
};

}  // namespace

std::shared_ptr<grpc::CallHandler> MemoryGate::start(std::shared_ptr<grpc::Call> call) {
  if (parent_.has_room_for(tenant_)) return next_.start(std::move(call));
  const auto is_among = [&call](const auto& methods) {
    return std::ranges::find(methods, call->method()) != methods.end();
  };
  if (is_among(kRefusedMethods) && !admit(parent_, tenant_, *call)) return nullptr;
  const bool is_write = is_among(kWriteMethods);
  std::shared_ptr<grpc::CallHandler> handler = next_.start(call);
  if (handler == nullptr || !is_write) return handler;
  return std::make_shared<GatedWrite>(parent_, tenant_, std::move(call), std::move(handler));
}

}  // namespace multiraft::etcd
