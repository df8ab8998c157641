#pragma once
// One store on three simulated hosts, and calls that a test makes without a transport.

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "admission/controller.h"
#include "etcd/store/store.h"
#include "host/testing/sim_hosts.h"
#include "kv/reader_of.h"

namespace multiraft::etcd::testing {

using host::testing::SimHosts;

class TestCall final : public grpc::Call {
 public:
  explicit TestCall(std::string method, bool needs_leader)
      : method_(std::move(method)), needs_leader_(needs_leader) {}

  std::string_view method() const override { return method_; }
  std::string_view metadata(std::string_view) const override { return needs_leader_ ? "true" : ""; }
  std::optional<env::MonotonicTime> deadline() const override { return std::nullopt; }
  bool has_ended() const override { return outcome.has_value(); }
  void send(std::string message) override {
    if (!has_ended()) received.push_back(std::move(message));
  }
  void begin_pieces(const grpc::PiecePlan& plan) override { piece_plan = plan; }
  bool has_window() const override { return !has_ended() && received.size() < window; }
  void finish(grpc::Code, std::string_view text) override {
    if (!has_ended()) outcome = text;
  }
  void set_reading(bool value) override { is_reading = value; }

  std::deque<std::string> received;
  std::optional<grpc::PiecePlan> piece_plan;  ///< If set, `received` has pieces of one message.
  size_t window = SIZE_MAX;
  bool is_reading = true;
  std::optional<std::string> outcome;  ///< The text of the error; empty after a success.

 private:
  const std::string method_;
  const bool needs_leader_;
};

/// The client's end of a call, which it cancels when it goes.
struct Client {
  Client(Store& store, const std::string& method, bool needs_leader = false)
      : call(std::make_shared<TestCall>(method, needs_leader)), handler(store.start(call)) {}
  Client(Client&&) = default;
  ~Client() { cancel(); }

  void send(const google::protobuf::Message& request) const {
    handler->on_message(request.SerializeAsString());
  }
  void cancel() {
    if (!handler) return;
    call->finish(grpc::Code::kCancelled, "cancelled");
    std::exchange(handler, nullptr)->on_end();
  }
  template <class Response>
  Response take() const {
    Response response;
    if (call->received.empty()) {
      ADD_FAILURE() << "no answer; outcome: " << call->outcome.value_or("none");
      return response;
    }
    const bool had_window = call->has_window();
    EXPECT_TRUE(response.ParseFromString(call->received.front()));
    call->received.pop_front();
    if (!had_window && call->has_window()) handler->on_window();
    return response;
  }

  std::shared_ptr<TestCall> call;
  std::shared_ptr<grpc::CallHandler> handler;
};

/// Does for one Store what Stores does in a node.
class SimMember final : public mvcc::Machine, public host::testing::FailingListener {
 public:
  void open(SimHosts& hosts, size_t i, const registry::StoreRecord& record,
            const StoresOptions& options) {
    host::NodeHost& host = hosts.host(i);
    env::Environment& env = hosts.machine(i);
    admission_.emplace(host.pool(), env.clock(), std::vector{&host.executor(0)});
    node_ = {NodeId(i + 1), &host, &*admission_, {}, SimHosts::kElectionNs, 5 * env::kSecond};
    node_.cluster_time_ns = [this] { return cluster_time_ns; };
    context.reset(new Context{env, host.executor(0), host, node_, options,
                              std::make_shared<SharedStoreState>(options), i + 1});
    host.inspect(SimHosts::kGroup, [&](const host::ReadPermit& permit) {
      store = std::make_shared<Store>(*context, SimHosts::kGroup, ReplicaId::make(node_.id, 1),
                                      record, kv::reader_of(*permit.state_machine));
      store->on_leadership(permit.leader, permit.term);
      store->load();
    });
    ASSERT_TRUE(hosts.until([&] { return store != nullptr; }));
  }
  void close() { std::exchange(store, nullptr)->close(); }

