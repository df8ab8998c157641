#include "weak_store_client.h"

#include <algorithm>
#include <utility>

#include "client/policy.h"
#include "etcd/api/errors.h"
#include "etcd/api/rpc.pb.h"
#include "random_time.h"

namespace multiraft::sim {

WeakStoreClient::WeakStoreClient(WeakScene& scene, StoreCalls& calls, uint64_t number)
    : scene_(scene), calls_(calls), name_(std::to_string(number)) {
  pause();
}

void WeakStoreClient::pause() {
  calls_.later(draw_ns(scene_.random, 0, 400 * env::kMillisecond), [this] { put_and_get(); });
}

/// Each put has a key of its own, because an abandoned attempt may be applied after a later put.
void WeakStoreClient::put_and_get() {
  if (scene_.has_ended) return;
  etcdserverpb::PutRequest put;
  put.set_key(name_ + "-" + std::to_string(++keys_));
  etcdserverpb::RangeRequest get;
  get.set_key(put.key());
  call("Put", put.SerializeAsString(), [this, get](const std::string&) {
    call("Range", get.SerializeAsString(), [this, key = get.key()](const std::string& bytes) {
      etcdserverpb::RangeResponse response;
      if (!response.ParseFromString(bytes) || response.count() != 1) {
        scene_.machines.violate("STALE: the store lacks the key " + key);
      }
      pause();
    });
  });
}

void WeakStoreClient::call(std::string method, std::string request, Take take) {
  const Endpoints endpoints = scene_.random.chance(0.7) ? Endpoints::kAll : Endpoints::kHealthy;
  nodes_ = scene_.nodes_of(endpoints);
  id_ = scene_.judge.begin("a " + method + " in the store", endpoints);
  method_ = "/etcdserverpb.KV/" + std::move(method);
  request_ = std::move(request);
  take_ = std::move(take);
  attempt(0);
}

void WeakStoreClient::attempt(uint32_t failures) {
  const uint64_t node = member_behind(nodes_[failures % nodes_.size()]);
  const auto on_end = [this, failures](grpc::Code code, const std::string& text) {
    attempt_.reset();
    if (code == grpc::Code::kUnavailable || text == etcd_api::kTooManyRequests.text) {
      return retry(failures, text);
    }
    if (code != grpc::Code::kOk) return scene_.judge.fail(id_, text);
    scene_.judge.succeed(id_);
    std::exchange(take_, nullptr)(response_);
  };
  attempt_ = calls_.open_at(
      node, method_, [this](const std::string& message) { response_ = message; }, on_end);
  attempt_->write(request_);
  attempt_->half_close();
  calls_.later(kHedgeNs, [this, failures, silent = attempt_] {
    if (attempt_ != silent) return;
    std::exchange(attempt_, nullptr)->cancel();
    retry(failures, "no response");
  });
}

/// Ports are not simulated, so this chooses the member to which the node's port would relay.
uint64_t WeakStoreClient::member_behind(uint64_t node) const {
  const auto takes_calls = [this](uint64_t id) {
    return scene_.machines.node(id).takes_store_calls();
  };
  if (takes_calls(node) || !scene_.machines.node(node).serves()) return node;
  const auto member = std::ranges::find_if(nodes_, [&](uint64_t id) {
    return takes_calls(id) && !scene_.machines.node(node).host().is_silent(0, NodeId(id));
  });
  return member == nodes_.end() ? node : *member;
}

void WeakStoreClient::retry(uint32_t failures, const std::string& why) {
  scene_.machines.say(nodes_[failures % nodes_.size()], method_ + ": " + why);
  const auto rounds = static_cast<uint32_t>(failures / nodes_.size());
  calls_.later(client::policy::pause_ns(rounds, ""), [this, failures] { attempt(failures + 1); });
}

}  // namespace multiraft::sim
