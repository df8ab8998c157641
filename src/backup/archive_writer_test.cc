// Two commands in one location, where the first one freezes or its request arrives late.

#include "backup/archive_writer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "backup/storage/testing/memory_storage.h"

namespace multiraft::backup {
namespace {

using storage::MemoryStorage;
using Call = MemoryStorage::Call;
using Place = ArchiveWriter::Place;
using Objects = std::map<std::string, std::string>;

/// More than the calls of any run in this file.
constexpr int kCallsMax = 80;

/// Each file has the number of its writer, which is also the cluster in the MANIFEST.
Status save_as(uint64_t number, storage::Storage& storage, Place place = Place::kReusable,
               bool has_plan = false) {
  ArchiveWriter writer(storage, std::to_string(number), place);
  MR_RETURN_IF_ERROR(writer.begin());
  Archive archive{.cluster = ClusterId(number), .files = {}, .is_packed = true};
  for (const char* usual : {"registry", "range-1"}) {
    archive.files.push_back({writer.own_name(usual), GroupId(0), 1, kv::Revision(1)});
    auto file = writer.create(archive.files.back().name);
    if (!file) return file.status();
    MR_RETURN_IF_ERROR((*file)->append(std::to_string(number)));
    MR_RETURN_IF_ERROR(writer.commit(**file));
  }
  return writer.finish(archive, has_plan);
}

/// 0 if there is no MANIFEST. The test fails if there is one whose files are not its own.
uint64_t writer_of_backup(MemoryStorage& storage) {
  storage.set_hook(nullptr);
  const Result<Archive> archive = read_archive(storage);
  if (!archive) return 0;
  Objects objects = storage.files();
  for (const ArchiveFile& file : archive->files) {
    EXPECT_EQ(objects[file.name], to_string(archive->cluster)) << file.name;
  }
  return archive->cluster.value;
}

/// Runs `action` before the call with this number, counted from now. Its own calls do not count.
void before_call(MemoryStorage& storage, int number, std::function<void()> action) {
  storage.set_hook([left = std::make_shared<int>(number), action](Call, const std::string&) {
    if ((*left)-- == 0) action();
    return Status::ok();
  });
}

/// Lets the writer get no response to the change with this number, or to any later call. Returns
/// the function by which that change arrives, or null if the writer has made fewer changes.
std::function<void()> save_until_change(uint64_t writer, MemoryStorage& storage, int number) {
  std::optional<std::string> held;
  std::optional<std::string> content;
  Objects before;
  storage.set_hook([&](Call call, const std::string& name) {
    if (!held && (call == Call::kFinish || call == Call::kRemove) && number-- == 0) {
      held = name;
      before = storage.files();
      if (call == Call::kFinish) return Status::ok();
    } else if (held && call == Call::kFinished) {
      content = storage.files().at(name);
      before.contains(name) ? storage.put(name, before.at(name)) : storage.erase(name);
    }
    return held ? Status(StatusCode::kUnavailable, "no response") : Status::ok();
  });
  (void)save_as(writer, storage);
  storage.set_hook(nullptr);
  if (!held) return nullptr;
  return [&storage, name = *held, content] {
    content ? storage.put(name, *content) : storage.erase(name);
  };
}

void interrupt_after_first_file(uint64_t writer, MemoryStorage& storage) {
  storage.set_hook([](Call, const std::string& name) {
    return name.starts_with("range-") ? Status(StatusCode::kIoError, "full") : Status::ok();
  });
  EXPECT_FALSE(save_as(writer, storage).is_ok());
  storage.set_hook(nullptr);
}

class TwoWritersTest : public ::testing::TestWithParam<bool> {
 protected:
  static void prepare(MemoryStorage& storage) {
    if (GetParam()) interrupt_after_first_file(9, storage);
  }
};
INSTANTIATE_TEST_SUITE_P(AfterAnInterruptedOne, TwoWritersTest, ::testing::Bool());

TEST_P(TwoWritersTest, AnyLateRequest_AtAnyMoment_DamagesNoBackup) {
  for (int change = 0; change < kCallsMax; ++change) {
    for (int moment = 0; moment <= kCallsMax; ++moment) {
      SCOPED_TRACE("change " + std::to_string(change) + ", moment " + std::to_string(moment));
      MemoryStorage storage;
      prepare(storage);
      std::function<void()> arrive = save_until_change(1, storage, change);
      if (!arrive) {
        EXPECT_GE(change, 6);
        return;
      }
      before_call(storage, moment, [&] { std::exchange(arrive, nullptr)(); });
      const Status second = save_as(2, storage);
      if (arrive) arrive();
      const uint64_t writer = writer_of_backup(storage);
      EXPECT_EQ(writer == 2, second.is_ok()) << second.message();
      EXPECT_TRUE(writer == 1 || second.code() != StatusCode::kAlreadyExists);
      if (writer != 0) continue;
      // A late claim has stopped the second writer, and the location can still be used.
      const Status third = save_as(3, storage);
      EXPECT_EQ(writer_of_backup(storage), third ? 3U : 2U) << third.message();
    }
  }
  FAIL() << "the first writer has made more changes than were tried";
}

TEST_P(TwoWritersTest, WriterThatFreezesAnywhere_DamagesNoBackup) {
  for (int call = 0; call < kCallsMax; ++call) {
    SCOPED_TRACE("call " + std::to_string(call));
    MemoryStorage storage;
    prepare(storage);
    std::optional<Status> second;
    before_call(storage, call, [&] { second = save_as(2, storage); });
    const Status first = save_as(1, storage);
    const uint64_t writer = writer_of_backup(storage);
    EXPECT_NE(writer, 0U);
    EXPECT_TRUE(writer == 1 || !first.is_ok());
    EXPECT_EQ(writer == 2, second && second->is_ok());
  }
}

TEST_P(TwoWritersTest, WriterThatALateCopyOfItsClaimRevives_DamagesNoBackup) {
  for (int call = 0; call < kCallsMax; ++call) {
    SCOPED_TRACE("call " + std::to_string(call));
    MemoryStorage storage;
    prepare(storage);
    bool has_second = false;
    before_call(storage, call, [&] {
      has_second = save_as(2, storage).is_ok();
      storage.put("WRITER", "1");
    });
    (void)save_as(1, storage);
    EXPECT_EQ(writer_of_backup(storage), has_second ? 2U : 1U);
  }
}

// Both find an empty location, and the upload of the one that claims it first is late.
TEST(ArchiveWriter, WritersThatBeginTogether_DoNotShareNames) {
  MemoryStorage storage;
  std::function<void()> arrive;
  before_call(storage, 1, [&] { arrive = save_until_change(1, storage, /*number=*/2); });
  ASSERT_TRUE(save_as(2, storage).is_ok());
  arrive();
  EXPECT_EQ(storage.files().at("registry"), "1");
  EXPECT_EQ(writer_of_backup(storage), 2U);
}

TEST(ArchiveWriter, OnlyABackupThatReplacesFiles_HasNamesOfItsOwn) {
  using ::testing::ElementsAre;
  using ::testing::Key;
  MemoryStorage storage;
  ASSERT_TRUE(ArchiveWriter(storage, "1", Place::kReusable).begin().is_ok());
  ASSERT_TRUE(save_as(2, storage).is_ok());
  EXPECT_THAT(storage.files(), ElementsAre(Key("MANIFEST"), Key("range-1"), Key("registry")));

  MemoryStorage used;
  interrupt_after_first_file(1, used);
  const Objects before = used.files();
  EXPECT_THAT(save_as(2, used, Place::kReusableWithUsualNames).message(),
              ::testing::HasSubstr("choose an empty location"));
  EXPECT_EQ(used.files(), before);
  ASSERT_TRUE(save_as(3, used).is_ok());
  EXPECT_THAT(used.files(), ElementsAre(Key("MANIFEST"), Key("range-1-3"), Key("registry-3")));
  EXPECT_EQ(writer_of_backup(used), 3U);
  EXPECT_TRUE(used.files().at("MANIFEST").starts_with("multiraft backup 3\n"));
}

TEST(ArchiveWriter, FileOfAUserWithADateInItsName_IsLeftAlone) {
  for (const char* name : {"registry-2027", "group-7-20270110", "range-2027-01"}) {
    MemoryStorage storage;
    storage.put(name, "mine");
    EXPECT_EQ(save_as(1, storage).code(), StatusCode::kAlreadyExists) << name;
    EXPECT_EQ(storage.files(), (Objects{{name, "mine"}}));
  }
}

/// The writer of a divided base has checked its claim, and its MANIFEST is delayed.
Status finish_base_after(MemoryStorage& storage, const std::function<void()>& meanwhile) {
  bool is_delayed = false;
  storage.set_hook([&](Call, const std::string& name) {
    if (name == kListName && !std::exchange(is_delayed, true)) meanwhile();
    return Status::ok();
  });
  Status finished = save_as(1, storage, Place::kOwn, /*has_plan=*/true);
  storage.set_hook(nullptr);
  return finished;
}

TEST(ArchiveWriter, BaseThatASuccessorHasFinished_Stays) {
  MemoryStorage storage;
  const Status late = finish_base_after(storage, [&] {
    EXPECT_EQ(storage.files().at("pieces/DRAFT"),
              "1\nmultiraft backup 2\ncluster 1\ntaken 0\nfile registry 0 1 1\n"
              "file range-1 0 1 1\ncrc32c 5bb70cef\n");
    ArchiveWriter second(storage, "2");
    ASSERT_TRUE(second.continue_after("1").is_ok());
    const auto draft = second.read_draft();
    ASSERT_TRUE(draft && draft->has_value());
    EXPECT_TRUE(second.finish_draft(draft->value_or(Archive())).is_ok());
  });
  EXPECT_EQ(late.code(), StatusCode::kConflict);
  EXPECT_EQ(writer_of_backup(storage), 1U);
}

TEST(ArchiveWriter, BaseThatASuccessorHasDiscarded_GetsNoManifest) {
  MemoryStorage storage;
  const Status late =
      finish_base_after(storage, [&] { EXPECT_TRUE(storage.remove_tree("").is_ok()); });
  EXPECT_EQ(late.code(), StatusCode::kConflict);
  EXPECT_EQ(writer_of_backup(storage), 0U);
}

}  // namespace
}  // namespace multiraft::backup