  kv::StoreInterest interest(GroupId) override {
    return store ? store->interest() : kv::StoreInterest();
  }
  void committed(GroupId, std::span<const std::unique_ptr<kv::StoreEffect>> effects) override {
    if (store) store->on_committed(effects);
  }
  void replaced(GroupId) override {
    ++snapshots;
    context->executor.post([this] { store->on_replaced(); });
  }
  void closed(GroupId) override {}

  void on_leadership(GroupId, const raft::SoftState& state, Term term) override {
    if (store) store->on_leadership(state.leader, term);
  }
  void on_applied(GroupId, LogIndex) override {
    if (store) store->on_applied();
  }

  std::unique_ptr<Context> context;
  std::shared_ptr<Store> store;
  int snapshots = 0;
  int64_t cluster_time_ns = 0;

 private:
  std::optional<admission::Controller> admission_;
  StoresNode node_;
};

/// Member 0 leads at first.
class SimStoreTest : public ::testing::Test {
 protected:
  void SetUp() override {
    record_.id = record_.epoch = record_.version = 1;
    record_.settings.progress_s = 10;
    for (size_t i = 0; i < SimHosts::kNodes; ++i) members_[i].open(hosts_, i, record_, options_);
    ASSERT_TRUE(until_current());
  }
  void TearDown() override {
    for (SimMember& member : members_) {
      const std::shared_ptr<SharedStoreState> shared_state = member.context->shared_state;
      member.close();
      EXPECT_EQ(shared_state->memory->used(), 0U);
    }
  }

  Store& at(size_t i) { return *members_[i].store; }
  bool until_current() {
    return hosts_.until([&] {
      return std::ranges::all_of(members_, [](auto& each) { return each.store->is_ready(); });
    });
  }
  void pass_s(double seconds) { hosts_.pass(static_cast<int64_t>(seconds * env::kSecond)); }
  void isolate(size_t i, bool is_cut) {
    for (size_t other = 0; other < SimHosts::kNodes; ++other) {
      if (other != i) hosts_.cut(i, other, is_cut);
    }
  }

  Client start(size_t i, const std::string& method, const google::protobuf::Message& request) {
    Client client(at(i), method);
    client.send(request);
    return client;
  }
  /// The text of the error, or empty.
  std::string outcome(const Client& client) {
    hosts_.until([&] { return client.call->has_ended(); });
    return client.call->outcome.value_or("no end");
  }
  template <class Response>
  Response next(const Client& client) {
    hosts_.until([&] { return !client.call->received.empty() || client.call->has_ended(); });
    return client.take<Response>();
  }

  Client start_put(size_t i, const std::string& key, const std::string& value = {},
                   int64_t lease = 0) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value(value);
    request.set_lease(lease);
    return start(i, "/etcdserverpb.KV/Put", request);
  }
  int64_t put(size_t i, const std::string& key, const std::string& value = {}, int64_t lease = 0) {
    return next<etcdserverpb::PutResponse>(start_put(i, key, value, lease)).header().revision();
  }
  /// As this replica has it; 0: no such key.
  int64_t version_of(size_t i, const std::string& key) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    request.set_serializable(true);
    const auto found =
        next<etcdserverpb::RangeResponse>(start(i, "/etcdserverpb.KV/Range", request));
    return found.kvs().empty() ? 0 : found.kvs(0).version();
  }
  int64_t grant(size_t i, int64_t ttl_s) {
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(ttl_s);
    const Client client = start(i, "/etcdserverpb.Lease/LeaseGrant", request);
    return next<etcdserverpb::LeaseGrantResponse>(client).id();
  }

  registry::StoreRecord record_;
  StoresOptions options_;
  std::array<SimMember, SimHosts::kNodes> members_;
  SimHosts hosts_{1,
                  {},
                  SimHosts::kGroup,
                  [this](size_t i) { return kv::KvListeners{.stores = &members_[i]}; },
                  [this](size_t i) -> host::HostListener& { return members_[i]; }};
};

}  // namespace multiraft::etcd::testing
