#include "kv/pins/snapshot_limits.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/field_codec.h"
#include "kv/pins/pin_command.h"

namespace multiraft::kv {
namespace {

class SnapshotLimitsTest : public ::testing::Test {
 protected:
  /// Adds snapshots until one is refused, and returns how many were accepted.
  size_t fill(bool is_backup, const std::string& start = {}) {
    for (size_t added = 0;; ++added) {
      parts_.push_back({.kind = Pin::Kind::kSnapshot,
                        .id = parts_.size() + 1,
                        .start = start,
                        .facts = SnapshotFacts{.is_backup = is_backup}});
      if (!exceeds_snapshot_limits(parts_.back(), parts_)) continue;
      parts_.pop_back();
      return added;
    }
  }
  bool is_full() const { return has_no_room_for_snapshots({.pins = Pins(parts_)}); }

  std::vector<Pin> parts_;
};

TEST_F(SnapshotLimitsTest, FullRange_HasPlacesForBackups) {
  EXPECT_FALSE(is_full());
  EXPECT_EQ(fill(false), kSnapshotsMax);
  EXPECT_TRUE(is_full());
  EXPECT_EQ(fill(true), kBackupSnapshotsMax);
  parts_.erase(parts_.begin());
  EXPECT_FALSE(is_full());
}

TEST_F(SnapshotLimitsTest, LongBounds_TakeNoPlaceOfBackups) {
  const std::string longest(limits::kKeyBytesMax, 'k');
  EXPECT_LT(fill(false, longest), kSnapshotsMax);
  EXPECT_EQ(fill(true, longest), kBackupSnapshotsMax);
}

TEST_F(SnapshotLimitsTest, Backups_MayAlsoUseTheOtherPlaces) {
  EXPECT_EQ(fill(true), kBackupSnapshotsMax + kSnapshotsMax);
  EXPECT_EQ(fill(false), 0u);
}

TEST(SnapshotFacts, HaveTheDocumentedBytes_AndNeedTheirClusterVersion) {
  Pin pin{Pin::Kind::kOpenSnapshot, 1, 2, Revision(3), WallTime(4)};
  pin.facts = SnapshotFacts{WallTime(5), 6, 7, 8, true};
  std::string bytes;
  ByteWriter out(bytes);
  encode_pin(pin, out);
  using U = uint64_t;
  EXPECT_EQ(bytes, encode_fields(uint8_t{0x82}, U{1}, U{2}, U{3}, U{4}, uint16_t{0}, uint16_t{0},
                                 U{5}, uint32_t{6}, U{7}, U{8}, uint8_t{1}));
  EXPECT_EQ(bytes.size(), encoded_bytes(pin));
  const PinCommand command{PinCommand::Action::kAdd, pin};
  EXPECT_EQ(decode_pin_command(encode_pin_command(command).view()), command);
  EXPECT_EQ(version_needed(encode_pin_command(command).view()), 6U);
  pin.kind = Pin::Kind::kFeed;
  EXPECT_FALSE(decode_pin_command(encode_pin_command({PinCommand::Action::kAdd, pin}).view()));
}

}  // namespace
}  // namespace multiraft::kv
