// Routers of four nodes in one thread, on a clock that the test owns. Node 1 has no range.

#include "keyspace/router.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "admission/testing/callers.h"
#include "admission/write_windows.h"
#include "auth/user_table.h"
#include "base/cluster_version.h"
#include "base/range_groups.h"
#include "env/sim/sim_environment.h"
#include "keyspace/answer_pacer.h"
#include "keyspace/history/snapshots.h"
#include "keyspace/local_ranges.h"
#include "keyspace/range_caller.h"
#include "keyspace/range_codec.h"
#include "keyspace/span_commands.h"
#include "keyspace/txn/transactions.h"
#include "rest/testing/fake_service.h"
#include "service/authorization.h"

namespace multiraft::keyspace {
namespace {

using testing::ElementsAre;
using Op = kv::Operation::Kind;
using Written = Routed<service::WriteAnswer>;

constexpr uint64_t kRange = kFirstRangeGroup.value;
constexpr uint64_t kNodes = 4;
const Caller kClient = admission::testing::new_caller();

class RouterTest : public ::testing::Test {
 protected:
  /// What becomes of the requests for a node.
  enum class Link : uint8_t { kWorks, kRefuses, kHangs, kLosesAnswers, kReportsCrossRange };

  struct TestNode final : Peers {
    TestNode(RouterTest& the_test, const RouterOptions& options)
        : test(the_test),
          service(cluster, test.env_, *test.executor_, true),
          router(service, *this, *test.executor_, test.env_.clock(), budget, options) {}

    uint32_t cluster_version() const override { return test.cluster_version_; }
    bool is_silent(NodeId node) const override { return test.silent_.contains(node.value); }
    std::string host_of(NodeId) const override { return {}; }
    void ask(NodeId node, CallPayload request, int64_t,
             Callback<void(Result<CallPayload>)> done) override {
      test.asked_.push_back(node.value);
      test.executor_->post(
          [&to = test.node(node.value), request, done = std::move(done)]() mutable {
            if (to.link == Link::kRefuses) return done(Status(StatusCode::kUnavailable, "refused"));
            if (to.link == Link::kHangs) return;
            if (to.link == Link::kReportsCrossRange) {
              return done(CallPayload(encode_reply(failed_reply(cross_range_error()))));
            }
            to.router.serve(NodeId(1), request,
                            [&to, done = std::move(done)](Result<CallPayload> reply) mutable {
                              if (to.link == Link::kWorks) return done(std::move(reply));
                              done(Status(StatusCode::kUnknownOutcome, "broke"));
                            });
          });
    }

    void ask_within(host::PeerPatience patience, NodeId node, CallPayload request,
                    int64_t timeout_ns, Callback<void(Result<CallPayload>)> done) override {
      test.told_ = patience;
      test.awaited_ns_ = timeout_ns;
      ask(node, std::move(request), timeout_ns, std::move(done));
    }

    RouterTest& test;
    Link link = Link::kWorks;
    rest::FakeCluster cluster;
    rest::FakeService service;
    const std::shared_ptr<MemoryBudget> budget = std::make_shared<MemoryBudget>(limits::kMiB);
    Router router;
  };

  RouterTest() { start({}); }

  void start(const RouterOptions& options) {
    for (uint64_t id = 1; id <= kNodes; ++id)
      nodes_[id] = std::make_unique<TestNode>(*this, options);
  }
  TestNode& node(uint64_t id) { return *nodes_.at(id); }
  Router& gateway() { return node(1).router; }

  /// The members do not replicate: each has its own copy, which shows who has executed a request.
  void add_range(uint64_t id, const std::string& start, const std::string& end,
                 const std::vector<uint64_t>& members) {
    std::vector<service::MemberAddress> addresses;
    for (const uint64_t member : members) {
      node(member).cluster.add_range(id, start, end);
      addresses.push_back({NodeId(member), ""});
    }
    index_.push_back({GroupId(id), 1, start, end});
    for (auto& [number, each] : nodes_) {
      each->cluster.add_elsewhere(id, addresses);
      each->cluster.set_ranges(index_);
    }
  }
  /// One range for each letter from "a" on, on nodes 2 to 4 in turn.
  void add_lettered_ranges(uint64_t count) {
    const auto letter = [](uint64_t i) { return std::string(1, static_cast<char>('a' + i)); };
    for (uint64_t i = 0; i < count; ++i) {
      add_range(kRange + i, i == 0 ? "" : letter(i), i + 1 == count ? "" : letter(i + 1),
                {2 + i % 3});
    }
  }

