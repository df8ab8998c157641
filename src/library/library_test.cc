// Runs whole embedded nodes in this process.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <charconv>
#include <chrono>
#include <filesystem>
#include <functional>
#include <mutex>
#include <thread>

#include "base/testing/scratch.h"
#include "env/posix/posix_env.h"
#include "multiraft/key_value_store.h"
#include "multiraft/node_host.h"
#include "security/authority.h"

namespace multiraft {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr GroupId kGroup{1};

MATCHER(Succeeds, "") {
  *result_listener << arg.to_string();
  return arg.is_ok();
}

/// Adds numbers; answers with the sum.
class Adder final : public MemoryStateMachine {
 public:
  ApplyResult apply(const Command& command) override {
    uint64_t number = 0;
    const char* const end = command.data.data() + command.data.size();
    if (std::from_chars(command.data.data(), end, number).ptr != end)
      return {.code = 1, .data = {}};
    sum += number;
    return {.code = 0, .data = SharedBytes::copy_of(std::to_string(sum))};
  }
  std::string save() const override { return std::to_string(sum); }
  Status load(std::string_view state) override {
    const auto read = std::from_chars(state.data(), state.data() + state.size(), sum);
    return read.ec == std::errc() ? Status::ok() : Status(StatusCode::kCorruption, "no number");
  }
  uint64_t sum = 0;
};

uint64_t sum_of(const Adder& counter) { return counter.sum; }

/// Records all events.
class Ears final : public Listener {
 public:
  void on_ready() override { note("ready"); }
  void on_leader(GroupId group, NodeId leader, Term) override {
    note("leader of " + to_string(group) + " is " + to_string(leader));
  }
  void on_members(GroupId group, const std::vector<GroupMember>& members) override {
    std::string text = "members of " + to_string(group);
    for (const GroupMember& m : members) text += " " + to_string(m.node) + (m.voter ? "" : "?");
    note(text);
  }
  void on_stopped(StopReason reason, const Status&) override {
    note("stopped " + std::to_string(static_cast<int>(reason)));
  }
  bool heard(const std::string& text) const {
    const std::lock_guard lock(mutex_);
    return std::find(heard_.begin(), heard_.end(), text) != heard_.end();
  }

 private:
  void note(std::string text) {
    const std::lock_guard lock(mutex_);
    heard_.push_back(std::move(text));
  }
  mutable std::mutex mutex_;
  std::vector<std::string> heard_;
};

bool eventually(const std::function<bool()>& holds) {
  const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!holds()) {
    if (std::chrono::steady_clock::now() > give_up) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  return true;
}

class LibraryTest : public ::testing::Test {
 protected:
  struct Member {
    std::unique_ptr<NodeHost> host;
    Ears ears;
  };

  LibraryTest() : directory_(scratch_directory() / "library_test_XXXXXX") {
    EXPECT_NE(mkdtemp(directory_.data()), nullptr);
  }
  ~LibraryTest() override {
    for (Member& member : members_) member.host.reset();
    std::filesystem::remove_all(directory_);
  }

  std::string folder(uint64_t id) const { return directory_ + "/" + std::to_string(id); }

  Options options(uint64_t id) {
    Options options{.id = NodeId(id), .state_dir = folder(id)};
    options.state_machines = in_memory<Adder>();
    options.log_segment_bytes = 13 << 20;
    options.gossip_keys = {std::string(64, 'a')};
    for (const Member& member : members_) {
      if (member.host) options.join.push_back(member.host->address());
    }
    return options;
  }
  /// Starts node `id`, from 1 to 4.
  NodeHost& start(uint64_t id, Options options) {
    Member& member = members_[id - 1];
    auto host = NodeHost::start(std::move(options), &member.ears);
    EXPECT_TRUE(host) << host.status().to_string();
    member.host = std::move(*host);
    EXPECT_TRUE(member.host->wait_ready()) << id;
    return *member.host;
  }
  NodeHost& start(uint64_t id) { return start(id, options(id)); }
  NodeHost& host(uint64_t id) { return *members_[id - 1].host; }
  void stop(uint64_t id) { members_[id - 1].host.reset(); }

