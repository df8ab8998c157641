// Programs that start a node with the wrong options, or stop it at the wrong moment.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <future>
#include <string>

#include "base/testing/scratch.h"
#include "multiraft/key_value_store.h"
#include "multiraft/node_host.h"

namespace multiraft {
namespace {

constexpr GroupId kFirstGroup{1};

class Tally final : public MemoryStateMachine {
 public:
  ApplyResult apply(const Command&) override { return {++count_, {}}; }
  std::string save() const override { return std::to_string(count_); }
  Status load(std::string_view state) override {
    count_ = std::stoull(std::string(state));
    return Status::ok();
  }

 private:
  uint64_t count_ = 0;
};

class MisuseTest : public ::testing::Test {
 protected:
  MisuseTest() : directory_(scratch_directory() / "misuse_test_XXXXXX") {
    EXPECT_NE(mkdtemp(directory_.data()), nullptr);
  }
  ~MisuseTest() override { std::filesystem::remove_all(directory_); }

  std::string path(const std::string& name) const { return directory_ + "/" + name; }

  /// Without `keys` the node counts its commands.
  Options options(const std::string& state_dir, const std::string& keys = "") const {
    Options made{.id = NodeId(1), .state_dir = path(state_dir)};
    made.log_segment_bytes = 13 << 20;
    made.state_machines =
        keys.empty() ? in_memory<Tally>() : std::move(*key_value_engine({.directory = path(keys)}));
    return made;
  }
  static std::unique_ptr<NodeHost> ready(Options given) {
    auto host = NodeHost::start(std::move(given));
    EXPECT_EQ(host.status(), Status::ok());
    EXPECT_EQ((*host)->wait_ready(INT64_MAX), Status::ok());
    return std::move(*host);
  }
  void store_key(const std::string& state_dir, const std::string& keys) const {
    const auto host = ready(options(state_dir, keys));
    ASSERT_TRUE(KeyValueStore(*host, kFirstGroup).put("key", keys));
    ASSERT_TRUE(host->take_snapshot(kFirstGroup));
  }
  static void expect_refusal(Options given, const std::string& text) {
    const Status status = NodeHost::start(std::move(given)).status();
    EXPECT_EQ(status.code(), StatusCode::kConflict);
    EXPECT_THAT(status.message(), ::testing::HasSubstr(text));
  }

 private:
  std::string directory_;
};

TEST_F(MisuseTest, WrongStateDirectory_ErasesNothing) {
  store_key("state", "keys");
  store_key("other", "other_keys");
  Options joining = options("typo", "keys");
  joining.join = {"127.0.0.1:1"};
  expect_refusal(std::move(joining), "does not belong to");
  expect_refusal(options("typo", "keys"), "does not belong to");
  EXPECT_FALSE(std::filesystem::exists(path("typo")));
  expect_refusal(options("other", "keys"), "does not belong to");
  Options in_memory = options("state", "keys");
  in_memory.state_dir.clear();
  in_memory.log_in_memory = true;
  expect_refusal(std::move(in_memory), "does not belong to");
  expect_refusal(options("state"), "was made for key_value_engine() with a directory");

  // As an earlier release has left them.
  std::filesystem::remove(path("state/engine"));
  std::filesystem::remove(path("keys/state_dir_id"));
  const auto host = ready(options("state", "keys"));
  const auto found = KeyValueStore(*host, kFirstGroup).get("key");
  ASSERT_TRUE(found && *found);
  EXPECT_EQ(found->value_or(KeyValue()).value, "keys");
}

TEST_F(MisuseTest, AnotherMachine_NeedsSecurityOrInsecure) {
  Options joining = options("state");
  joining.join = {"192.0.2.1:7000"};
  Options advertising = options("state");
  advertising.advertise = "192.0.2.1:7000";
  for (Options* given : {&joining, &advertising}) {
    const Status status = NodeHost::start(std::move(*given)).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument);
    EXPECT_THAT(status.message(), ::testing::HasSubstr("Options::insecure"));
  }
  EXPECT_FALSE(std::filesystem::exists(path("state")));