  /// `begin` gets the callback of a request.
  template <class Answer, class Begin>
  Answer await(Begin begin) {
    std::optional<Answer> answer;
    begin([&answer](Answer given) { answer = std::move(given); });
    MR_ASSERT(env_.scheduler().run_until([&] { return answer.has_value(); }, 60 * env::kSecond));
    return std::move(*answer);
  }
  Written put(const std::string& key, const std::string& value = "v", std::string_view token = {}) {
    return await<Written>([&](auto done) {
      gateway().write(gateway().local_caller(), key, kv::encode_put(key, value, {.token = token}),
                      done);
    });
  }
  Routed<service::ReadAnswer> get(const std::string& key) {
    return await<Routed<service::ReadAnswer>>(
        [&](auto done) { gateway().read(gateway().local_caller(), key, {}, done); });
  }
  Written transact(Router& router, const kv::Transaction& transaction) {
    return await<Written>([&](auto done) { router.transact(kClient, transaction, done); });
  }
  Routed<service::ScanAnswer> scan(Router& router, const service::ScanQuery& query,
                                   const Caller& caller = kClient) {
    return await<Routed<service::ScanAnswer>>(
        [&](auto done) { router.scan(caller, query, {}, done); });
  }
  Routed<EraseAnswer> erase(const std::string& start, const std::string& token) {
    return await<Routed<EraseAnswer>>(
        [&](auto done) { gateway().erase(gateway().local_caller(), start, "", token, done); });
  }
  BatchAnswer batch(const std::vector<kv::Operation>& operations) {
    return await<BatchAnswer>(
        [&](auto done) { gateway().batch(gateway().local_caller(), operations, done); });
  }
  template <class T>
  static StatusCode code_of(const Routed<T>& reply) {
    return reply.is_ok() ? StatusCode::kOk : reply.error().code;
  }
  static size_t count_of(const BatchAnswer& answer, StatusCode code) {
    return static_cast<size_t>(std::ranges::count_if(answer.results, [code](const auto& result) {
      const auto* error = std::get_if<service::Error>(&result);
      return (error != nullptr ? error->code : StatusCode::kOk) == code;
    }));
  }
  void after(int64_t ns, Task task) { executor_->run_at(env_.clock().now() + ns, std::move(task)); }
  void freeze(uint64_t id) {
    node(id).link = Link::kHangs;
    after(env::kSecond, [this, id] { silent_.insert(id); });
  }

