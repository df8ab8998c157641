// Migrates directories that 17b2f40 has written, on a simulated disk that fails. That the result
// has the right data is tested with real servers, in tests/compat.

#include "legacy/migration.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <string>

#include "base/testing/scratch.h"
#include "base/testing/stride.h"
#include "env/sim/sim_environment.h"
#include "kv/kv_engine.h"
#include "kv/testing/faulty_disk.h"
#include "legacy/old_log.h"
#include "legacy/old_node_files.h"
#include "legacy/old_registry.h"
#include "legacy/old_states.h"
#include "legacy/old_tables.h"
#include "legacy/preparation.h"
#include "log/log.h"
#include "registry/codec.h"

namespace multiraft::legacy {
namespace {

using ::testing::HasSubstr;
using Files = std::map<std::string, std::string>;

/// The directory of a node from an archive, under the name "1". Its RocksDB is on the real disk.
class OldDirectory {
 public:
  explicit OldDirectory(const std::string& archive, const std::string& node = "1")
      : scratch_(scratch_directory() / "legacy_test_XXXXXX") {
    EXPECT_NE(mkdtemp(scratch_.data()), nullptr);
    const std::string unpack =
        "tar -C '" + scratch_ + "' -xf '" MR_OLD_ARCHIVES "/" + archive + ".tar.xz' " + node;
    EXPECT_EQ(std::system(unpack.c_str()), 0);  // NOLINT: tests have no other way to run tar.
    std::filesystem::rename(scratch_ + "/" + node, scratch_ + "/1");
    for (const auto& entry : std::filesystem::recursive_directory_iterator(scratch_ + "/1")) {
      const std::string name = entry.path().lexically_relative(scratch_);
      if (!entry.is_regular_file() || name.starts_with("1/kv/") || name == "1/reserve") continue;
      std::string bytes(entry.file_size(), '\0');
      std::ifstream(entry.path(), std::ios::binary)
          .read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
      // Megabytes of zeros would only slow the tests down. One block shows where the log ends.
      const std::string zeros(8192, '\0');
      while (name.starts_with("1/log/") && bytes.ends_with(zeros)) {
        bytes.resize(bytes.size() - zeros.size() / 2);
      }
      files[name] = std::move(bytes);
    }
    options = {"1", scratch_ + "/kv", NodeId(1), archive.starts_with("memory"), 64 * limits::kKiB};
  }
  ~OldDirectory() { std::filesystem::remove_all(scratch_); }
  OldDirectory(const OldDirectory&) = delete;
  OldDirectory& operator=(const OldDirectory&) = delete;

  /// A machine with the directory as the old program has left it.
  std::unique_ptr<env::SimEnvironment> machine() const {
    auto env = std::make_unique<env::SimEnvironment>();
    for (const auto& [name, bytes] : files) {
      EXPECT_TRUE(env->disk().create_directories(std::filesystem::path(name).parent_path()));
      EXPECT_TRUE(env->disk().write_file_atomically(name, bytes));
    }
    env->set_disk(env->disk().crash_image(env::CrashMode::kKeepAll, 1));
    restore_tables();
    return env;
  }
  void restore_tables() const {
    std::filesystem::remove_all(options.kv_directory);
    if (!std::filesystem::exists(scratch_ + "/1/kv")) return;
    std::filesystem::copy(scratch_ + "/1/kv", options.kv_directory,
                          std::filesystem::copy_options::recursive);
  }
  void expect_unchanged(env::FileSystem& fs) const {
    for (const auto& [name, bytes] : files) {
      const Result<std::string> found = fs.read_file(name);
      EXPECT_TRUE(found && *found == bytes) << name;
    }
  }

  Files files;
  MigrationOptions options;

