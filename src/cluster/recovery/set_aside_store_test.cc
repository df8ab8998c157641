#include "cluster/recovery/set_aside_store.h"

#include <gtest/gtest.h>

#include "env/sim/sim_file_system.h"

namespace multiraft::cluster {
namespace {

Status save_one_copy(SetAsideStore& store) {
  const SetAsideCopy copy{GroupId(7), ReplicaId::make(NodeId(2), 12), LogIndex(9), Term(3)};
  auto file = store.begin(copy);
  if (!file) return file.status();
  MR_RETURN_IF_ERROR((*file)->append("state"));
  return store.finish(copy, **file);
}

TEST(SetAsideStore, Label_HasItsGoldenBytes) {
  using namespace std::string_literals;
  const std::string golden = "\1\1\5\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\1\0\0\0a\1\0\0\0m\0"s;
  EXPECT_EQ(encode_label({true, 5, 2, "a", "m"}), golden);
  EXPECT_EQ(decode_label(golden)->end, "m");
  EXPECT_EQ(decode_label(golden + "x").status().code(), StatusCode::kCorruption);
  EXPECT_EQ(decode_label("\2").status().code(), StatusCode::kUnsupported);
}

TEST(SetAsideStore, CrashAtAnyOperation_LeavesAWholeCopyOrNone) {
  bool is_saved = false;
  for (uint64_t at = 0; !is_saved; ++at) {
    ASSERT_LT(at, 100u);
    env::SimFileSystem disk;
    ASSERT_TRUE(disk.create_directories("d"));
    ASSERT_TRUE(disk.sync_directory("."));
    disk.crash_after(disk.operation_count() + at);
    SetAsideStore store(disk, "d");
    is_saved = save_one_copy(store).is_ok();
    for (const env::CrashMode mode : env::kAllCrashModes) {
      const auto image = disk.crash_image(mode, at);
      SetAsideStore restarted(*image, "d");
      ASSERT_TRUE(restarted.load());
      if (!is_saved && restarted.count() == 0) continue;
      const auto opened = restarted.open("7-12");
      ASSERT_TRUE(opened) << at;
      std::string chunk;
      ASSERT_TRUE(opened->state->next(1, chunk));
      EXPECT_EQ(chunk, "state");
    }
  }
}

TEST(SetAsideStore, Removal_TakesOnlyCopies_AlsoDamagedOnes) {
  env::SimFileSystem disk;
  SetAsideStore store(disk, "d");
  ASSERT_TRUE(save_one_copy(store));
  ASSERT_TRUE(disk.write_file_atomically("d/node", "identity"));
  EXPECT_EQ(store.remove("../node").code(), StatusCode::kNotFound);
  ASSERT_TRUE(disk.flip_bit("d/set-aside/7-12", 25, 1));
  EXPECT_EQ(store.open("7-12").status().code(), StatusCode::kCorruption);
  EXPECT_TRUE(store.remove("7-12"));
  EXPECT_EQ(store.count(), 0u);
}

}  // namespace
}  // namespace multiraft::cluster
