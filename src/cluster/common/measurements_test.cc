#include "cluster/common/measurements.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <format>

#include "cluster/common/messages.h"

namespace multiraft::cluster {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

std::string hex(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) text += std::format("{:02x}", static_cast<uint8_t>(byte));
  return text;
}

std::vector<uint64_t> selected_ids(const RangeStatsTable& table, const MeasurementsQuery& query) {
  std::vector<uint64_t> ids;
  for (const MeasuredRange& range : select_measurements(table, query))
    ids.push_back(range.id.value);
  return ids;
}

TEST(Measurements, TopOfManyRanges_HasTheBusiestAndTheLargestOnce) {
  RangeStatsTable table;
  for (uint64_t id = 1; id <= 50'000; ++id) table.put(GroupId(id), {id, 0, 0, 0, false, {}});
  table.put(GroupId(7), {1, 4, 5, 0, false, {}});
  table.put(GroupId(8), {1, 7, 0, 0, false, {}});
  table.put(GroupId(50'000), {50'000, 0, 8, 0, false, {}});
  EXPECT_THAT(selected_ids(table, {.top = 2}), ElementsAre(7, 49'999, 50'000));
}

TEST(Measurements, IdleAndEmptyRange_IsOnlyReportedByName) {
  RangeStatsTable table;
  table.put(GroupId(1), {});
  EXPECT_THAT(selected_ids(table, {.top = 5}), IsEmpty());
  EXPECT_THAT(selected_ids(table, {.ranges = {GroupId(2), GroupId(1)}}), ElementsAre(1));
}

TEST(Measurements, Bytes_AreTheDocumentedOnes) {
  const AdminRequest query = MeasurementsQuery{{GroupId(5)}, 3};
  EXPECT_EQ(hex(encode(query)), "011901000000050000000000000003000000");
  EXPECT_EQ(*decode_admin_request(encode(query)), query);
  Footprint footprint;
  footprint.data_bytes = 1;
  footprint.history_bytes = 6;
  const Measurements answer{{GroupId(5), {1, 2, 3, 4, true, {}, footprint}}};
  EXPECT_EQ(hex(encode(answer)),
            "01010000000500000000000000"
            "0100000000000000020000000000000003000000000000000400000000000000"
            "0100000000"
            "0600000000000000000000000000000000000000");
  EXPECT_EQ(*decode_measurements(encode(answer)), answer);
}

TEST(Measurements, QueryBeyondItsLimits_IsRefused) {
  using namespace std::string_view_literals;
  EXPECT_TRUE(decode_admin_request("\x01\x19\0\0\0\0\x64\0\0\0"sv));
  EXPECT_FALSE(decode_admin_request("\x01\x19\0\0\0\0\x65\0\0\0"sv));
}

}  // namespace
}  // namespace multiraft::cluster
