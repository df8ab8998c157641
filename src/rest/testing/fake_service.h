#pragma once
// For tests: a client that shows raw answers, and a service whose behaviour the test sets.

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/range_groups.h"
#include "env/env.h"
#include "keyspace/txn/transactions.h"
#include "kv/kv_engine.h"
#include "rest/rest_server.h"
#include "rest/testing/fake_administration.h"
#include "rest/testing/test_links.h"
#include "service/service.h"
#include "service/watch/watch_dispatcher.h"

namespace multiraft::rest {

/// An answer as received. Header names are in lower case.
struct Answer {
  int status = 0;  ///< 0: the connection ended too early.
  std::multimap<std::string, std::string> headers;
  std::string body;

  /// The value of a header, or "(absent)" or "(several)".
  std::string header(const std::string& name) const;
};

/// A connection that the test's own thread uses, blocking. It has no timeouts: ctest ends tests
/// that hang.
class TestClient {
 public:
  TestClient(env::Environment& env, env::Executor& executor, uint16_t port);
  ~TestClient();

  /// False if the connection is broken.
  bool send(std::string_view bytes);
  /// Ends the sending direction; receiving still works.
  void end();
  /// Receives the next answer. `to_head`: the request was a HEAD, so there is no body.
  Answer receive(bool to_head = false);
  /// Receives everything until the server closes.
  std::string receive_all();
  /// Receives up to and including `text`, or less if the server closes before.
  std::string receive_until(std::string_view text);
  /// Calls send() and receive().
  Answer exchange(std::string_view bytes, bool to_head = false);

 private:
  bool read_more();

  env::Executor& executor_;
  std::unique_ptr<env::Stream> stream_;
  std::vector<char> buffer_;
  std::string received_;
};

/// The state behind the services of all workers of a test. Set it up before sending requests.
/// Groups in `here` are served by the memory engine, without a log. Groups in `elsewhere` have no
/// replica here. All others are unknown.
class FakeCluster {
 public:
  explicit FakeCluster(service::HistoryLimits history = {}) : feed_(history) {}

  void add_group(uint64_t group);
  void add_elsewhere(uint64_t group, std::vector<service::MemberAddress> members);
  /// Adds a range of the sharded keyspace that is served here and claims its keys.
  void add_range(uint64_t range, const std::string& start, const std::string& end);
  /// Sets what the service believes about ranges, whether right or wrong.
  void set_ranges(std::vector<service::KeyRange> ranges);
  /// Sets what it believes after a range has refused a key.
  void set_ranges_after_refusal(std::vector<service::KeyRange> ranges);
  /// Applies a command of another client.
  void apply(uint64_t group, const SharedBytes& command);
  /// From now on every call fails with this error.
  void fail_with(std::optional<service::Error> error);
  void set_result_code(uint64_t code);
  env::EventHistory events;
  /// Sets the answer to changes.
  void set_change_answer(service::ChangeAnswer answer);
  void add_operation(service::OperationRecord operation);
  /// Sets the groups in lists; the default is 1 and 2.
  void list_groups(std::set<uint64_t> groups);
  void set_ready(bool ready);
  /// From now on calls wait for release().
  void hold();
  /// Waits until `count` calls are held.
  void wait_held(size_t count);
  /// Answers the held calls on their workers' threads, the newest first if `backwards`. Later calls
  /// are held if `keep_holding`.
  void release(bool backwards = false, bool keep_holding = false);

  std::string value_of(uint64_t group, const std::string& key);
  /// All calls in order: "put 1 key value", "get 1 key linearizable", ...
  std::vector<std::string> calls();
  /// The time of the first attempt in the stamp of each write, or 0 if it had no stamp.
  std::vector<uint64_t> stamps_ms();

 private:
  friend class FakeAdministration;
  friend class FakeService;
  void run(env::Executor* executor, std::string call, Task answer);
  std::optional<service::Error> error();
  service::ChangeAnswer change_answer();
  std::vector<std::shared_ptr<const service::OperationRecord>> operations();
  std::optional<service::Error> error_for(GroupId group) MR_REQUIRES(mutex_);
  kv::KvStateMachine& state_of(GroupId group) MR_REQUIRES(mutex_);
  kv::Outcome apply(GroupId group, const SharedBytes& command) MR_REQUIRES(mutex_);
  service::Error refuse_keys() MR_REQUIRES(mutex_);
  std::vector<service::KeyRange> ranges();

  Mutex mutex_;
  Condition changed_;
  service::WatchDispatcher feed_;
  const std::unique_ptr<kv::KvEngine> engine_ = kv::make_memory_engine({&feed_, nullptr});
  std::map<GroupId, std::unique_ptr<kv::KvStateMachine>> states_ MR_GUARDED_BY(mutex_);
  std::set<uint64_t> here_ MR_GUARDED_BY(mutex_);
  std::map<uint64_t, std::vector<service::MemberAddress>> elsewhere_ MR_GUARDED_BY(mutex_);
  std::vector<service::KeyRange> ranges_ MR_GUARDED_BY(mutex_);
  std::optional<std::vector<service::KeyRange>> next_ranges_ MR_GUARDED_BY(mutex_);
  std::optional<service::Error> error_ MR_GUARDED_BY(mutex_);
  uint64_t result_code_ MR_GUARDED_BY(mutex_) = 0;
  std::set<uint64_t> listed_ MR_GUARDED_BY(mutex_) = {1, 2};
  service::ChangeAnswer change_answer_ MR_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<const service::OperationRecord>> operations_ MR_GUARDED_BY(mutex_);
  bool ready_ MR_GUARDED_BY(mutex_) = true;
  uint64_t index_ MR_GUARDED_BY(mutex_) = 10;
  bool holding_ MR_GUARDED_BY(mutex_) = false;
  std::vector<std::pair<env::Executor*, Task>> held_ MR_GUARDED_BY(mutex_);
  std::vector<std::string> calls_ MR_GUARDED_BY(mutex_);
  std::vector<uint64_t> stamps_ms_ MR_GUARDED_BY(mutex_);
};

class FakeService final : public service::Service, service::RangeDirectory {
 public:
  /// `asynchronous`: answers are posted to the executor; otherwise they come during the call.
  FakeService(FakeCluster& cluster, env::Environment& env, env::Executor& executor,
              bool asynchronous)
      : cluster_(cluster),
        env_(env),
        executor_(asynchronous ? &executor : nullptr),
        worker_(executor),
        administration_(cluster, env, executor, executor_) {}