  /// Repeats a proposal while it is certain that it was not applied.
  ProposalResult propose(NodeHost& host, GroupId group, std::string_view command) {
    ProposalResult result;
    eventually([&] {
      result = host.propose(group, command);
      return result.outcome != Outcome::kNotApplied;
    });
    return result;
  }

  /// Starts three nodes that vote in the registry and in kGroup. Node 1 has applied the sum 5.
  void start_three() {
    for (const uint64_t id : {1, 2, 3}) start(id);
    wait_for_three_voters();
    propose(host(1), kGroup, "5");
    EXPECT_TRUE(reads(1, 5));
  }
  void wait_for_three_voters() {
    for (const GroupId group : {GroupId(0), kGroup}) {
      EXPECT_TRUE(eventually([&] {
        const auto status = host(1).group_status(group);
        return status &&
               status->members == std::vector<GroupMember>{{NodeId(1)}, {NodeId(2)}, {NodeId(3)}};
      }));
    }
  }
  bool reads(uint64_t id, uint64_t expected, GroupId group = kGroup) {
    return eventually([&] {
      const auto sum = host(id).read<Adder>(group, Consistency::kLinearizable, sum_of);
      return sum && *sum == expected;
    });
  }
  Options options_with(uint64_t id, bool Options::*flag) {
    Options given = options(id);
    given.*flag = true;
    return given;
  }