 private:
  std::string scratch_;
};

void describe_log(env::SimEnvironment& env, const std::string& directory, Files& state) {
  const auto owner = env.start_executor("reader");
  const auto log = log::Log::open({.directory = directory,
                                   .segment_bytes = 64 * limits::kKiB,
                                   .writer = log::WriterKind::kPwrite},
                                  env, *owner, nullptr);
  ASSERT_EQ(log.status(), Status::ok());
  for (const GroupId id : (*log)->groups()) {
    log::GroupLog& group = *(*log)->group(id);
    const raft::HardState hard = group.initial_state().hard_state;
    std::ostringstream text;
    text << group.replica() << ' ' << hard.term << ' ' << hard.vote << ' ' << hard.commit << ' '
         << group.first_index();
    if (group.first_index() <= group.last_index()) {
      const auto entries = group.entries_now(group.first_index(), group.last_index() + 1, SIZE_MAX);
      for (const raft::Entry& entry : *entries) text << ' ' << entry.term << entry.data.view();
    }
    state[directory + ": group " + to_string(id)] = text.str();
  }
}

void describe_tables(const std::string& directory, Files& state) {
  kv::RocksOptions options;
  options.directory = directory;
  const auto engine = kv::make_rocksdb_engine(options);
  ASSERT_EQ(engine.status(), Status::ok());
  const auto groups = (*engine)->groups();
  for (const GroupId id : *groups) {
    state["tables: group " + to_string(id)] = std::to_string(*(*(*engine)->open_kv(id))->hash());
  }
}

/// Everything that today's node would find.
Files described(env::SimEnvironment& env, const MigrationOptions& options) {
  Files state;
  for (const char* name : {"1/node", "1/peers", "1/engine"}) {
    const Result<std::string> bytes = env.disk().read_file(name);
    if (bytes) state[name] = *bytes;
  }
  const auto states = names_in(env.disk(), "1/snap");
  for (const std::string& name : *states) state[name] = *env.disk().read_file("1/snap/" + name);
  const auto logs = names_in(env.disk(), "1/log");
  for (const std::string& name : *logs) {
    if (name != "workers") describe_log(env, "1/log/" + name, state);
  }
  if (!options.memory_engine) describe_tables(options.kv_directory, state);
  return state;
}

bool is_left_to_old_program(env::FileSystem& fs) {
  const std::optional<OldIdentity> old = decode_old_identity(*fs.read_file("1/node"));
  return old && !old->is_committed;
}

class MigrationCrashTest : public ::testing::TestWithParam<const char*> {
 protected:
  MigrationCrashTest() {
    const auto env = old_.machine();
    EXPECT_EQ(migrate(*env, old_.options), Status::ok());
    operations_ = env->disk().operation_count();
    env->set_disk(env->disk().crash_image(env::CrashMode::kKeepNone, 1));
    whole_ = described(*env, old_.options);
  }
  void expect_completion(env::SimEnvironment& env) {
    if (is_left_to_old_program(env.disk())) old_.expect_unchanged(env.disk());
    ASSERT_EQ(migrate(env, old_.options), Status::ok());
    ASSERT_EQ(env.disk().sync_directory("1"), Status::ok());  // As the node does next.
    env.set_disk(env.disk().crash_image(env::CrashMode::kKeepNone, 1));
    ASSERT_TRUE(described(env, old_.options) == whole_);
  }

