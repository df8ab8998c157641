// Three whole node hosts in one process, on loopback, with real logs and state machines.

#include "host/node_host.h"

#include <gtest/gtest.h>

#include <thread>

#include "base/range_groups.h"
#include "base/tagged_fields.h"
#include "host/testing/node_hosts.h"

namespace multiraft::host::testing {
namespace {

enum class Engine { kMemory, kRocks };

class NodeHostTest : public NodeHostFixture, public ::testing::WithParamInterface<Engine> {
 protected:
  std::unique_ptr<kv::KvEngine> make_engine(const std::string& state_dir) override {
    if (GetParam() == Engine::kMemory) return kv::make_memory_engine();
    kv::RocksOptions rocks;
    rocks.directory = state_dir + "/kv";
    auto engine = kv::make_rocksdb_engine(rocks);
    EXPECT_TRUE(engine.is_ok()) << engine.status().to_string();
    return engine ? std::move(*engine) : nullptr;
  }

  /// Repeats an idempotent request while it fails with an error that an election causes. This
  /// includes kConflict: a new leader refuses changes until it has applied its log.
  template <class Request>
  Status despite_elections(Request request) {
    const env::MonotonicTime deadline = env_->clock().now() + 20 * env::kSecond;
    for (;;) {
      Status answer = request();
      const StatusCode code = answer.code();
      const bool transient = code == StatusCode::kNotLeader || code == StatusCode::kConflict ||
                             code == StatusCode::kUnavailable ||
                             code == StatusCode::kUnknownOutcome;
      if (!transient || env_->clock().now() > deadline) return answer;
    }
  }

