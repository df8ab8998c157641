// Reads and watches through the service, on a real host.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "admission/testing/callers.h"
#include "base/range_groups.h"
#include "cluster/testing/fake_cluster.h"
#include "env/sim/sim_environment.h"
#include "env/sim/sim_network.h"
#include "host/node_host.h"
#include "host/testing/failing_listener.h"
#include "kv/command.h"
#include "kv/kv_engine.h"
#include "service/node_service.h"
#include "service/txn/lock_queue.h"

namespace multiraft::service {
namespace {

constexpr GroupId kGroup{7};
constexpr size_t kLarge = admission::Scheduler::kCostPerTurn * 3 / 4;

/// A controller whose index has the whole keyspace in one range, and never hears of a split.
struct OldIndex {
  OldIndex() {
    cluster.node(1).versions = {1, 2};
    EXPECT_TRUE(cluster.start(1, cluster::testing::StartOptions{}));
    EXPECT_TRUE(cluster.run_until([&] { return controller()->view()->ranges().size() == 1; }));
  }
  cluster::Controller* controller() { return cluster.node(1).controller.get(); }
  cluster::testing::FakeCluster cluster;
};

/// One node that leads one group. Its only worker also sends the requests, so an answer arrives in
/// the same task that reads the value.
class NodeServiceReadsTest : private OldIndex, public ::testing::Test {
 protected:
  NodeServiceReadsTest()
      : env_(scheduler_, std::make_unique<env::SimFileSystem>(), 1, network_.attach("node")) {
    (void)env_.disk().create_directories("/state");
    host::HostOptions options;
    options.state_dir = "/state";
    options.identity = {ClusterId(99), NodeId(1), 1};
    options.listen = {"node", 8080};
    options.log_writer = log::WriterKind::kPwrite;
    options.log_segment_bytes = limits::kLogSegmentBytesMin;
    options.engines = {engine_.get()};
    options.engine = [this](GroupId) -> StateMachineEngine& { return *engine_; };
    auto host = host::NodeHost::start(options, env_, listener_);
    EXPECT_TRUE(host.is_ok()) << host.status().to_string();
    host_ = std::move(*host);
    context_.host = host_.get();
    context_.clock = &env_.clock();
    context_.controller = controller();
    context_.watch_feed = &feed_;
    admission_.emplace(host_->pool(), env_.clock(), std::vector{&worker()});
    context_.admission = &*admission_;
    service_ = std::make_unique<NodeService>(context_, worker());
    create();
  }
  ~NodeServiceReadsTest() override {
    env_.kill();
    host_->stop();
  }

  env::Executor& worker() { return host_->executor(0); }
  void create(GroupId group = kGroup, uint32_t serial = 1) {
    const ReplicaId replica = ReplicaId::make(NodeId(1), serial);
    raft::Snapshot founders{LogIndex(1), Term(1), {}};
    founders.conf_state.voters = {replica};
    std::optional<Status> status;
    host_->create_replica(group, replica, founders, worker(),
                          [&](Status s) { status = std::move(s); });
    wait([&] { return status.has_value(); });
    EXPECT_TRUE(*status) << status->to_string();
  }
  void put(const std::string& key, const std::string& value) {
    std::optional<Status> status;
    host_->write(kGroup, kv::encode_put(key, value), worker(),
                 [&](host::WriteResult result) { status = std::move(result.status); });
    wait([&] { return status.has_value(); });
    EXPECT_TRUE(*status) << status->to_string();
  }
  void read(const std::string& key) {
    service_->read(caller_, kGroup, key, Consistency::kLinearizable,
                   [this, key](Reply<ReadAnswer> reply) {
                     ASSERT_TRUE(std::holds_alternative<ReadAnswer>(reply.result));
                     const auto& answer = std::get<ReadAnswer>(reply.result);
                     answers_.emplace_back(key, answer.value ? answer.value->size() : 0);
                   });
  }
  /// Calls the service and waits for its answer.
  template <class T, class Call>
  Reply<T> ask(Call call) {
    std::optional<Reply<T>> answer;
    worker().run_and_wait([&] { call([&](Reply<T> reply) { answer = std::move(reply); }); });
    wait([&] { return answer.has_value(); });
    return std::move(*answer);
  }
  template <class Done>
  void wait(Done done) {
    ASSERT_TRUE(scheduler_.run_until(done, 20 * env::kSecond));
  }