  OldDirectory old_{GetParam()};
  uint64_t operations_ = 0;
  Files whole_;
};

TEST_P(MigrationCrashTest, PowerLossAtEveryOperation_TheNextStartCompletesIt) {
  ASSERT_GT(operations_, 50U);
  for (uint64_t at = 0; at < operations_; at += test_stride()) {
    // RocksDB makes a run slow, so there each operation gets two of the modes.
    const size_t step = old_.options.memory_engine ? 1 : 3;
    for (size_t i = at % step; i < std::size(env::kAllCrashModes); i += step) {
      const env::CrashMode mode = env::kAllCrashModes[i];
      SCOPED_TRACE(std::to_string(at) + " " + std::string(crash_mode_name(mode)));
      const auto env = old_.machine();
      env->disk().crash_after(at);
      ASSERT_FALSE(migrate(*env, old_.options));
      env->set_disk(env->disk().crash_image(mode, at));
      ASSERT_NO_FATAL_FAILURE(expect_completion(*env));
    }
  }
}

/// Unlike a power loss this leaves changes that are visible but not durable, as a kill does.
TEST_P(MigrationCrashTest, ErrorAtEveryOperation_IsReportedOrHarmless) {
  for (uint64_t at = 1; at <= operations_; at += test_stride()) {
    SCOPED_TRACE(at);
    const auto env = old_.machine();
    env->disk().fail_operation(at, at % 2 == 0 ? env::SimFault::kNoSpace : env::SimFault::kIoError);
    if (const Status status = migrate(*env, old_.options); !status) {
      EXPECT_THAT(status.message(), ::testing::ContainsRegex("not converted|partly|locked"));
    }
    ASSERT_NO_FATAL_FAILURE(expect_completion(*env));
  }
}

INSTANTIATE_TEST_SUITE_P(Archives, MigrationCrashTest,
                         ::testing::Values("memory-killed", "three-nodes"));

TEST(MigrationTest, PowerLossAtEveryChangeOfTheTables_LeavesOldOrNewPositions) {
  const OldDirectory old("rocksdb-stopped");
  const std::string& directory = old.options.kv_directory;
  old.restore_tables();
  ASSERT_EQ(OldTables{directory}.convert(), Status::ok());
  Files whole;
  describe_tables(directory, whole);
  ASSERT_GT(whole.size(), 2U);
  for (uint64_t at = 1;; ++at) {
    old.restore_tables();
    kv::testing::FaultyDisk disk;
    disk.lose_power_after(at);
    (void)OldTables{directory, disk.env()}.convert();
    if (!disk.power_lost()) break;
    disk.cut_unsynced(at % 2 == 0 ? 0 : at);
    ASSERT_EQ(OldTables{directory}.convert(), Status::ok()) << at;
    Files state;
    describe_tables(directory, state);
    ASSERT_EQ(state, whole) << at;
  }
}

std::pair<LogIndex, OldRegistry> saved_registry(env::FileSystem& fs) {
  auto file = OldStateFile::open(fs, "1/snap/state-0", GroupId());
  return {file->position().index, *OldRegistry::read(*file->next())};
}

TEST(MigrationTest, ImportedChanges_LeadToTheStatesThatTheReleaseHasSaved) {
  const auto env = OldDirectory("four-nodes", "2").machine();
  const auto log = OldLog::read(env->disk(), "1/log/0");
  auto [index, old] = saved_registry(env->disk());
  registry::RegistryView today = *registry::RegistryReader::read(old.snapshot());
  for (const char* node : {"1", "3", "4"}) {
    const auto [saved_at, saved] =
        saved_registry(OldDirectory("four-nodes", node).machine()->disk());
    ASSERT_LT(index, saved_at);
    while (index < saved_at) {
      index = index + 1;
      const raft::Entry entry = *log->entry(GroupId(), index);
      if (entry.type != raft::EntryType::kNormal) continue;
      const std::string change = old.translate(entry.data.view(), index);
      if (!change.empty()) today = *registry::RegistryReader::read_change(today, change);
    }
    std::string bytes;
    registry::RegistryWriter(std::make_shared<registry::RegistryView>(today)).next(SIZE_MAX, bytes);
    EXPECT_EQ(bytes, saved.snapshot()) << "node " << node;
  }
}

/// Damage to unused bytes, or to the last batch, cannot be noticed. Other damage must be.
TEST(MigrationTest, DamagedFile_IsRefusedAndLeftAsItIs) {
  OldDirectory old("memory-stopped");
  int refused = 0;
  for (auto& [name, bytes] : old.files) {
    const bool is_used_segment = name.ends_with(".seg") && bytes.size() > 4 * 4096;
    if (!is_used_segment && !name.starts_with("1/snap/")) continue;
    for (const size_t offset : {size_t{17}, is_used_segment ? 4096 + 30 : bytes.size() / 2}) {
      bytes[offset] ^= 1;
      const auto env = old.machine();
      const Status status = migrate(*env, old.options);
      EXPECT_EQ(status.code(), StatusCode::kCorruption) << name << " " << offset;
      EXPECT_THAT(status.message(), HasSubstr(name));
      old.expect_unchanged(env->disk());
      EXPECT_FALSE(*env->disk().exists("1/log/0.new"));
      bytes[offset] ^= 1;
      ++refused;
    }
  }
  EXPECT_GE(refused, 8);
}

/// An interrupted copy leaves these states. The groups have no stored state that could reveal them.
TEST(MigrationTest, IncompleteLog_IsRefusedAndLeftAsItIs) {
  OldDirectory old("logs-only");
  const Files whole = old.files;
  const auto expect_refusal = [&](const std::string& what) {
    SCOPED_TRACE(what);
    const auto env = old.machine();
    const Status status = migrate(*env, old.options);
    EXPECT_EQ(status.code(), StatusCode::kCorruption);
    EXPECT_THAT(status.message(), HasSubstr("was not converted"));
    EXPECT_THAT(status.message(), ::testing::Not(HasSubstr("multiraft-log repair")));
    old.expect_unchanged(env->disk());
    old.files = whole;
  };
  const std::string segment = "1/log/1/0000000000000001.seg";
  const std::vector<std::string> losses{segment, "1/log/1/0", "1/log/1/", "1/log/workers"};
  for (const std::string& lost : losses) {
    ASSERT_GT(std::erase_if(old.files, [&](auto& file) { return file.first.starts_with(lost); }),
              0U);
    expect_refusal(lost);
  }
  const size_t half = whole.at(segment).size() / 4096 / 2 * 4096;
  for (const size_t size : {size_t{4096}, half, half + 30, half + 70}) {
    old.files.at(segment).resize(size);
    expect_refusal("cut at " + std::to_string(size));
  }
  EXPECT_EQ(migrate(*old.machine(), old.options), Status::ok());
}

TEST(MigrationTest, WrongNodeOrEngine_IsRefused) {
  for (const char* archive : {"memory-stopped", "rocksdb-stopped"}) {
    const OldDirectory old(archive);
    const auto env = old.machine();
    MigrationOptions wrong = old.options;
    wrong.node = NodeId(2);
    EXPECT_THAT(migrate(*env, wrong).message(), HasSubstr("belongs to node 1"));
    wrong = old.options;
    wrong.memory_engine = !wrong.memory_engine;
    EXPECT_THAT(migrate(*env, wrong).message(),
                HasSubstr(old.options.memory_engine ? "-engine=memory" : "-engine=rocksdb"));
    old.expect_unchanged(env->disk());
  }
}

}  // namespace
}  // namespace multiraft::legacy