  /// Splits `parent` through its leader.
  void divide(GroupId parent, const kv::SplitRange& split) {
    WriteResult result;
    bool maybe_applied = false;
    const Status answer = despite_elections([&] {
      const size_t at = leader(parent);
      Slot<WriteResult> done;
      NodeHost& host = *nodes_[at]->host;
      host.propose_admin(parent, status(at, parent).raft.hard_state.term, kv::encode_split(split),
                         host.executor(0), [&](WriteResult r) { done.set(std::move(r)); });
      result = done.get();
      if (result.status.code() == StatusCode::kUnknownOutcome) maybe_applied = true;
      return result.status;
    });
    ASSERT_TRUE(answer.is_ok()) << answer.to_string();
    const auto code = static_cast<kv::ResultCode>(result.result.code);
    // An earlier attempt that was applied has changed the version of the range.
    if (maybe_applied && code == kv::ResultCode::kStaleRange) return;
    ASSERT_EQ(code, kv::ResultCode::kApplied);
  }
};

TEST_P(NodeHostTest, Write_ThroughAnyMember_IsReadThroughAnyMember) {
  start_three();
  for (size_t i = 0; i < 3; ++i) {
    const WriteResult result = put(i, "key" + std::to_string(i), "value" + std::to_string(i));
    ASSERT_TRUE(result.status.is_ok()) << result.status.to_string();
    EXPECT_EQ(result.result.code, 0u);
    for (size_t reader = 0; reader < 3; ++reader) {
      EXPECT_EQ(get(reader, "key" + std::to_string(i)), "value" + std::to_string(i));
    }
  }
  EXPECT_EQ(get(0, "no such key"), "(none)");
}

TEST_P(NodeHostTest, Restart_OfEverything_KeepsWhatWasAcknowledged) {
  start_three();
  for (int i = 0; i < 50; ++i) {
    ASSERT_TRUE(put(static_cast<size_t>(i) % 3, "k" + std::to_string(i), "v").status.is_ok());
  }
  for (auto& node : nodes_) stop(*node);
  for (size_t i = 0; i < 3; ++i) start(i);
  for (int i = 0; i < 50; ++i) EXPECT_EQ(get(0, "k" + std::to_string(i)), "v") << i;
}

TEST_P(NodeHostTest, RangeThatDivides_GoesOnAsTwo_AlsoAfterARestart) {
  constexpr GroupId kParent = kFirstRangeGroup;
  for (size_t i = 0; i < 3; ++i) start(i);
  create_on_three(kParent);
  WriteResult claim;
  const Status claimed = despite_elections([&] {
    claim = write(0, kv::encode_claim("", ""), kParent);
    return claim.status;
  });
  ASSERT_TRUE(claimed.is_ok()) << claimed.to_string();
  ASSERT_EQ(claim.result.code, 0u);
  const auto key = [](int i) { return "k" + std::to_string(10 + i); };
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(put(0, key(i), "old", kParent).status.is_ok());
  // Some children live on the parent's worker and some on others.
  for (uint64_t n = 1; n <= 4; ++n) {
    const std::string border = "k" + std::to_string(60 - 10 * n);
    kv::SplitRange split{n, border, {GroupId(kParent.value + n), {}, {}}};
    for (size_t i = 0; i < 3; ++i) {
      split.child.voters.push_back(ReplicaId::make(NodeId(i + 1), static_cast<uint32_t>(1 + n)));
    }
    ASSERT_NO_FATAL_FAILURE(divide(kParent, split));
    (void)leader(split.child.group);
  }
  const auto owner = [](int i) { return GroupId(kParent.value + (i < 10 ? 0 : 5 - i / 10)); };
  for (int i = 0; i < 50; i += 3) ASSERT_TRUE(put(1, key(i), "new", owner(i)).status.is_ok());
  for (int round = 0; round < 2; ++round) {
    // A member may apply the split a moment later than the others.
    for (size_t i = 0; i < 3; ++i) {
      for (uint64_t n = 1; n <= 4; ++n) {
        const GroupId child(kParent.value + n);
        while (status(i, child).group != child) std::this_thread::yield();
      }
    }
    for (int i = 0; i < 50; ++i) {
      const std::string expected = i % 3 == 0 ? "new" : "old";
      EXPECT_EQ(get(static_cast<size_t>(i) % 3, key(i), ReadMode::kLinearizable, owner(i)),
                expected)
          << i;
    }
    for (auto& node : nodes_) stop(*node);
    for (size_t i = 0; i < 3; ++i) start(i);
  }
}

TEST_P(NodeHostTest, TakeOver_ContinuesWithWhatOneNodeHas_WhateverTheOthersDoLater) {
  start_three();
  for (int i = 0; i < 30; ++i) ASSERT_TRUE(put(0, "k" + std::to_string(i), "v").status.is_ok());
  const LogIndex last = put(0, "k", "old").index;
  while (status(0).raft.applied_index < last) {
  }
  stop(*nodes_[1]);
  stop(*nodes_[2]);
  const ReplicaId successor = ReplicaId::make(NodeId(1), 9);
  const auto take_over = [&] {
    Slot<Status> done;
    NodeHost& host = *nodes_[0]->host;
    host.take_over(kGroup, replica(0), successor, host.executor(0),
                   [&](Status s) { done.set(std::move(s)); });
    return done.get();
  };
  Status taken = take_over();
  ASSERT_TRUE(taken.is_ok()) << taken.to_string();
  EXPECT_TRUE(take_over().is_ok()) << "it is done already";
  EXPECT_EQ(get(0, "k7"), "v");
  const WriteResult written = put(0, "k", "new");
  ASSERT_TRUE(written.status.is_ok()) << written.status.to_string();
  EXPECT_GT(written.index.value, last.value + 1'000'000) << "no index comes a second time";
  // The others come back and are a majority of the former group.
  start(1);
  start(2);
  // A heartbeat from before the takeover may still have waited for their return. They would then
  // forward the write to this node, where it is an ordinary write to the recovered group.
  size_t former = 1;
  while (status(former).raft.soft_state.role != raft::Role::kLeader) former = 3 - former;
  const WriteResult elsewhere = put(former, "k", "of the former group");
  ASSERT_TRUE(elsewhere.status.is_ok());
  ASSERT_NE(elsewhere.leader, successor);
  EXPECT_EQ(get(0, "k"), "new");
  stop(*nodes_[0]);
  start(0);
  EXPECT_EQ(get(0, "k"), "new");
  EXPECT_EQ(get(0, "k29"), "v");
  EXPECT_EQ(status(0).raft.id, successor);
}

TEST_P(NodeHostTest, LeaderStops_OthersGoOn_AndItCatchesUp) {
  start_three();
  ASSERT_TRUE(put(0, "before", "1").status.is_ok());
  const size_t old_leader = leader();
  stop(*nodes_[old_leader]);
  const size_t other = (old_leader + 1) % 3;
  WriteResult result = put(other, "during", "2");
  ASSERT_TRUE(result.status.is_ok()) << result.status.to_string();
  start(old_leader);
  EXPECT_EQ(get(old_leader, "during"), "2");
  EXPECT_EQ(get(old_leader, "before"), "1");
}

TEST_P(NodeHostTest, MemberFarBehind_GetsASnapshot_AndKeepsItOverARestart) {
  start_three();
  const size_t lagging = (leader() + 1) % 3;
  const size_t other = (lagging + 1) % 3;
  stop(*nodes_[lagging]);
  // Write far more than the log keeps, with flushes so that the log can be shortened.
  LogIndex first;
  for (int i = 0; i < 2'000 && first < LogIndex(300); ++i) {
    ASSERT_TRUE(put(other, "k" + std::to_string(i % 100), std::to_string(i)).status.is_ok());
    if (i % 50 == 0) {
      for (auto& node : nodes_) {
        if (!node->host) continue;
        ASSERT_TRUE(node->engine->flush().is_ok());
      }
    }
    if (i > 400) first = status(leader()).first_index;
  }
  ASSERT_GE(status(leader()).first_index, LogIndex(300)) << "the log was never cut";
  ASSERT_TRUE(put(other, "last", "here").status.is_ok());
  start(lagging);
  EXPECT_EQ(get(lagging, "last"), "here");
  EXPECT_GT(status(lagging).first_index, LogIndex(2));
  stop(*nodes_[lagging]);
  start(lagging);
  EXPECT_EQ(get(lagging, "last"), "here");
  EXPECT_NE(get(lagging, "k99"), "(none)");
}

TEST_P(NodeHostTest, ForwardedWrite_OfAnImpossibleSize_IsRefusedByTheLeader) {
  // A request without a group is for group 0.
  for (size_t i = 0; i < 3; ++i) start(i);
  create_on_three(kGroup);
  create_on_three(GroupId(0));
  ASSERT_TRUE(put(0, "key", "value", GroupId(0)).status.is_ok());
  for (const size_t bytes : {size_t{0}, limits::kProposalBytesMax + 1}) {
    for (size_t to = 0; to < 3; ++to) {
      const size_t from = (to + 1) % 3;
      NodeHost& host = *nodes_[from]->host;
      Slot<Result<CallPayload>> answer;
      host.ask(NodeId(to + 1), wire::RequestKind::kPropose,
               SharedBytes::copy_of(std::string(bytes, 'x')), 10 * env::kSecond, host.executor(0),
               [&](Result<CallPayload> r) { answer.set(std::move(r)); });
      const Result<CallPayload> refused = answer.get();
      ASSERT_FALSE(refused);
      const StatusCode code = refused.status().code();
      EXPECT_TRUE(code == StatusCode::kTooLarge || code == StatusCode::kNotLeader)
          << status_code_name(code);
    }
  }
}

TEST_P(NodeHostTest, RequestWithAnUnknownTag_IsServed_UnlessTheTagIsRequired) {
  start_three();
  NodeHost& host = *nodes_[0]->host;
  const auto ask = [&](SharedBytes tags) {
    Slot<Result<CallPayload>> answer;
    host.ask(NodeId(2), wire::RequestKind::kAdmin, {SharedBytes::copy_of("q"), std::move(tags)},
             10 * env::kSecond, host.executor(0),
             [&](Result<CallPayload> r) { answer.set(std::move(r)); });
    return answer.get();
  };
  ASSERT_TRUE(ask({}));  // The handshake has now shown that the other node reads tags.
  const SharedBytes optional = with_tagged({}, CallTag{0x7000}, true);
  const Result<CallPayload> echo = ask(optional);
  ASSERT_TRUE(echo);
  EXPECT_EQ(echo->body.view(), "q");
  EXPECT_EQ(echo->tags, optional);
  const Status refusal = ask(with_tagged({}, CallTag{kRequiredTag | 0x7000}, true)).status();
  EXPECT_EQ(refusal.code(), StatusCode::kUnsupported);
  EXPECT_TRUE(refusal.message().starts_with("the request was not executed"));
}

TEST_P(NodeHostTest, MembershipChange_NewReplica_CatchesUpAsLearnerAndIsPromoted) {
  start_three();
  ASSERT_TRUE(put(0, "key", "value").status.is_ok());
  start(3);
  create(3, raft::Snapshot{});
  auto change = [&](raft::ConfChangeOp op) {
    const size_t at = leader();
    raft::ConfChange c;
    c.changes.push_back({op, replica(3)});
    Slot<Status> done;
    NodeHost& host = *nodes_[at]->host;
    host.change_membership(kGroup, status(at).raft.hard_state.term, c, host.executor(0),
                           [&](Status s) { done.set(std::move(s)); });
    return done.get();
  };
  Status added = despite_elections([&] { return change(raft::ConfChangeOp::kAddLearner); });
  ASSERT_TRUE(added.is_ok()) << added.to_string();
  // Until the node has received its state, it refers readers to other nodes.
  while (get(3, "key").starts_with("(error) NOT_FOUND")) {
  }
  EXPECT_EQ(get(3, "key"), "value");
  Status promoted = despite_elections([&] { return change(raft::ConfChangeOp::kAddVoter); });
  ASSERT_TRUE(promoted.is_ok()) << promoted.to_string();
  ASSERT_TRUE(put(3, "key", "newer").status.is_ok());
  EXPECT_EQ(get(0, "key"), "newer");
  // The read makes a newly elected leader apply the promotion first.
  const size_t leading = leader();
  EXPECT_EQ(get(leading, "key"), "newer");
  EXPECT_EQ(status(leading).raft.conf_state.voters.size(), 4u);
}

TEST_P(NodeHostTest, DestroyReplica_StateAndLogGo_TheNodeGoesOn) {
  start_three();
  ASSERT_TRUE(put(0, "key", "value").status.is_ok());
  const size_t victim = (leader() + 1) % 3;
  NodeHost& host = *nodes_[victim]->host;
  Slot<Status> done;
  host.destroy_replica(kGroup, replica(victim), host.executor(0), [&](Status s) { done.set(s); });
  EXPECT_TRUE(done.get().is_ok());
  EXPECT_NE(get(victim, "key", ReadMode::kLocal).find("NOT_FOUND"), std::string::npos);
  stop(*nodes_[victim]);
  start(victim);
  EXPECT_TRUE(nodes_[victim]->host->recovered().empty());
}

TEST_P(NodeHostTest, Callback_ThatDestroysItsReplica_IsSafe) {
  workers_ = 1;
  start(0);
  raft::Snapshot founder{LogIndex(1), Term(1), {}};
  founder.conf_state.voters = {replica(0)};
  create(0, founder);
  ASSERT_TRUE(put(0, "key", "value").status.is_ok());
  NodeHost& host = *nodes_[0]->host;
  env::Executor& worker = host.executor(0);
  Slot<StatusCode> written, read, gone, made;
  // Run all of this on the replica's own worker, where a callback could come within the call.
  bool returned = false;  // Only used by the worker.
  worker.post([&] {
    host.write(kGroup, kv::encode_put("last", "1"), worker, [&](WriteResult result) {
      written.set(result.status.code());
      host.destroy_replica(kGroup, replica(0), worker, [&](Status status) {
        gone.set(status.code());
        const ReplicaId next = ReplicaId::make(NodeId(1), 2);
        raft::Snapshot again{LogIndex(1), Term(1), {}};
        again.conf_state.voters = {next};
        host.create_replica(kGroup, next, again, worker, [&](Status s) { made.set(s.code()); });
      });
    });
    host.read(kGroup, ReadMode::kLocal, [&](const ReadPermit& permit) {
      EXPECT_TRUE(returned) << "from within the call";
      EXPECT_EQ(permit.status.is_ok(), permit.state_machine != nullptr);
      read.set(permit.status.code());
    });
    returned = true;
  });
  EXPECT_EQ(written.get(), StatusCode::kOk);
  EXPECT_EQ(gone.get(), StatusCode::kOk);
  EXPECT_EQ(made.get(), StatusCode::kOk);
  EXPECT_EQ(read.get(), StatusCode::kOk);
  EXPECT_EQ(get(0, "key", ReadMode::kLocal), "(none)")
      << "another replica, with a state of its own";
}

INSTANTIATE_TEST_SUITE_P(Engines, NodeHostTest, ::testing::Values(Engine::kMemory, Engine::kRocks),
                         [](const auto& param) {
                           return param.param == Engine::kMemory ? "Memory" : "RocksDB";
                         });

}  // namespace
}  // namespace multiraft::host::testing