  NodeId node() const override { return NodeId(7); }
  ClusterId cluster() const override { return ClusterId(77); }
  std::string history_of(GroupId group) const override {
    return is_range_group(group) ? "keys" : "group" + to_string(group);
  }
  const service::RangeDirectory& ranges() const override { return *this; }
  service::Administration& administration() override { return administration_; }
  std::vector<service::MemberAddress> members_of(GroupId group) const override;
  void write(const Caller& caller, GroupId group, SharedBytes command,
             Callback<void(service::Reply<service::WriteAnswer>)> done) override;
  void read(const Caller& caller, GroupId group, std::string key,
            const service::ReadOptions& options,
            Callback<void(service::Reply<service::ReadAnswer>)> done) override;
  void scan(const Caller& caller, GroupId group, service::ScanQuery query,
            const service::ReadOptions& options,
            Callback<void(service::Reply<service::ScanAnswer>)> done) override;
  void read_transaction(const Caller& caller, GroupId group, SharedBytes command,
                        Callback<void(service::Reply<service::WriteAnswer>)> done) override;
  void watch(const Caller& caller, GroupId group, service::WatchRequest request, Task wake,
             Callback<void(service::Reply<service::WatchAnswer>)> done) override;
  void list_groups(GroupId from, size_t limit,
                   Callback<void(service::Reply<service::GroupPage>)> done) override;
  void group_info(GroupId group, Callback<void(service::Reply<service::GroupInfo>)> done) override;
  void list_nodes(Callback<void(service::Reply<std::vector<service::NodeInfo>>)> done) override;
  void cluster_info(Callback<void(service::Reply<service::ClusterInfo>)> done) override;
  void create_group(const Caller& caller, GroupId group, std::vector<NodeId> nodes,
                    Callback<void(service::Reply<service::Done>)> done) override;
  void range_stats(GroupId, NodeId, Callback<void(Result<service::RangeStats>)> done) override {
    done(service::RangeStats{1'000, 20, 30, 400, false, {"it is small"}});
  }
  void split_range(const Caller& caller, GroupId range, std::string key,
                   Callback<void(service::Reply<service::Done>)> done) override;
  void transfer_leadership(const Caller& caller, GroupId group, NodeId to,
                           Callback<void(service::Reply<service::GroupInfo>)> done) override;
  void remove_member(const Caller& caller, GroupId group, NodeId node,
                     Callback<void(service::Reply<service::Done>)> done) override;
  std::vector<service::ReadinessCheck> readiness() override;
  void metrics(Callback<void(std::string)> done) override;

 private:
  // -- service::RangeDirectory
  std::optional<service::KeyRange> find(std::string_view key) const override;
  std::optional<service::KeyRange> find_below(std::string_view end) const override;
  std::vector<service::KeyRange> list(std::string_view start, size_t limit) const override;
  std::optional<service::KeyRange> get(GroupId id) const override;

  template <class T, class Produce>
  void answer(GroupId group, std::string call, Callback<void(service::Reply<T>)> done,
              Produce produce);
  void check_thread() const;

  FakeCluster& cluster_;
  env::Environment& env_;
  env::Executor* const executor_;
  env::Executor& worker_;
  FakeAdministration administration_;
};

/// A server with its workers, and an executor for a client.
class TestServer {
 public:
  explicit TestServer(RestOptions options = {}, size_t workers = 2, bool asynchronous = true,
                      service::HistoryLimits history = {}, size_t held_bytes_max = SIZE_MAX);
  ~TestServer();

  FakeCluster cluster;
  TestLinks links;
  /// Lets the routers of this server reach `other` as the node `id`, and returns that member.
  service::MemberAddress link(uint64_t id, TestServer& other);
  RestServer& server() { return *server_; }
  env::Environment& env() { return *env_; }
  const std::shared_ptr<MemoryBudget>& budget(size_t worker) { return routers_[worker]->budget(); }
  std::unique_ptr<TestClient> connect();
  /// Sends one request on a new connection, with Host and Connection: close. `headers` are lines.
  Answer request(std::string_view method, std::string_view target, std::string_view body = "",
                 std::string_view headers = "");

 private:
  const std::unique_ptr<env::Environment> env_;
  std::unique_ptr<env::Executor> client_executor_;
  std::vector<std::unique_ptr<env::Executor>> executors_;
  std::vector<std::unique_ptr<FakeService>> services_;
  keyspace::Transactions transactions_;
  std::vector<std::unique_ptr<keyspace::Router>> routers_;
  std::unique_ptr<RestServer> server_;
};

}  // namespace multiraft::rest
