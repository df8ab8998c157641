#include "etcd/port/memory_gate.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace multiraft::etcd {
namespace {

/// The other methods report a state, keep a lease or a watch alive, or release what other calls
/// wait for. For example, Go's client unlocks a mutex with DeleteRange.
constexpr std::array<std::string_view, 7> kRefusedMethods = {"/etcdserverpb.KV/Range",
                                                             "/etcdserverpb.KV/Put",
                                                             "/etcdserverpb.KV/Txn",
                                                             "/etcdserverpb.Lease/LeaseGrant",
                                                             "/etcdserverpb.Maintenance/Snapshot",
                                                             "/v3lockpb.Lock/Lock",
                                                             "/v3electionpb.Election/Campaign"};

}  // namespace

std::shared_ptr<grpc::CallHandler> MemoryGate::start(std::shared_ptr<grpc::Call> call) {
  if (std::ranges::find(kRefusedMethods, call->method()) != kRefusedMethods.end()) {
    if (const Status admitted = parent_.admit(tenant_); !admitted) {
      // As with the port's own memory, this status makes clients retry, also on other members.
      call->finish(grpc::Code::kUnavailable, "multiraft: " + admitted.message());
      return nullptr;
    }
  }
  return next_.start(std::move(call));
}

}  // namespace multiraft::etcd