  env::SimEnvironment env_;
  const std::unique_ptr<env::Executor> executor_ = env_.start_executor("worker");
  Transactions transactions_;
  std::map<uint64_t, std::unique_ptr<TestNode>> nodes_;
  std::vector<service::KeyRange> index_;
  uint32_t cluster_version_ = kMinimumServingVersion;
  std::set<uint64_t> silent_;
  std::vector<uint64_t> asked_;
  // -- Of the last request to another node.
  host::PeerPatience told_;
  int64_t awaited_ns_ = 0;
};

TEST_F(RouterTest, ManySpanCommands_OutlastAnOverload_ButFewFailAtOnce) {
  add_range(kRange, "", "", {2});
  TestNode& here = node(2);
  RangeCaller ranges({here.service, here, *executor_, env_.clock(), here.budget, nullptr}, {});
  const auto send = [&](size_t count, int64_t overload_ns) {
    here.cluster.fail_with(service::Error{StatusCode::kOverloaded, "the queue is full"});
    const env::TimerId end = ranges.after(overload_ns, [&] { here.cluster.fail_with({}); });
    const SpanCommand command{
        {.kind = RangeRequest::Kind::kWrite, .key = "k", .command = kv::encode_put("k", "v")}};
    const StatusCode code = code_of(await<Routed<kv::ResultCode>>([&](auto done) {
      send_span_commands(ranges, kClient, std::vector(count, command), done);
    }));
    executor_->cancel(end);
    return code;
  };
  EXPECT_EQ(send(1'000, 2 * env::kSecond), StatusCode::kOk);
  EXPECT_EQ(send(1'000, 50 * env::kSecond), StatusCode::kOverloaded);
  EXPECT_EQ(send(10, env::kSecond), StatusCode::kOverloaded);
  EXPECT_EQ(ranges.large_sweeps, 0U);
  ranges.stop();
}

class HurriedRouterTest : public RouterTest {
 protected:
  static constexpr int64_t kLeaderWaitNs = 250 * env::kMillisecond;

  Written put_within(const admission::Deadline& deadline) {
    const env::MonotonicTime began = env_.clock().now();
    Written written = await<Written>([&](auto done) {
      gateway().write(Caller::unrestricted(gateway().accounts().for_client(deadline)), "k",
                      kv::encode_put("k", "v"), done);
    });
    took_ns_ = env_.clock().now() - began;
    return written;
  }
  void lose_leader(uint64_t id) {
    node(id).cluster.fail_with(
        service::Error{StatusCode::kUnavailable, "no leader", {}, service::kNoLeader});
  }

  int64_t took_ns_ = 0;
};

TEST_F(HurriedRouterTest, MembersWithoutALeader_AreAskedOnce_AndTheRangeIsNamed) {
  add_range(kRange, "", "", {2, 3});
  lose_leader(2);
  EXPECT_TRUE(put_within({.leader_wait_ns = kLeaderWaitNs}).is_ok());
  EXPECT_EQ(told_.leader_wait_ms, 250U);
  lose_leader(3);
  asked_.clear();
  const Written refused = put_within({.leader_wait_ns = kLeaderWaitNs});
  EXPECT_EQ(refused.error().reason, service::kNoLeader);
  EXPECT_EQ(refused.range.id, GroupId(kRange));
  EXPECT_THAT(asked_, ElementsAre(2, 3));
}

TEST_F(HurriedRouterTest, UnreachableMembers_CountAsNoLeader) {
  add_range(kRange, "", "", {2, 3});
  silent_.insert(2);
  node(3).link = Link::kRefuses;
  EXPECT_EQ(put_within({.leader_wait_ns = kLeaderWaitNs}).error().reason, service::kNoLeader);
  EXPECT_GE(took_ns_, kLeaderWaitNs);
  EXPECT_LE(took_ns_, kLeaderWaitNs + Retry::kLongestPauseNs);
}

TEST_F(HurriedRouterTest, SlowSplit_IsNotTakenForAMissingLeader) {
  add_range(kRange, "", "", {2});
  node(2).cluster.fail_with(service::range_moved());
  after(env::kSecond, [this] { node(2).cluster.fail_with(std::nullopt); });
  EXPECT_TRUE(put_within({.leader_wait_ns = kLeaderWaitNs}).is_ok());
}

TEST_F(HurriedRouterTest, Deadline_EndsTheRetries_AndIsEarlierOnTheOtherNode) {
  add_range(kRange, "", "", {2});
  const auto in = [this](int64_t ms) {
    return admission::Deadline{.at = env_.clock().now() + ms * env::kMillisecond, .is_firm = true};
  };
  EXPECT_EQ(code_of(put_within(in(0))), StatusCode::kUnavailable);
  EXPECT_TRUE(asked_.empty());
  EXPECT_TRUE(put_within(in(400)).is_ok());
  EXPECT_EQ(awaited_ns_, 400 * env::kMillisecond);
  EXPECT_EQ(told_.timeout_ms, 300U);
  node(2).cluster.fail_with(service::range_moved());
  EXPECT_EQ(code_of(put_within(in(400))), StatusCode::kUnavailable);
  EXPECT_LE(took_ns_, 300 * env::kMillisecond);
}

TEST_F(RouterTest, KeyOfAnotherNode_IsWrittenAndRead) {
  add_range(kRange, "", "", {2, 3});
  const Written written = put("k", "value");
  ASSERT_TRUE(written.is_ok());
  EXPECT_EQ(written.range.id, GroupId(kRange));
  const auto read = get("k");
  EXPECT_EQ(read.value().value.value_or(SharedBytes()).view(), "value");
  EXPECT_EQ(read.value().revision, written.value().outcome.revision);
  EXPECT_FALSE(get("other").value().value.has_value());
  // Only the first request has looked for the range here.
  EXPECT_EQ(node(1).cluster.calls().size(), 1U);
}

TEST_F(RouterTest, MemberThatCannotBeReached_OrRefuses_IsPassedOver) {
  add_range(kRange, "", "", {2, 3, 4});
  node(2).link = Link::kRefuses;
  node(3).cluster.fail_with(service::Error{StatusCode::kUnavailable, "draining", {}});
  EXPECT_TRUE(put("k").is_ok());
  EXPECT_THAT(asked_, ElementsAre(2, 3, 4));
}

TEST_F(RouterTest, FormerMember_NamesThePresentOne_AndDoesNotForward) {
  add_range(kRange, "", "", {3});
  node(1).cluster.add_elsewhere(kRange, {{NodeId(2), ""}});
  EXPECT_TRUE(put("k").is_ok());
  EXPECT_THAT(asked_, ElementsAre(2, 3));
  EXPECT_EQ(node(2).router.forwards(), 0U);
}

TEST_F(RouterTest, ReadAtAFrozenNode_GoesOnOnceThatIsSilent) {
  add_range(kRange, "", "", {2, 3});
  freeze(2);
  const env::MonotonicTime began = env_.clock().now();
  EXPECT_TRUE(get("k").is_ok());
  EXPECT_LE(env_.clock().now() - began, env::kSecond + kSilenceLookNs);
  EXPECT_TRUE(put("k").is_ok());
  EXPECT_THAT(asked_, ElementsAre(2, 3, 3));
}

TEST_F(RouterTest, WriteInDoubt_IsResentOnlyWithAStamp) {
  add_range(kRange, "", "", {2, 3});
  node(2).link = Link::kLosesAnswers;
  EXPECT_EQ(code_of(put("plain")), StatusCode::kUnknownOutcome);
  const kv::Transaction transaction{{}, {{Op::kPut, "plain", "v"}}, {}};
  EXPECT_EQ(code_of(transact(gateway(), transaction)), StatusCode::kUnknownOutcome);
  EXPECT_EQ(code_of(erase("x", "")), StatusCode::kUnknownOutcome);
  EXPECT_EQ(count_of(batch(transaction.then), StatusCode::kUnknownOutcome), 1U);
  EXPECT_THAT(node(3).cluster.calls(), ElementsAre());
  EXPECT_TRUE(put("keyed", "v", "once").is_ok());
  EXPECT_EQ(node(3).cluster.value_of(kRange, "keyed"), "v");
}

TEST_F(RouterTest, WriteThatWasInDoubt_NeverEndsAsNotApplied) {
  add_range(kRange, "", "", {2, 3});
  node(2).link = Link::kLosesAnswers;
  for (const StatusCode refusal :
       {StatusCode::kUnavailable, StatusCode::kOverloaded, StatusCode::kNoSpace}) {
    node(3).cluster.fail_with(service::Error{refusal, "no", {}});
    EXPECT_EQ(code_of(put("k", "v", "once")), StatusCode::kUnknownOutcome);
    EXPECT_EQ(code_of(get("k")), refusal);
  }
}

TEST_F(RouterTest, StampedWrite_IsResentAfterItsGroupHasLostItsLeader) {
  for (const uint64_t member : {1U, 2U}) {
    const std::string key = member == 1 ? "a" : "z";
    add_range(kRange + member, member == 1 ? "" : "m", member == 1 ? "m" : "", {member});
    node(member).cluster.fail_with(service::Error{StatusCode::kUnknownOutcome, "lost", {}});
    EXPECT_EQ(code_of(put(key)), StatusCode::kUnknownOutcome);
    after(env::kSecond, [this, member] { node(member).cluster.fail_with(std::nullopt); });
    EXPECT_EQ(code_of(put(key, "v", "once")), StatusCode::kOk);
  }
}

TEST_F(RouterTest, ExplicitGroup_FollowsTheSameRules) {
  constexpr GroupId kGroup(7);
  for (const uint64_t member : {2U, 3U}) node(member).cluster.add_group(kGroup.value);
  node(1).cluster.add_elsewhere(kGroup.value, {{NodeId(2), ""}, {NodeId(3), ""}});
  const auto write = [&](const Caller& caller) {
    return await<service::Reply<service::WriteAnswer>>([&](auto done) {
      gateway().groups().write(caller, kGroup, "k", kv::encode_put("k", "v", {.token = "once"}),
                               done);
    });
  };
  EXPECT_EQ(write(Caller::forwarded_by_node(kClient.account)).error().code, StatusCode::kWrongNode);
  freeze(2);
  const env::MonotonicTime began = env_.clock().now();
  EXPECT_TRUE(write(gateway().local_caller()).is_ok());
  EXPECT_LE(env_.clock().now() - began, env::kSecond + kSilenceLookNs);
  EXPECT_EQ(node(3).cluster.value_of(kGroup.value, "k"), "v");
}

TEST_F(RouterTest, ForwardedRequest_IsChargedToItsUser) {
  const RouterOptions options;
  nodes_[2] = std::make_unique<TestNode>(*this, options);
  add_range(kRange, "", "", {2});
  const Caller ada = Caller::unrestricted(gateway().accounts().for_user("ada"));
  await<Routed<service::ReadAnswer>>([&](auto done) { gateway().read(ada, "k", {}, done); });
  EXPECT_EQ(
      std::ranges::count(options.tenants->stats(), "user:ada", &admission::TenantStats::label), 1);
}

TEST_F(RouterTest, MemberWhoseMemoryIsUsedUp_RefusesOnlyNewRequestsOfClients) {
  admission::ParentBudget parent(env_.clock());
  uint64_t held_bytes = limits::kMiB;
  parent.start(limits::kMiB, [&held_bytes] { return held_bytes; });
  nodes_[2] = std::make_unique<TestNode>(*this, RouterOptions{.parent = &parent});
  add_range(kRange, "", "", {2});
  EXPECT_EQ(code_of(put("k", std::string(kChargedBytesMin, 'v'))), StatusCode::kOverloaded);
  EXPECT_EQ(code_of(get("k")), StatusCode::kOverloaded);
  EXPECT_TRUE(put("small").is_ok());
  EXPECT_TRUE(erase("", "").is_ok());
  held_bytes = 0;
  env_.advance(admission::ParentBudget::kIntervalNs);
  EXPECT_TRUE(put("k").is_ok());
}

TEST_F(RouterTest, RangeThatIsBeingSetUpHere_IsWaitedFor) {
  add_range(kRange, "", "", {1});
  service::Error error{StatusCode::kUnavailable, "not yet", {}};
  node(1).cluster.fail_with(error);
  EXPECT_EQ(code_of(put("k")), StatusCode::kUnavailable);
  EXPECT_EQ(gateway().retries(), 0U);
  error.is_being_set_up = true;
  node(1).cluster.fail_with(error);
  executor_->post([this] {
    executor_->run_at(env_.clock().now() + env::kSecond,
                      [this] { node(1).cluster.fail_with(std::nullopt); });
  });
  EXPECT_EQ(code_of(put("k")), StatusCode::kOk);
}

TEST_F(RouterTest, RangeThatNobodyServes_IsUnavailableAfterThePatience) {
  add_range(kRange, "", "", {2});
  silent_ = {2};
  const env::MonotonicTime began = env_.clock().now();
  EXPECT_EQ(code_of(put("k")), StatusCode::kUnavailable);
  EXPECT_GE(env_.clock().now() - began, Retry::kPatienceNs);
  EXPECT_LE(env_.clock().now() - began, Retry::kPatienceNs + Retry::kLongestPauseNs);
  EXPECT_THAT(asked_, ElementsAre());
}

TEST_F(RouterTest, TooManyRequestsForOneNode_AreRefused_AndStopEndsTheOthers) {
  start({.requests_per_node_max = 2});
  add_range(kRange, "", "", {2});
  node(2).link = Link::kHangs;
  std::vector<StatusCode> codes;
  for (int i = 0; i < 3; ++i) {
    gateway().write(gateway().local_caller(), "k", kv::encode_put("k", "v"),
                    [&](const Written& reply) { codes.push_back(code_of(reply)); });
  }
  env_.run_until_idle();
  gateway().stop();
  EXPECT_THAT(codes, ElementsAre(StatusCode::kOverloaded, StatusCode::kUnknownOutcome,
                                 StatusCode::kUnknownOutcome));
  EXPECT_EQ(code_of(put("k")), StatusCode::kUnavailable);
}

TEST_F(RouterTest, ValueOfAnotherNode_IsCountedInTheBudget) {
  add_range(kRange, "", "", {2});
  ASSERT_TRUE(put("k", std::string(600 * limits::kKiB, 'v')).is_ok());
  const auto held = get("k");
  EXPECT_TRUE(held.is_ok());
  EXPECT_EQ(code_of(get("k")), StatusCode::kOverloaded);
}

TEST_F(RouterTest, NodeThatHasNotLearnedTheClusterVersion_StampsItsWrites) {
  add_range(kRange, "", "", {2});
  cluster_version_ = 0;
  EXPECT_EQ(code_of(put("k", "v", "once")), StatusCode::kOk);
  EXPECT_THAT(node(2).cluster.stamps_ms(), ElementsAre(testing::Ne(0U)));
}

TEST_F(RouterTest, Scan_GetsPastEmptyRanges_AndARetryKeepsItsProgress) {
  add_lettered_ranges(20);
  ASSERT_TRUE(put("s1").is_ok());
  asked_.clear();
  node(4).link = Link::kRefuses;
  after(env::kMillisecond / 2, [this] { node(4).link = Link::kWorks; });
  const kv::ScanPage page = scan(gateway(), {"", "", 10}).value().page;
  ASSERT_EQ(page.items.size(), 1U);
  EXPECT_EQ(page.items[0].key, "s1");
  EXPECT_EQ(page.next, "t");
  EXPECT_EQ(asked_.size(), 19U + 1);
  EXPECT_EQ(scan(gateway(), {"", "s", 10, true}).value().page.next, std::nullopt);
  EXPECT_EQ(scan(gateway(), {"", "", 0, false, false, true}).value().page.count, 1U);
}

TEST_F(RouterTest, ForwardedScan_EndsWithAnEmptyPageWhereItsRangesEnd) {
  add_lettered_ranges(3);
  const Caller forwarded = Caller::forwarded_by_node(kClient.account);
  EXPECT_EQ(scan(node(2).router, {"", "", 10}, forwarded).value().page.next, "b");
  EXPECT_EQ(code_of(scan(node(2).router, {"b", "", 10}, forwarded)), StatusCode::kWrongNode);
}

TEST_F(RouterTest, OutdatedIndex_IsCorrectedByTheMembers) {
  add_range(kRange, "", "m", {2});
  add_range(kRange + 1, "m", "", {2});
  node(1).cluster.set_ranges({{GroupId(kRange), 0, "", ""}});
  EXPECT_EQ(count_of(batch({{Op::kPut, "a", "1"}, {Op::kPut, "z", "2"}}), StatusCode::kOk), 2U);
  EXPECT_EQ(get("z").range.id, GroupId(kRange + 1));
  EXPECT_EQ(scan(gateway(), {"", "", 0, false, false, true}).value().page.count, 2U);
  EXPECT_TRUE(erase("", "").is_ok());
  EXPECT_EQ(node(2).cluster.value_of(kRange + 1, "z"), "(absent)");
}

TEST_F(RouterTest, Removal_ReportsReplays_OtherRequests_AndPartialWork) {
  add_lettered_ranges(3);
  EXPECT_FALSE(erase("", "once").value().replayed);
  EXPECT_TRUE(erase("", "once").value().replayed);
  EXPECT_EQ(erase("b1", "once").value().code, kv::ResultCode::kOtherRequest);
  ASSERT_TRUE(put("c", "v", "taken").is_ok());
  EXPECT_EQ(erase("", "taken").error().reason, kPartlyErased);
  node(3).cluster.fail_with(service::Error{StatusCode::kOverloaded, "busy", {}});
  EXPECT_EQ(code_of(erase("", "")), StatusCode::kUnknownOutcome);
  EXPECT_EQ(code_of(erase("b", "")), StatusCode::kOverloaded);
}

TEST_F(RouterTest, TransactionAcrossRanges_IsRefusedOnlyAfterItsKeyWasLookedUp) {
  add_lettered_ranges(2);
  const kv::Transaction transaction{{}, {{Op::kPut, "b", "1"}, {Op::kPut, "a", "1"}}, {}, "once"};
  EXPECT_EQ(transact(gateway(), transaction).error().reason, kCrossRange);
  // The range changes between the request and its refusal, and so may not have looked.
  index_[1].version = 3;
  node(3).cluster.set_ranges_after_refusal(index_);
  EXPECT_EQ(transact(node(3).router, transaction).error().reason, kCrossRange);
  EXPECT_EQ(node(3).router.retries(), 1U);
  node(3).cluster.apply(kRange + 1,
                        kv::encode_merge_step(kv::CommandKind::kFreeze,
                                              {GroupId(kRange), GroupId(kRange + 1), 1, 1}));
  EXPECT_EQ(transact(gateway(), transaction).error().reason, service::kRangeMoved);
}

TEST_F(RouterTest, TransactionWithoutKeys_IsNotCoordinated_WhateverAnotherNodeReports) {
  start({.transactions = &transactions_});
  add_range(kRange, "", "", {2});
  node(2).link = Link::kReportsCrossRange;
  EXPECT_EQ(code_of(transact(gateway(), {})), StatusCode::kConflict);
}

TEST_F(RouterTest, Batch_HasOneLimitForAllItsValues) {
  constexpr size_t kValueBytes = 10'000;
  start({.batch_answer_bytes_max = 3 * kValueBytes});
  add_lettered_ranges(20);
  std::vector<std::string> keys;
  for (char letter = 'a'; letter < 'a' + 20; ++letter) keys.emplace_back(1, letter);
  std::vector<kv::Operation> gets;
  for (const std::string& key : keys) {
    ASSERT_TRUE(put(key, std::string(kValueBytes, 'v')).is_ok());
    gets.push_back({Op::kGet, key});
  }
  asked_.clear();
  const BatchAnswer answer = batch(gets);
  EXPECT_EQ(count_of(answer, StatusCode::kOk), 3U);
  EXPECT_EQ(count_of(answer, StatusCode::kTooLarge), 17U);
  EXPECT_LT(asked_.size(), keys.size());
  EXPECT_EQ(node(1).budget->used(), 3 * kValueBytes);
}

TEST_F(RouterTest, Batch_WhileWritesArePaced_RetriesRefusedParts_AsLongAsOthersSucceed) {
  admission::WritePacer pacer(env_.clock(), [](GroupId) { return std::vector<NodeId>(); });
  const admission::WriteWindows windows(*executor_, env_.clock(), limits::kMiB, &pacer);
  start({.windows = &windows});
  add_lettered_ranges(3);
  const std::vector<kv::Operation> puts{{Op::kPut, "a"}, {Op::kPut, "b"}, {Op::kPut, "c"}};
  const service::Error overloaded{StatusCode::kOverloaded, "its turn is too far away"};
  node(3).cluster.fail_with(overloaded);
  node(4).cluster.fail_with(overloaded);
  EXPECT_EQ(count_of(batch(puts), StatusCode::kOverloaded), 2U);
  EXPECT_THAT(asked_, ElementsAre(2, 3, 4)) << "without pacing, an overload is reported at once";

  pacer.on_notice(NodeId(3), {limits::kMiB});
  EXPECT_EQ(count_of(batch(puts), StatusCode::kOverloaded), 2U) << "nothing has made progress";

  asked_.clear();
  after(4 * env::kSecond, [this] { node(3).cluster.fail_with(std::nullopt); });
  after(8 * env::kSecond, [this] { node(4).cluster.fail_with(std::nullopt); });
  EXPECT_EQ(count_of(batch(puts), StatusCode::kOk), 3U);
  EXPECT_EQ(std::ranges::count(asked_, 2U), 1);

  asked_.clear();
  node(4).link = Link::kLosesAnswers;
  EXPECT_EQ(count_of(batch(puts), StatusCode::kUnknownOutcome), 1U);
  EXPECT_THAT(asked_, testing::UnorderedElementsAre(2, 3, 4));
}

TEST_F(RouterTest, LargeAnswers_WaitForEarlierOnesToTheSameNode_UnlessItIsSilent) {
  add_range(kRange, "", "", {2});
  ASSERT_TRUE(put("k", std::string(AnswerPacer::kBytesPerNodeMax / 2, 'v')).is_ok());
  std::map<uint64_t, std::vector<Result<CallPayload>>> unsent;  // By node.
  const auto read_from = [&](uint64_t id) {
    node(2).router.serve(
        NodeId(id), encode_request({.kind = RangeRequest::Kind::kRead, .key = "k"}),
        [&unsent, id](Result<CallPayload> reply) { unsent[id].push_back(std::move(reply)); });
    env_.advance(100 * env::kMillisecond);
  };
  for (int i = 0; i < 5; ++i) read_from(3);
  EXPECT_EQ(unsent[3].size(), 2U);
  unsent[3].clear();
  read_from(4);
  EXPECT_EQ(unsent[3].size(), 2U);
  EXPECT_EQ(unsent[4].size(), 1U);
  silent_.insert(3);
  env_.advance(100 * env::kMillisecond);
  ASSERT_EQ(unsent[3].size(), 3U);
  EXPECT_EQ(unsent[3].back().status().code(), StatusCode::kUnknownOutcome);
}

TEST_F(RouterTest, Split_IsAnsweredWhenTheIndexHereHasIt) {
  add_range(kRange, "", "", {2});
  after(env::kSecond, [this] {
    node(1).cluster.set_ranges({{GroupId(kRange), 2, "", "m"}, {GroupId(kRange + 1), 2, "m", ""}});
  });
  const auto answer = await<Routed<std::vector<service::KeyRange>>>([&](auto done) {
    gateway().split(gateway().local_caller(), {"m", "m"}, 0, done);
  });
  ASSERT_EQ(answer.value().size(), 1U);
  EXPECT_EQ(answer.value()[0].id, GroupId(kRange + 1));
  EXPECT_THAT(node(2).cluster.calls(), ElementsAre("split " + std::to_string(kRange) + " m"));
}

TEST_F(RouterTest, OwnerOfASnapshot_WhoMayNoLongerReadIt_IsToldWhichRoleItLacks) {
  Caller owner = kClient;
  owner.user = std::make_shared<const auth::User>(auth::User{"shop"});
  const auto refusal_for = [&](uint64_t creator) {
    const auto reply = await<Routed<service::Done>>([&](auto done) {
      gateway().snapshots().release(owner, {7, creator, "a", "b"}, done);
    });
    return reply.error().detail;
  };
  const uint64_t own = service::snapshot_owner_of(owner);
  EXPECT_THAT(refusal_for(own), testing::HasSubstr("needs the role reader"));
  EXPECT_THAT(refusal_for(own + 2), testing::HasSubstr("needs the role operator"));
}

}  // namespace
}  // namespace multiraft::keyspace