  env::SimScheduler scheduler_{1};
  env::SimNetwork network_{scheduler_, 2};
  env::SimEnvironment env_;
  host::testing::FailingListener listener_;
  WatchDispatcher feed_;
  std::unique_ptr<kv::KvEngine> engine_ = kv::make_memory_engine({&feed_, nullptr});
  std::unique_ptr<host::NodeHost> host_;
  std::optional<admission::Controller> admission_;
  const Caller caller_ = admission::testing::new_caller();
  NodeServiceContext context_;
  std::unique_ptr<NodeService> service_;
  std::vector<std::pair<std::string, size_t>> answers_;
};

TEST_F(NodeServiceReadsTest, LargeReadsThatCameTogether_LeaveTheWorkerItsTurns) {
  constexpr size_t kReads = 12;
  put("large", std::string(kLarge, 'v'));
  worker().run_and_wait([this] {
    for (size_t i = 0; i < kReads; ++i) read("large");
  });
  size_t most_at_once = 0;
  wait([&, before = size_t{0}]() mutable {
    most_at_once = std::max(most_at_once, answers_.size() - before);
    before = answers_.size();
    return before == kReads;
  });
  EXPECT_LE(most_at_once, 2u) << "reads in one task of the worker";
  for (const auto& [key, bytes] : answers_) EXPECT_EQ(bytes, kLarge);
}

TEST_F(NodeServiceReadsTest, Range_IsReadByPages) {
  for (const char* key : {"a", "b", "c"}) put(key, "value");
  ScanQuery query;
  query.start = "a";
  query.items_max = 2;
  const auto reply = ask<ScanAnswer>(
      [&](auto done) { service_->scan(caller_, kGroup, query, Consistency::kLinearizable, done); });
  ASSERT_TRUE(reply.is_ok());
  const kv::ScanPage& page = reply.value().page;
  ASSERT_EQ(page.items.size(), 2U);
  EXPECT_EQ(page.items[1].key, "b");
  EXPECT_EQ(page.next, "c");
  EXPECT_EQ(page.revision.value, reply.position.index.value);
}

TEST_F(NodeServiceReadsTest, TransactionWithoutWrites_ReadsTheState) {
  put("a", "1");
  kv::Transaction transaction;
  transaction.compares.push_back({kv::Compare::Kind::kValue, "a", {}, "1"});
  transaction.then.push_back({kv::Operation::Kind::kGet, "a"});
  const auto reply = ask<WriteAnswer>([&](auto done) {
    service_->read_transaction(caller_, kGroup, kv::encode_transaction(transaction), done);
  });
  ASSERT_TRUE(reply.is_ok());
  EXPECT_TRUE(reply.value().outcome.succeeded);
  EXPECT_EQ(reply.value().outcome.results.at(0).value, SharedBytes::copy_of("1"));
}

TEST_F(NodeServiceReadsTest, LocalRead_WaitsForItsIndex) {
  put("a", "1");
  const auto first = ask<ReadAnswer>(
      [&](auto done) { service_->read(caller_, kGroup, "a", Consistency::kLocal, done); });
  ReadOptions options(Consistency::kLocal);
  options.min_index = first.position.index + 1;
  std::optional<Reply<ReadAnswer>> second;
  worker().run_and_wait([&] {
    service_->read(caller_, kGroup, "a", options,
                   [&](Reply<ReadAnswer> reply) { second = std::move(reply); });
  });
  scheduler_.advance(env::kSecond);
  EXPECT_FALSE(second.has_value());
  put("a", "2");
  wait([&] { return second.has_value(); });
  ASSERT_TRUE(second->is_ok());
  EXPECT_EQ(second->value().value, SharedBytes::copy_of("2"));

  options.min_index = LogIndex(1'000'000);
  const auto third =
      ask<ReadAnswer>([&](auto done) { service_->read(caller_, kGroup, "a", options, done); });
  ASSERT_FALSE(third.is_ok());
  EXPECT_EQ(third.error().reason, "too_stale");
}

TEST_F(NodeServiceReadsTest, Watch_SeesWhatIsWritten) {
  put("a", "1");
  int woken = 0;
  auto reply = ask<WatchAnswer>([&](auto done) {
    service_->watch(
        caller_, kGroup, {"a", false, kv::Revision(1)}, [&] { ++woken; }, done);
  });
  ASSERT_TRUE(reply.is_ok());
  const std::unique_ptr<Watch> watch = std::move(std::get<WatchAnswer>(reply.result).watch);
  put("a", "2");
  wait([&] { return woken > 0; });
  Watch::Batch batch;
  EXPECT_EQ(watch->next(1'000, batch), Watch::State::kOpen);
  ASSERT_EQ(batch.changes.size(), 2U);
  EXPECT_EQ(batch.changes[0].value, "1");
  EXPECT_EQ(batch.changes[1].value, "2");
}

TEST_F(NodeServiceReadsTest, Watch_FromTheFuture_HasNoHistory) {
  put("a", "1");
  const auto watch_from = [this](std::optional<kv::Revision> from) {
    return ask<WatchAnswer>([&](auto done) {
      service_->watch(
          caller_, kGroup, {"a", false, from}, [] {}, done);
    });
  };
  const kv::Revision present(watch_from(std::nullopt).position.index.value);
  EXPECT_NE(watch_from(present).value().watch, nullptr);
  EXPECT_EQ(watch_from(present + 1).value().watch, nullptr);
}

class NodeServiceHintsTest : public NodeServiceReadsTest {
 protected:
  static constexpr GroupId kParent = kFirstRangeGroup;
  static constexpr GroupId kChild{kParent.value + 1};

  NodeServiceHintsTest() {
    create(kParent, 2);
    EXPECT_TRUE(write(kParent, kv::encode_claim("", "")).is_ok());
    EXPECT_TRUE(write(kParent, kv::encode_put("z", "1")).is_ok());
    split(kParent, 1, "m", kChild);
  }
  void split(GroupId range, uint64_t version, const std::string& key, GroupId child) {
    const kv::SplitRange at{version, key, {child, {ReplicaId::make(NodeId(1), ++serial_)}, {}}};
    EXPECT_TRUE(write(range, kv::encode_split(at)).is_ok());
    scheduler_.advance(env::kSecond);
  }
  Reply<WriteAnswer> write(GroupId group, SharedBytes command) {
    return ask<WriteAnswer>(
        [&](auto done) { service_->write(caller_, group, command, std::move(done)); });
  }
  Reply<ReadAnswer> get(const std::string& key) {
    return ask<ReadAnswer>([&](auto done) {
      service_->read(caller_, range_of(key), key, Consistency::kLinearizable, std::move(done));
    });
  }
  GroupId range_of(const std::string& key) { return service_->ranges().find(key)->id; }

  uint32_t serial_ = 2;
};

TEST_F(NodeServiceHintsTest, Write_ByAnOldIndex_IsRefusedOnce_AndThenFindsTheChild) {
  ASSERT_EQ(range_of("z"), kParent);
  const Reply<WriteAnswer> refused = write(kParent, kv::encode_put("z", "2"));
  ASSERT_FALSE(refused.is_ok());
  EXPECT_EQ(refused.error().reason, kRangeMoved);
  EXPECT_NE(refused.error().detail.find(to_string(kChild)), std::string::npos);
  EXPECT_EQ(range_of("z"), kChild);
  EXPECT_EQ(service_->ranges().find("a")->end, "m");
  EXPECT_EQ(service_->ranges().find_below("")->id, kChild);
  EXPECT_TRUE(write(kChild, kv::encode_put("z", "2")).is_ok());
  EXPECT_EQ(service_->ranges().list("", 10).size(), 1U) << "the index itself is unchanged";
}

TEST_F(NodeServiceHintsTest, Reads_OfALockedKey_WaitForItsValue) {
  context_.lock_queues.push_back(
      std::make_shared<LockQueue>(worker(), env_.clock(), nullptr, nullptr, nullptr));
  const auto run = [this](const kv::Step& step) {
    std::optional<kv::Revision> revision;
    host_->write(kParent, kv::encode_step(step), worker(), [&](const host::WriteResult& result) {
      revision = kv::decode_outcome(result.result, result.index)->revision;
    });
    wait([&] { return revision.has_value(); });
    return revision.value_or(kv::Revision());
  };
  const kv::TxnId id{"z", kv::Revision(1)};
  const kv::Revision locked = run({.kind = kv::Step::Kind::kLock,
                                   .id = id,
                                   .part = {{}, {{kv::Operation::Kind::kPut, "a", "new"}}, {}}});
  std::string seen;
  worker().run_and_wait([&] {
    service_->read(caller_, kParent, "a", Consistency::kLinearizable,
                   [&](const Reply<ReadAnswer>& reply) {
                     seen += reply.value().value.value_or(SharedBytes()).view();
                   });
    service_->scan(caller_, kParent, {"a", "b", 10}, Consistency::kLinearizable,
                   [&](const Reply<ScanAnswer>& reply) {
                     for (const kv::KvItem& item : reply.value().page.items)
                       seen += item.value.view();
                   });
  });
  scheduler_.advance(env::kSecond);
  run({.kind = kv::Step::Kind::kFinish, .id = id, .decision = {true, {{"a", "b", locked}}}});
  scheduler_.advance(env::kSecond);
  EXPECT_EQ(seen, "newnew");
}

TEST_F(NodeServiceHintsTest, Read_ByAnOldIndex_IsRefusedOnce_AndThenFindsTheChild) {
  EXPECT_FALSE(get("z").is_ok());
  const Reply<ReadAnswer> second = get("z");
  ASSERT_TRUE(second.is_ok());
  EXPECT_EQ(second.value().value->view(), "1");
}

TEST_F(NodeServiceHintsTest, Watch_FromBeforeSplitsThatTheIndexLacks_ReadsEachAncestor) {
  constexpr GroupId kGrandchild{kChild.value + 1};
  ASSERT_TRUE(write(kChild, kv::encode_put("z", "2")).is_ok());
  split(kChild, 2, "t", kGrandchild);
  ASSERT_TRUE(write(kGrandchild, kv::encode_put("z", "3")).is_ok());

  kv::Revision position(1);
  // The first watch ends at the last split.
  for (const std::string_view expected : {"12", "3"}) {
    const auto reply = ask<WatchAnswer>([&](auto done) {
      service_->watch(
          caller_, kGrandchild, {"z", false, position}, [] {}, done);
    });
    ASSERT_TRUE(reply.is_ok());
    ASSERT_NE(reply.value().watch, nullptr) << "the history of " << expected << " is not found";
    Watch::Batch batch;
    reply.value().watch->next(1'000, batch);
    std::string values;
    for (const kv::Change& change : batch.changes) values += change.value;
    ASSERT_EQ(values, expected);
    position = batch.through.value_or(position);
  }
}

/// A worker that is busy until the test lets it run the tasks that were posted to it.
class BusyExecutor final : public env::Executor {
 public:
  explicit BusyExecutor(env::Executor& timers) : timers_(timers) {}
  void catch_up() {
    timers_.run_and_wait([this] {
      for (Task& task : std::exchange(posted_, {})) task();
    });
  }
  void post(Task task) override { posted_.push_back(std::move(task)); }
  void defer(Task task) override { post(std::move(task)); }
  env::TimerId run_at(env::MonotonicTime when, Task task) override {
    return timers_.run_at(when, std::move(task));
  }
  void cancel(env::TimerId timer) override { timers_.cancel(timer); }
  bool in_executor() const override { return false; }
  void stop() override {}

 private:
  env::Executor& timers_;
  std::vector<Task> posted_;
};

TEST_F(NodeServiceHintsTest, NewWatch_WhoseRangeSplitsWhileItStarts_GetsNoPositionOfTheParent) {
  BusyExecutor busy(worker());
  NodeService service(context_, busy);
  std::optional<Reply<WatchAnswer>> reply;
  worker().run_and_wait([&] {
    service.watch(
        caller_, kChild, {"z", false, {}}, [] {},
        [&](Reply<WatchAnswer> started) { reply = std::move(started); });
  });
  split(kChild, 2, "t", GroupId(kChild.value + 1));
  ASSERT_TRUE(write(kChild, kv::encode_put("n", "1")).is_ok());
  busy.catch_up();
  ASSERT_TRUE(reply.has_value());
  ASSERT_FALSE(reply->is_ok());
  EXPECT_EQ(reply->error().reason, kRangeMoved);
}

}  // namespace
}  // namespace multiraft::service
