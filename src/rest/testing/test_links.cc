#include "rest/testing/test_links.h"

#include <atomic>
#include <map>
#include <string>
#include <utility>

#include "base/cluster_version.h"
#include "base/mutex.h"

namespace multiraft::rest {

/// Shared with the messages that are on their way to the node, because they may outlive it.
struct TestLinks::Node {
  /// Runs `task` on a worker. False if the node is closed.
  bool post(size_t worker, Callback<void(keyspace::Router&)> task) {
    MutexLock lock(mutex);
    if (routers.empty()) return false;
    keyspace::Router& router = *routers[worker % routers.size()];
    router.executor().post([&router, task = std::move(task)]() mutable { task(router); });
    return true;
  }

  Mutex mutex;
  std::vector<keyspace::Router*> routers MR_GUARDED_BY(mutex);
  std::map<NodeId, std::weak_ptr<Node>> others MR_GUARDED_BY(mutex);
  size_t responses_to_lose MR_GUARDED_BY(mutex) = 0;
  std::atomic<size_t> requests{0};
};

class TestLinks::WorkerPeers final : public keyspace::Peers {
 public:
  using Done = Callback<void(Result<CallPayload>)>;

  WorkerPeers(std::shared_ptr<Node> node, size_t worker)
      : node_(std::move(node)), worker_(worker) {}

  uint32_t cluster_version() const override { return kNewestClusterVersion; }
  bool is_silent(NodeId) const override { return false; }
  std::string host_of(NodeId) const override { return "127.0.0.1"; }
  void ask(NodeId id, CallPayload request, int64_t timeout_ns, Done done) override {
    ask_within({}, id, std::move(request), timeout_ns, std::move(done));
  }

  /// Requests have no timeout here, because ctest ends a test that hangs.
  void ask_within(host::PeerPatience patience, NodeId id, CallPayload request, int64_t,
                  Done done) override {
    const size_t number = node_->requests++;
    // `done` stays here, so that it is called and destroyed on the thread of its worker.
    waiting_.emplace(number, std::move(done));
    std::shared_ptr<Node> other;
    bool is_lost = false;
    {
      MutexLock lock(node_->mutex);
      other = node_->others[id].lock();
      is_lost = other && node_->responses_to_lose > 0;
      if (is_lost) --node_->responses_to_lose;
    }
    const auto respond = [this, node = node_, worker = worker_, number,
                          is_lost](Result<CallPayload> response) {
      if (is_lost) response = Status(StatusCode::kUnknownOutcome, "the connection broke");
      node->post(worker, [this, number, response = std::move(response)](keyspace::Router&) {
        waiting_.extract(number).mapped()(response);
      });
    };
    auto serve = [request = std::move(request), respond, patience](keyspace::Router& router) {
      // All fake services have the same id, so the receiver's id is also that of the sender.
      router.serve(router.service().node(), request, respond, patience);
    };
    if (!other || !other->post(worker_, std::move(serve))) {
      respond(Status(StatusCode::kUnavailable, "the connection was refused"));
    }
  }

 private:
  const std::shared_ptr<Node> node_;
  const size_t worker_;
  std::map<size_t, Done> waiting_;
};

TestLinks::TestLinks() : node_(std::make_shared<Node>()) {}

TestLinks::~TestLinks() = default;

keyspace::Peers& TestLinks::add_worker() {
  workers_.push_back(std::make_unique<WorkerPeers>(node_, workers_.size()));
  return *workers_.back();
}

void TestLinks::open(std::vector<keyspace::Router*> routers) {
  MutexLock lock(node_->mutex);
  node_->routers = std::move(routers);
}

void TestLinks::close() { open({}); }

void TestLinks::connect(NodeId id, TestLinks& other) {
  MutexLock lock(node_->mutex);
  node_->others[id] = other.node_;
}

void TestLinks::lose_responses(size_t count) {
  MutexLock lock(node_->mutex);
  node_->responses_to_lose = count;
}

size_t TestLinks::requests() const { return node_->requests; }

}  // namespace multiraft::rest
