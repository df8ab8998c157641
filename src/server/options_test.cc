#include "server/options.h"

#include <absl/flags/reflection.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <vector>

#include "env/sim/sim_file_system.h"

namespace multiraft::server {
namespace {

class Options : public ::testing::Test {
 protected:
  /// Flags keep their values between tests.
  void SetUp() override {
    for (const auto& [name, flag] : absl::GetAllFlags()) {
      std::string error;
      ASSERT_TRUE(flag->ParseFrom(flag->DefaultValue(), &error)) << error;
    }
  }
  Result<CommandLine> parse(std::vector<const char*> arguments) {
    arguments.insert(arguments.begin(), "multiraft");
    return parse_command_line(static_cast<int>(arguments.size()), arguments.data(), files_);
  }
  std::string refusal(std::vector<const char*> arguments) {
    auto line = parse(std::move(arguments));
    if (line) return "";
    EXPECT_EQ(line.status().code(), StatusCode::kInvalidArgument);
    return line.status().message();
  }

  env::SimFileSystem files_;
};

TEST_F(Options, EveryWayToWriteAFlag_MeansTheSame) {
  auto line = parse({"-state_dir=/x/", "--id", "7", "-raft", ":1", "--api=h:2", "-redirect=false"});
  ASSERT_TRUE(line) << line.status().message();
  EXPECT_EQ(line->action, CommandLine::Action::kServe);
  EXPECT_EQ(line->options.state_dir, "/x");
  EXPECT_EQ(line->options.id, NodeId(7));
  EXPECT_EQ(line->options.advertise_raft.to_string(), line->options.raft.to_string());
  EXPECT_EQ(line->options.api.to_string(), "h:2");
  EXPECT_FALSE(line->options.redirect);
}

TEST_F(Options, MergesOfTinyRanges_AreOnUnlessMergesAreTurnedOff) {
  const auto options = [this](const char* flag) {
    return parse({"-state_dir=/x", "-id=1", flag})->options;
  };
  EXPECT_TRUE(options("-workers=1").merge_tiny);
  EXPECT_FALSE(options("-workers=1").has_merge_after);
  EXPECT_TRUE(options("-merge").merge_tiny);
  EXPECT_FALSE(options("-merge=false").merge_tiny);
  EXPECT_TRUE(options("-merge_after_s=3600").has_merge_after);
}

TEST_F(Options, MergesAndRepairOfGroups_AreOffUnlessAskedFor) {
  auto line = parse({"-state_dir=/x", "-id=1"});
  ASSERT_TRUE(line) << line.status().message();
  EXPECT_FALSE(line->options.merge);
  EXPECT_FALSE(line->options.repair_groups);
  line = parse({"-state_dir=/x", "-id=1", "-merge", "-merge_after_s=5", "-repair_groups"});
  ASSERT_TRUE(line) << line.status().message();
  EXPECT_TRUE(line->options.merge);
  EXPECT_EQ(line->options.merge_after_ns, 5 * env::kSecond);
  EXPECT_TRUE(line->options.repair_groups);
  EXPECT_THAT(refusal({"-state_dir=/x", "-id=1", "-merge_after_s=0"}),
              ::testing::HasSubstr("-merge_after_s"));
}

TEST_F(Options, File_FillsInWhatTheCommandLineLeaves) {
  ASSERT_TRUE(files_.write_file_atomically(
      "c", "# comment\r\n\r\n  id = 3 \nworkers=2\nstate_dir = /from file\n"));
  auto line = parse({"-config=c", "-id=9"});
  ASSERT_TRUE(line) << line.status().message();
  EXPECT_EQ(line->options.id, NodeId(9));
  EXPECT_EQ(line->options.workers, 2u);
  EXPECT_EQ(line->options.state_dir, "/from file");
}

TEST_F(Options, FileThatIsWrong_IsRefusedWithItsLine) {
  for (const char* content : {"id = 1\nnonsense\n", "id = 1\nname = 2\n", "id = 1\nconfig = d\n",
                              "id = 1\nworkers = many\n"}) {
    SetUp();
    ASSERT_TRUE(files_.write_file_atomically("c", content));
    EXPECT_NE(refusal({"-config=c"}).find("c:2"), std::string::npos) << content;
  }
  SetUp();
  EXPECT_NE(refusal({"-config=missing"}).find("missing"), std::string::npos);
}

TEST_F(Options, ValueOfTheWrongType_IsRefusedWithTheExpectedForm) {
  EXPECT_TRUE(refusal({"-workers=two"}).ends_with("from 0 to 4294967295"));
  SetUp();
  EXPECT_TRUE(refusal({"-merge=on"}).ends_with("write true or false"));
}

TEST_F(Options, ValuesBeyondTheirLimits_AreRefused) {
  const std::vector<const char*> bad[] = {{"-id=0"},
                                          {"-id=4294967295"},
                                          {"-hold_cluster_version=5"},
                                          {"-hold_cluster_version=99"},
                                          {"-workers=65"},
                                          {"-heartbeat_ms=0"},
                                          {"-election_ms=150"},
                                          {"-election_ms=100"},
                                          {"-engine=none"},
                                          {"-raft=nonsense"},
                                          {"-log_segment_mb=1025"},
                                          {"-read=maybe"},
                                          {"-id=-1"},
                                          {"-snapshot_mb_per_s=many"},
                                          {"-cache_mb=4000000000"},
                                          {"-engine_buffer_kb=63"},
                                          {"-engine_buffer_kb=1048577"},
                                          {"-engine_table_kb=3"},
                                          {"-engine_table_kb=262145"},
                                          {"-memory_mb=511"},
                                          {"-engine_files=15"},
                                          {"-log_writer=pen"},
                                          {"-join=x:y:"},
                                          {"-state_dir="},
                                          {"positional"},
                                          {"-nonsense=1"},
                                          {"-"}};
  for (std::vector<const char*> arguments : bad) {
    SetUp();
    const char* last = arguments.back();
    arguments.insert(arguments.begin(), {"-state_dir=/x", "-id=1"});
    EXPECT_NE(refusal(arguments), "") << last;
  }
}

TEST_F(Options, SizesAndDurations_MayNameTheirUnit) {
  ASSERT_TRUE(files_.write_file_atomically("c", "compare_every_s = 7d\nmemory_mb = 1 GiB\n"));
  const auto line = parse({"-state_dir=/x", "-id=1", "-config=c", "-memory_mb=1024",
                           "-election_ms=2s", "-engine_buffer_kb=1MiB", "-move_mb_per_s=1GiB"});
  ASSERT_TRUE(line) << line.status().message();
  EXPECT_EQ(line->options.compare_interval_ns, 7 * 86'400 * env::kSecond);
  EXPECT_EQ(line->options.election_ns, 2 * env::kSecond);
  EXPECT_EQ(line->options.engine_buffer_bytes, 1U << 20);
  EXPECT_EQ(line->options.move_bytes_per_s, 1U << 30);
  EXPECT_TRUE(line->overridden.empty());
}

TEST_F(Options, Mistake_IsNamed) {
  const std::pair<const char*, const char*> cases[] = {
      {"-memory_mb=2147483648", "2147483648 bytes, write 2048"},
      {"-memory_mb=8589934592", "8589934592 bytes, write 8192"},
      {"-memory_mb=2", "2 GiB, write 2048"},
      {"-memory_mb=2GB", "whole number of MiB, such as 1908"},
      {"-memory_mb=2G", "KiB, MiB, GiB"},
      {"-cache_mb=8192", "memory of 1024 MiB"},
      {"-cache_mb=268435456", "268435456 bytes, write 256"},
      {"-range_max_mb=134217728", "134217728 bytes, write 128"},
      {"-history_max_mb=1073741824", "1073741824 bytes, write 1024"},
      {"-snapshot_mb_per_s=67108864", "67108864 bytes, write 64"},
      {"-move_mb_per_s=67108864", "67108864 bytes, write 64"},
      {"-log_keep_mb=67108864", "67108864 bytes, write 64"},
      {"-log_segment_mb=65536", "65536 KiB, write 64"},
      {"-engine_buffer_kb=4", "4 MiB, write 4096"},
      {"-engine_buffer_kb=1048576", "from 64 to 174762"},
      {"-engine_table_kb=67108864", "67108864 bytes, write 65536"},
      {"-dead_after_s=1w", "ms, s, m, h or d"},
      {"-gone_s=1500ms", "whole number of seconds"},
      {"-join=a:1,http://b:2", "without \"http://\""},
      {"-advertise_api=https://b", "without \"https://\""}};
  for (const auto& [argument, advice] : cases) {
    SetUp();
    EXPECT_THAT(refusal({"-state_dir=/x", "-id=1", "-memory_mb=1024", argument}),
                ::testing::HasSubstr(advice));
  }
}

TEST_F(Options, LargeMemtables_AreAccepted_AndCountedInTheBudgets) {
  const auto line = parse({"-memory_budgets", "-memory_mb=8GiB", "-engine_buffer_kb=1GiB"});
  ASSERT_TRUE(line.is_ok()) << line.status().message();
  EXPECT_EQ(memory_plan(line->options).bytes(Budget::kMemtables), uint64_t{3} << 30);
}

TEST_F(Options, Budgets_MayBeAskedForALargerMachine) {
  EXPECT_EQ(refusal({"-memory_budgets", "-memory_mb=4TiB"}), "");
}

TEST_F(Options, SegmentSize_BelowTheMinimum_IsRaised) {
  const auto segment_bytes = [&](const char* flag) {
    return parse({"-state_dir=/x", "-id=1", flag})->options.log_segment_bytes;
  };
  EXPECT_EQ(segment_bytes("-log_segment_mb=9"), 13U << 20);
  EXPECT_EQ(segment_bytes("-log_segment_mb=14"), 14U << 20);
  EXPECT_EQ(segment_bytes("-log_segment_mb=0"), 0U);
}

/// Sets an environment variable for one test.
class Variable {
 public:
  Variable(const char* name, const char* value) : name_(name) { ::setenv(name, value, 1); }
  ~Variable() { ::unsetenv(name_); }

 private:
  const char* const name_;
};

TEST_F(Options, Environment_IsReadButNotForQuestionsOfTheCommandLine) {
  const Variable version("MULTIRAFT_VERSION", "0.1.0");
  const Variable help("MULTIRAFT_HELP", "https://example.org");
  const Variable check("MULTIRAFT_CHECK_CONFIG", "true");
  const Variable workers("MULTIRAFT_WORKERS", "3");
  auto line = parse({"-state_dir=/x", "-id=7"});
  ASSERT_TRUE(line) << line.status().message();
  EXPECT_EQ(line->action, CommandLine::Action::kServe);
  EXPECT_EQ(line->options.workers, 3u);
}

TEST_F(Options, EmptyVariable_IsNotSet) {
  const Variable workers("MULTIRAFT_WORKERS", "");
  const Variable redirect("MULTIRAFT_REDIRECT", "");
  const Variable engine("MULTIRAFT_ENGINE", "");
  auto line = parse({"-state_dir=/x", "-id=7"});
  ASSERT_TRUE(line) << line.status().message();
  EXPECT_TRUE(line->options.redirect);
}

TEST_F(Options, MistypedVariable_IsNamed) {
  const Variable mistyped("MULTIRAFT_WORKER", "3");
  auto line = parse({"-state_dir=/x", "-id=7"});
  ASSERT_TRUE(line) << line.status().message();
  EXPECT_THAT(line->unknown_variables, testing::Contains("MULTIRAFT_WORKER"));
  EXPECT_THAT(line->unknown_variables, testing::Not(testing::Contains("MULTIRAFT_WORKERS")));
}

TEST_F(Options, MistypedHold_IsRefused_BecauseTheUpgradeWouldBecomeFinal) {
  for (const char* name :
       {"MULTIRAFT_HOLD_CLUSTER_VERISON", "MULTIRAFT_HOLD_VERSION",
        "MULTIRAFT_HODL_CLUSTER_VERSION", "multiraft_hold_cluster_version", "HOLD_CLUSTER_VERSION",
        "MULTIRAFT_CLUSTER_VERSION_HOLD", "MULTIRAFT_HOLD", "MULTIRAFT_HOLD_CLUSTERVERSION",
        "MULTIRAFT_HOLD-CLUSTER-VERSION", "MULTIRAFT_HOLD_VERISON",
        "MULTIRAFT_HELD_CLUSTER_VERSION", "MULTIRAFTHOLD_CLUSTER_VERSION"}) {
    SetUp();
    const Variable mistyped(name, "5");
    const auto line = parse({"-state_dir=/x", "-id=7"});
    ASSERT_FALSE(line) << name;
    EXPECT_THAT(line.status().message(), testing::HasSubstr("to MULTIRAFT_HOLD_CLUSTER_VERSION"));
    SetUp();
    EXPECT_TRUE(parse({"-state_dir=/x", "-id=7", "-hold_cluster_version=6"})) << name;
  }
}

TEST_F(Options, VariableThatIsNoHold_DoesNotStopTheNode) {
  for (const char* name :
       {"MULTIRAFT_CLUSTER_VERSION", "MULTIRAFT_MIN_CLUSTER_VERSION", "CLUSTER_VERSION_THRESHOLD",
        "MULTIRAFT_HOLD_SECONDS", "MULTIRAFT_HOLDINGS_VERSION", "MULTIRAFT_OLD_CLUSTER_VERSION"}) {
    SetUp();
    const Variable other(name, "5");
    EXPECT_TRUE(parse({"-state_dir=/x", "-id=7"})) << name;
  }
  SetUp();
  const Variable service("MULTIRAFT_HOLD_CLUSTER_SERVICE_PORT", "80");
  EXPECT_TRUE(parse({"-state_dir=/x", "-id=7"}));
}

TEST_F(Options, FileAsEditorsSaveIt_IsUnderstood) {
  for (const char* content :
       {"\ufeffstate_dir = /a b\r\n", "state_dir = \"/a b\"", "state_dir='/a b' # SSD\n",
        "state_dir = /a b\t# SSD\n", "\u00a0state_dir\u00a0=\u00a0/a b\u200b\n \n",
        "# Mac\rstate_dir = /a b\r", "state_dir = /a b\nstate_dir = '/a b'\n"}) {
    SetUp();
    ASSERT_TRUE(files_.write_file_atomically("c", content));
    const auto line = parse({"-config=c", "-id=1"});
    ASSERT_TRUE(line) << line.status().message();
    EXPECT_EQ(line->options.state_dir, "/a b") << content;
  }
}

TEST_F(Options, FileThatCouldBeMisread_IsRefusedWithLineAndCause) {
  const std::pair<std::string, const char*> cases[] = {
      {"state_dir = ~/a", "c:2: \"~/a\" has a ~"},
      {"state_dir = $HOME/a", "c:2: \"$HOME/a\" has a ~, a variable"},
      {"state_dir = \"/a", "c:2: the closing quote"},
      {"state_dir = \"/a\" b", "c:2: only a comment"},
      {"state_dir = \u201c/a\u201d", "c:2: the value has typographic quotes"},
      {"state_dir = /a ; SSD", "c:2: a comment begins with #"},
      {"state_dir = /m\xfcnchen", "c:2: the value is not UTF-8"},
      {"state_dir = /a\x1a", "line 2 contains a control character"},
      {"id = 2", "c:2: id has another value in c:1"},
      {"check_config = true", "c:2: -check_config cannot"}};
  for (const auto& [second_line, cause] : cases) {
    SetUp();
    ASSERT_TRUE(files_.write_file_atomically("c", "id = 1\n" + second_line));
    EXPECT_THAT(refusal({"-config=c"}), ::testing::HasSubstr(cause));
  }
  ASSERT_TRUE(files_.write_file_atomically("c", std::string("\xff\xfei\0d\0", 6)));
  EXPECT_THAT(refusal({"-config=c"}), ::testing::HasSubstr("UTF-16"));
}

TEST_F(Options, StateInADirectoryNamedWithAComment_IsFoundAgain) {
  ASSERT_TRUE(files_.create_directories("data # SSD"));
  ASSERT_TRUE(files_.write_file_atomically("data # SSD/node", "state"));
  ASSERT_TRUE(files_.write_file_atomically("c", "state_dir = data # SSD\n"));
  const auto line = parse({"-config=c", "-id=1"});
  ASSERT_TRUE(line) << line.status().message();
  EXPECT_EQ(line->options.state_dir, "data # SSD");
}

TEST_F(Options, OverriddenStateDir_IsRefusedOnlyIfTheNodeWouldLoseItsData) {
  ASSERT_TRUE(files_.create_directories("old"));
  ASSERT_TRUE(files_.write_file_atomically("old/node", "state"));
  ASSERT_TRUE(files_.write_file_atomically("c", "id = 1\nstate_dir = old\n"));
  EXPECT_THAT(refusal({"-config=c", "-state_dir=new"}), ::testing::HasSubstr("c:2: state_dir old"));
  EXPECT_TRUE(parse({"-config=c", "-state_dir=old/"}));
  const auto other_node = parse({"-config=c", "-state_dir=new", "-id=2"});
  ASSERT_TRUE(other_node);
  EXPECT_EQ(other_node->overridden.size(), 2u);
}

TEST_F(Options, ListsAndKeys_MayHaveBlanks) {
  const std::string key(64, 'a');
  ASSERT_TRUE(files_.write_file_atomically("k", "\ufeff" + key + " \n  \n'" + key + "' # old"));
  const auto line = parse(
      {"-state_dir=/x", "-id=1", "-join=a:1, b:2", "-gossip_keys=k", "-labels=zone = a, rack=7"});
  ASSERT_TRUE(line) << line.status().message();
  EXPECT_EQ(line->options.join.at(1).to_string(), "b:2");
  EXPECT_EQ(line->options.labels, "zone=a,rack=7");
  EXPECT_EQ(line->options.gossip_keys.size(), 2u);
}

TEST_F(Options, UrlOrDash_IsNoPath) {
  for (const std::string name : {"state_dir", "restore", "security_dir", "gossip_keys", "config"}) {
    for (const char* path : {"s3://bucket/x", "-"}) {
      SetUp();
      const std::string flag = "-" + name + "=" + path;
      const std::string said = refusal({"-id=1", flag.c_str()});
      EXPECT_THAT(said, ::testing::StartsWith("-" + name + ": ")) << flag;
      EXPECT_THAT(said, ::testing::HasSubstr("./")) << flag;
    }
  }
  SetUp();
  EXPECT_EQ(refusal({"-id=1", "-state_dir=./-"}), "");
}

TEST_F(Options, PathForAShell_AndHostThatIsNotAscii_AreRefused) {
  EXPECT_THAT(refusal({"-state_dir=~/x", "-id=1"}), ::testing::HasSubstr("full path"));
  EXPECT_THAT(refusal({"-state_dir=/x", "-id=1", "-advertise_api=m\xfcnchen:1"}),
              ::testing::HasSubstr("ASCII"));
}

}  // namespace
}  // namespace multiraft::server