  const auto insecure = [this] {
    Options made = options("state");
    made.advertise = "192.0.2.1:7000";
    made.insecure = true;
    return made;
  };
  EXPECT_THAT(NodeHost::start(insecure()).status().message(), ::testing::HasSubstr("init()"));
  ASSERT_TRUE(NodeHost::init(path("state")));
  EXPECT_EQ(ready(insecure())->address(), "192.0.2.1:7000");
  EXPECT_EQ(NodeHost::init(path("state")).code(), StatusCode::kConflict);
}

/// Keeps one proposal and one read under way, whatever the answers are, up to a number of errors.
struct Chain {
  void propose(int errors_left) {
    ++begun;
    host.propose_async(kFirstGroup, SharedBytes::copy_of("x"),
                       [this, errors_left](const ProposalResult& result) {
                         if (++ended == 1'000) is_busy.set_value();
                         if (errors_left > 0) read(errors_left - (result.status ? 0 : 1));
                       });
  }
  void read(int errors_left) {
    ++begun;
    host.read_async(kFirstGroup, Consistency::kLinearizable,
                    [this, errors_left](const Status&, const StateMachine*) {
                      if (++ended == 1'000) is_busy.set_value();
                      propose(errors_left);
                    });
  }

  NodeHost& host;
  std::atomic<int> begun{0};
  std::atomic<int> ended{0};
  std::promise<void> is_busy{};
};

TEST_F(MisuseTest, Stop_CallsEveryCallbackOnce) {
  const auto host = ready(options("state"));
  Chain chain{*host};
  for (int i = 0; i < 50; ++i) chain.propose(100);
  chain.is_busy.get_future().wait();
  host->stop();
  EXPECT_EQ(chain.ended, chain.begun);
  EXPECT_EQ(host->propose(kFirstGroup, "x").status.code(), StatusCode::kCancelled);
}

TEST_F(MisuseTest, LongestTimeouts_DoNotEndAtOnce) {
  Options patient = options("state");
  patient.change_timeout_ms = patient.request_timeout_ms = INT64_MAX;
  const auto host = ready(std::move(patient));
  EXPECT_EQ(host->propose(kFirstGroup, "x").status, Status::ok());
  EXPECT_EQ(host->create_group(GroupId(2), {NodeId(1)}), Status::ok());
  EXPECT_EQ(host->delete_group(GroupId(2)), Status::ok());
}

TEST_F(MisuseTest, ReadOfGroupZero_IsRefused) {
  const auto host = ready(options("state"));
  std::promise<StatusCode> answer;
  host->read_async(GroupId(0), Consistency::kLocal,
                   [&answer](const Status& status, const StateMachine* machine) {
                     EXPECT_EQ(machine, nullptr);
                     answer.set_value(status.code());
                   });
  EXPECT_EQ(answer.get_future().get(), StatusCode::kInvalidArgument);
}

using MisuseDeathTest = MisuseTest;

TEST_F(MisuseDeathTest, WaitingInACallback_AbortsWithAMessage) {
  // The child is forked before any thread exists, and uses the directory of this test.
  const auto in_callback = [this](const std::string& state_dir, void (*call)(NodeHost&)) {
    const auto host = ready(options(state_dir));
    std::promise<void> returned;
    host->propose_async(kFirstGroup, SharedBytes::copy_of("x"), [&](const ProposalResult&) {
      call(*host);
      returned.set_value();
    });
    returned.get_future().wait();
  };
  const auto propose = [](NodeHost& host) { (void)host.propose(kFirstGroup, "x"); };
  EXPECT_DEATH(in_callback("one", propose), "waits for the node");
  EXPECT_DEATH(in_callback("two", [](NodeHost& host) { host.stop(); }), "waits for the node");
}

}  // namespace
}  // namespace multiraft