  std::string directory_;
  std::array<Member, 4> members_;
};

TEST_F(LibraryTest, SecurityDir_AdmitsOnlyNodesThatHaveIt) {
  const auto secure = [this](uint64_t id) {
    Options made = options(id);
    made.gossip_keys.clear();
    made.security_dir = directory_ + "/security";
    return made;
  };
  EXPECT_EQ(NodeHost::start(secure(1)).status().code(), StatusCode::kInvalidArgument);
  ASSERT_THAT(security::create_directory(*env::make_posix_environment(), secure(1).security_dir),
              Succeeds());
  start(1, secure(1));
  Options in_memory = secure(2);
  in_memory.state_dir.clear();
  in_memory.log_in_memory = true;
  start(2, std::move(in_memory));
  propose(host(1), kGroup, "5");
  EXPECT_TRUE(reads(2, 5));

  const auto open = NodeHost::start(options(3));
  ASSERT_TRUE(open);
  EXPECT_THAT((*open)->wait_ready().message(), ::testing::HasSubstr("only accepts TLS"));
}

TEST_F(LibraryTest, OneNode_AppliesCommands_AndAnswersWithTheirResults) {
  NodeHost& host = start(1);
  EXPECT_EQ(propose(host, kGroup, "40").outcome, Outcome::kApplied);
  const ProposalResult second = host.propose(kGroup, "2");
  EXPECT_EQ(second.result.data.view(), "42");
  EXPECT_EQ(host.propose(kGroup, "x").result.code, 1u);
  for (const Consistency consistency :
       {Consistency::kLinearizable, Consistency::kLease, Consistency::kLocal}) {
    EXPECT_EQ(*host.read<Adder>(kGroup, consistency, sum_of), 42u);
  }
  EXPECT_THAT(host.groups(), ElementsAre(kGroup));
}

TEST_F(LibraryTest, WhatMakesNoSense_IsNotApplied) {
  NodeHost& host = start(1);
  EXPECT_EQ(host.propose(kGroup, "").status.code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(host.propose(GroupId(0), "1").status.code(), StatusCode::kInvalidArgument);
  const ProposalResult elsewhere = host.propose(GroupId(9), "1");
  EXPECT_EQ(elsewhere.status.code(), StatusCode::kNotFound);
  EXPECT_EQ(elsewhere.outcome, Outcome::kNotApplied);
  EXPECT_EQ(host.group_status(GroupId(9)).status().code(), StatusCode::kNotFound);
}

TEST_F(LibraryTest, State_SurvivesRestarts_FromTheLogAndFromWhatWasSaved) {
  propose(start(1), kGroup, "40");
  stop(1);
  NodeHost& second = start(1);
  EXPECT_EQ(propose(second, kGroup, "1").result.data.view(), "41");
  const auto saved = second.take_snapshot(kGroup);
  ASSERT_TRUE(saved) << saved.status().to_string();
  EXPECT_EQ(second.group_status(kGroup)->first_index, *saved + 1);
  propose(second, kGroup, "1");
  stop(1);
  EXPECT_EQ(*start(1).read<Adder>(kGroup, Consistency::kLinearizable, sum_of), 42u);
}

TEST_F(LibraryTest, ThreeNodes_GoOnWithoutTheirLeader) {
  for (const uint64_t id : {1, 2, 3}) start(id);
  const auto voters = [&] {
    const auto status = host(1).group_status(kGroup);
    return status ? status->members : std::vector<GroupMember>();
  };
  ASSERT_TRUE(eventually([&] {
    return voters() == std::vector<GroupMember>{{NodeId(1)}, {NodeId(2)}, {NodeId(3)}};
  }));
  EXPECT_EQ(propose(host(3), kGroup, "5").outcome, Outcome::kApplied);
  // Only the node of the leader can do this.
  ASSERT_TRUE(eventually([&] {
    for (const uint64_t id : {1, 2, 3}) (void)host(id).transfer_leadership(kGroup, NodeId(1));
    return host(1).group_status(kGroup)->role == Role::kLeader;
  }));
  EXPECT_TRUE(eventually([&] { return members_[1].ears.heard("leader of 1 is 1"); }));
  EXPECT_TRUE(eventually([&] { return members_[0].ears.heard("members of 1 1 2 3"); }));
  stop(1);
  // A proposal that is forwarded to the stopped leader has an unknown outcome.
  ASSERT_TRUE(eventually([&] {
    const NodeId leader = host(2).group_status(kGroup)->leader;
    return leader == NodeId(2) || leader == NodeId(3);
  }));
  EXPECT_EQ(propose(host(2), kGroup, "6").outcome, Outcome::kApplied);
  EXPECT_EQ(*host(3).read<Adder>(kGroup, Consistency::kLinearizable, sum_of), 11u);
}

TEST_F(LibraryTest, Groups_ComeAndGo_AndChangeTheirMembers) {
  for (const uint64_t id : {1, 2, 3}) start(id);
  constexpr GroupId kOther{7};
  ASSERT_THAT(host(1).create_group(kOther, {NodeId(1), NodeId(2)}), Succeeds());
  EXPECT_EQ(host(1).create_group(kOther, {NodeId(3)}).code(), StatusCode::kConflict);
  propose(host(2), kOther, "3");
  ASSERT_TRUE(reads(1, 3, kOther));
  ASSERT_TRUE(host(1).take_snapshot(kOther));  // The new member now needs a snapshot.
  ASSERT_THAT(host(1).set_member(kOther, {NodeId(3), false}), Succeeds());
  EXPECT_TRUE(eventually([&] {
    const auto sum = host(3).read<Adder>(kOther, Consistency::kLinearizable, sum_of);
    return sum && *sum == 3;
  })) << "the learner has received the snapshot";
  EXPECT_EQ(host(3).group_status(kOther)->role, Role::kLearner);
  ASSERT_THAT(host(2).set_members(kOther, {{NodeId(1)}, {NodeId(3)}}), Succeeds());
  ASSERT_THAT(host(2).remove_member(kOther, NodeId(1)), Succeeds());
  EXPECT_TRUE(eventually([&] { return !host(1).group_status(kOther); }));
  EXPECT_EQ(propose(host(3), kOther, "4").result.data.view(), "7");
  ASSERT_THAT(host(1).delete_group(kOther), Succeeds());
  EXPECT_THAT(host(3).groups(), ElementsAre(kGroup));
  EXPECT_EQ(host(1).nodes().size(), 3u);
}

TEST_F(LibraryTest, RemovedNode_HearsOfIt) {
  for (const uint64_t id : {1, 2}) start(id);
  ASSERT_THAT(host(1).remove_node(NodeId(2)), Succeeds());
  EXPECT_TRUE(eventually([&] {
    return members_[1].ears.heard("stopped " +
                                  std::to_string(static_cast<int>(StopReason::kRemoved)));
  }));
  EXPECT_EQ(host(1).nodes().size(), 1u);
  stop(2);
  EXPECT_EQ(NodeHost::start(options(2)).status().code(), StatusCode::kConflict);
}

TEST_F(LibraryTest, DrainedNode_GivesUpItsLeaderships) {
  start_three();
  ASSERT_TRUE(eventually([&] { return host(2).drain_node(NodeId(1)).is_ok(); }));
  EXPECT_TRUE(eventually([&] { return host(1).group_status(kGroup)->role != Role::kLeader; }));
  EXPECT_TRUE(eventually([&] { return host(2).undrain_node(NodeId(1)).is_ok(); }));
}

TEST_F(LibraryTest, ForcedChange_IsListedAndCancelled) {
  Options impatient = options(1);
  impatient.change_timeout_ms = 200;
  NodeHost& one = start(1, std::move(impatient));
  start(2);  // Of two nodes, only the first votes in the registry.
  constexpr GroupId kOther{7};
  ASSERT_THAT(host(2).create_group(kOther, {NodeId(1)}), Succeeds());
  stop(2);
  EXPECT_EQ(one.set_member(kOther, {NodeId(2)}).code(), StatusCode::kConflict);
  EXPECT_EQ(one.set_member(kOther, {NodeId(2)}, Force::kYes).code(), StatusCode::kUnknownOutcome);
  ASSERT_TRUE(eventually([&] { return !one.operations().empty(); }));
  const OperationStatus operation = one.operations().back();
  EXPECT_EQ(operation.kind, OperationStatus::Kind::kChangeMembers);
  EXPECT_EQ(operation.state, OperationStatus::State::kRunning);
  EXPECT_EQ(operation.group, kOther);
  ASSERT_THAT(one.cancel_operation(operation.id), Succeeds());
  EXPECT_TRUE(eventually(
      [&] { return one.operations().back().state == OperationStatus::State::kCancelled; }));
  EXPECT_EQ(one.cancel_operation(operation.id + 1'000).code(), StatusCode::kNotFound);
}

TEST_F(LibraryTest, LostMajority_IsRecovered_AndALostDiskReplaced) {
  start_three();
  for (const uint64_t id : {1, 2, 3}) stop(id);
  NodeHost& one = start(1, options_with(1, &Options::force_new_registry));
  const std::vector<NodeId> lost = {NodeId(2), NodeId(3)};
  ASSERT_TRUE(eventually([&] { return one.unsafe_recover(lost, RepairMode::kDryRun).is_ok(); }));
  const auto report = one.unsafe_recover(lost, RepairMode::kExecute);
  ASSERT_TRUE(report) << report.status().to_string();
  ASSERT_EQ(report->groups.size(), 1u);
  EXPECT_EQ(report->groups[0].survivor, NodeId(1));
  EXPECT_TRUE(report->groups[0].has_leader);
  EXPECT_EQ(propose(one, kGroup, "1").result.data.view(), "6");
  const auto rebuilt = one.unsafe_rebuild_registry(RepairMode::kExecute);
  ASSERT_TRUE(rebuilt) << rebuilt.status().to_string();
  EXPECT_EQ(rebuilt->silent, lost);
  std::filesystem::remove_all(folder(2));
  EXPECT_EQ(NodeHost::start(options_with(2, &Options::replace_lost_disk)).status().code(),
            StatusCode::kConflict);
  ASSERT_THAT(NodeHost::init(folder(2)), Succeeds());
  start(2, options_with(2, &Options::replace_lost_disk));
  EXPECT_TRUE(reads(2, 6));
}

TEST_F(LibraryTest, LogInMemory_Replicates_AndANodeReturnsAsAfterALostDisk) {
  const auto without_disk = [&](uint64_t id) {
    Options given = options_with(id, &Options::log_in_memory);
    given.state_dir.clear();
    given.log_keep_entries = 1;
    return given;
  };
  for (const uint64_t id : {1, 2, 3}) start(id, without_disk(id));
  wait_for_three_voters();
  propose(host(1), kGroup, "5");
  ASSERT_TRUE(host(1).take_snapshot(kGroup));
  stop(3);
  propose(host(1), kGroup, "2");
  Options returning = without_disk(3);
  returning.replace_lost_disk = true;
  start(3, std::move(returning));
  EXPECT_TRUE(reads(3, 7));
  EXPECT_FALSE(std::filesystem::exists("(memory)"));
}

TEST_F(LibraryTest, NewRegistry_IsRefusedWhileItWorks_ButANewClusterIsNot) {
  start_three();
  stop(1);
  {
    const auto refused =
        NodeHost::start(options_with(1, &Options::force_new_registry), &members_[0].ears);
    ASSERT_TRUE(refused) << refused.status().to_string();
    EXPECT_TRUE(eventually([&] {
      return members_[0].ears.heard("stopped " +
                                    std::to_string(static_cast<int>(StopReason::kForceRefused)));
    }));
  }
  Options alone = options_with(1, &Options::force_new_cluster);
  alone.join.clear();
  start(1, std::move(alone));
  EXPECT_TRUE(reads(1, 5));
  EXPECT_EQ(host(1).nodes().size(), 1u);
}

TEST_F(LibraryTest, OptionsThatMakeNoSense_AreRefused) {
  const auto code_of = [&](const std::function<void(Options&)>& change) {
    Options given = options(1);
    change(given);
    return NodeHost::start(std::move(given)).status().code();
  };
  EXPECT_EQ(code_of([](Options& o) { o.id = NodeId(0); }), StatusCode::kInvalidArgument);
  EXPECT_EQ(code_of([](Options& o) { o.state_dir.clear(); }), StatusCode::kInvalidArgument);
  EXPECT_EQ(code_of([](Options& o) { o.log_in_memory = true; }), StatusCode::kInvalidArgument);
  EXPECT_EQ(code_of([](Options& o) { o.state_machines.reset(); }), StatusCode::kInvalidArgument);
  EXPECT_EQ(code_of([](Options& o) { o.election_ms = 250; }), StatusCode::kInvalidArgument);
  EXPECT_EQ(code_of([](Options& o) { o.listen = "nonsense"; }), StatusCode::kInvalidArgument);
  EXPECT_EQ(code_of([](Options& o) { o.join = {"nonsense"}; }), StatusCode::kInvalidArgument);
  EXPECT_EQ(code_of([](Options& o) { o.gossip_keys = {"abc"}; }), StatusCode::kInvalidArgument);
  EXPECT_EQ(code_of([](Options& o) { o.replace_lost_disk = true; }), StatusCode::kInvalidArgument);
  EXPECT_EQ(code_of([](Options& o) { o.force_new_cluster = o.force_new_registry = true; }),
            StatusCode::kInvalidArgument);
}

class KeyValueTest : public LibraryTest, public ::testing::WithParamInterface<bool> {
 protected:
  NodeHost& start_keys() {
    Options given = options(1);
    auto engine = key_value_engine({.directory = GetParam() ? directory_ + "/kv" : ""});
    EXPECT_TRUE(engine) << engine.status().to_string();
    given.state_machines = std::move(*engine);
    return start(1, std::move(given));
  }
};

TEST_P(KeyValueTest, Keys_AreWrittenReadAndKept) {
  {
    KeyValueStore store(start_keys(), kGroup);
    ASSERT_TRUE(eventually([&] { return store.put("a", "1").is_ok(); }));
    const auto revision = store.put("b", "2");
    ASSERT_TRUE(revision);
    EXPECT_EQ(store.put_if("b", "3", 0).status().code(), StatusCode::kConflict);
    EXPECT_TRUE(store.put_if("b", "3", *revision));
    EXPECT_EQ((*store.get("b"))->value, "3");
    EXPECT_TRUE(*store.erase("a"));
    EXPECT_FALSE(*store.erase("a"));
    EXPECT_EQ(store.put("", "x").status().code(), StatusCode::kInvalidArgument);
  }
  stop(1);
  KeyValueStore store(start_keys(), kGroup);
  const auto all = store.scan("", "", 10);
  ASSERT_TRUE(all) << all.status().to_string();
  ASSERT_EQ(all->size(), 1u);
  EXPECT_EQ(all->front().key, "b");
  EXPECT_THAT(*store.scan("c", "", 10), IsEmpty());
}

INSTANTIATE_TEST_SUITE_P(Engines, KeyValueTest, ::testing::Bool(),
                         [](const auto& engine) { return engine.param ? "OnDisk" : "InMemory"; });

}  // namespace
}  // namespace multiraft
