#include <gtest/gtest.h>
#include <boost/algorithm/hex.hpp>

#include "backup/agent/position_patch.h"
#include "backup/agent/test_location.h"
#include "backup/agent/times.h"
#include "base/base64.h"
#include "base/prng.h"

namespace multiraft::agent {
namespace {

constexpr uint64_t kNoonMs = 1'927'627'200'000;

using SpanList = std::vector<std::pair<std::string, std::string>>;

Status write_spans(storage::Storage& storage, const Point& point, const SpanList& spans) {
  const auto produce = [&](SpanSink sink) {
    for (const auto& [start, end] : spans) MR_RETURN_IF_ERROR(sink({start, end}));
    return Status::ok();
  };
  return write_change_file(storage, {point, 9, "p"}, produce,
                           [](ChangeSink sink) { return sink("b", ""); });
}

TEST(TypedTime, AcceptsWhatDateAndLogsPrint) {
  for (const char* text :
       {"2031-01-31T12:00:00Z", "2031-01-31t12:00:00z", "2031-01-31 12:00:00 UTC",
        "2031-01-31T12:00Z", "2031-01-31 14:00:00+02", "2031-01-31 07:00:00 -0500",
        "2031-01-31T17:30:00,000999999+05:30", " 2031-01-31T12:00:00.000Z\r\n"}) {
    const Result<uint64_t> time_ms = typed_time(text);
    ASSERT_TRUE(time_ms.is_ok()) << text;
    EXPECT_EQ(time_text(*time_ms), "2031-01-31T12:00:00.000Z") << text;
  }
}

TEST(TypedTime, RefusesToGuess) {
  for (const char* text : {"2031-01-31 12:00:00", "2031-01-31T12:00"}) {
    EXPECT_NE(typed_time(text).status().message().find("no time zone"), std::string::npos) << text;
  }
  for (const char* text : {"", "2031-01-31", "12:00Z", "2031-02-30T12:00:00Z", "infinite-future",
                           "1969-01-01T00:00:00Z", "2031-01-31 12:00:00 CET", "1927627200"}) {
    EXPECT_FALSE(typed_time(text).is_ok()) << text;
  }
}

TEST(Layout, NamesHaveOneForm) {
  const Point point{{kNoonMs, 0xa1b2c3d}, 12, kNoonMs + 5'001};
  EXPECT_EQ(point.path(), "changes/20310131T120000.000Z-0a1b2c3d/0000000012-20310131T120005.001Z");
  EXPECT_EQ(RunId::parse("20310131T120000.000Z-0a1b2c3d"), point.segment);
  EXPECT_EQ(Point::parse(point.segment, "0000000012-20310131T120005.001Z"), point);
  for (const char* name : {"START", "12-20310131T120005.001Z", "0000000000-20310131T120005.001Z",
                           "0000000012-20310131T120005.001Z.bak", "0000000012-x"}) {
    EXPECT_FALSE(Point::parse(point.segment, name)) << name;
  }
  EXPECT_FALSE(RunId::parse("20310131T120000.000Z-0a1b2c3d (copy)"));
}

TEST(Layout, SmallFilesHaveTheirGoldenBytes) {
  const Identity identity{ClusterId(5), "b"};
  const std::string identity_bytes = boost::algorithm::unhex<std::string>(
      "4d524d54434f4e5401000000"
      "0500000000000000"
      "0100000062");
  EXPECT_EQ(encode(identity), identity_bytes);
  EXPECT_EQ(*decode_identity(identity_bytes), identity);

  const SegmentStart start{ClusterId(5), {9, 1}, "p", Point{{6, 2}, 3, 7}, RunId{8, 4}, 10, 11};
  const std::string start_bytes = boost::algorithm::unhex<std::string>(
      "4d524d545345474d01000000"
      "0500000000000000"
      "090000000000000001000000"
      "0100000070"
      "01"
      "060000000000000002000000"
      "0300000000000000"
      "0700000000000000"
      "01"
      "080000000000000004000000"
      "0a00000000000000"
      "0b00000000000000");
  EXPECT_EQ(encode(start), start_bytes);
  EXPECT_EQ(*decode_start(start_bytes), start);

  std::string newer = start_bytes;
  newer[8] = 4;
  EXPECT_EQ(decode_start(newer).status().code(), StatusCode::kUnsupported);
  SegmentStart cycle = start;
  cycle.previous->time_ms = start.id.time_ms;
  EXPECT_EQ(decode_start(encode(cycle)).status().code(), StatusCode::kCorruption);
}

TEST(Layout, SequencesAndIdsHaveTheirGoldenBytes) {
  const RunId id{kNoonMs, 0xa1b2c3d, 7};
  EXPECT_EQ(id.text(), "0000000007-20310131T120000.000Z-0a1b2c3d");
  EXPECT_EQ(RunId::parse(id.text()), id);
  EXPECT_FALSE(RunId::parse("0000000000-20310131T120000.000Z-0a1b2c3d"));
  EXPECT_LT((RunId{kNoonMs + 1, 1, 6}), id);

  const Identity identity{ClusterId(5), "b", "i"};
  const std::string identity_bytes = boost::algorithm::unhex<std::string>(
      "4d524d54434f4e5402000000"
      "0500000000000000"
      "0100000062"
      "0100000069");
  EXPECT_EQ(encode(identity), identity_bytes);
  EXPECT_EQ(*decode_identity(identity_bytes), identity);

  SegmentStart start{ClusterId(5), {4, 1, 3}, "p", Point{{6, 2, 1}, 3, 7}, RunId{8, 4, 2}, 10, 11};
  const std::string start_bytes = boost::algorithm::unhex<std::string>(
      "4d524d545345474d02000000"
      "0500000000000000"
      "040000000000000001000000"
      "0100000070"
      "0106000000000000000200000003000000000000000700000000000000"
      "01080000000000000004000000"
      "0a000000000000000b00000000000000"
      "030000000000000001000000000000000200000000000000");
  EXPECT_EQ(encode(start), start_bytes);
  EXPECT_EQ(*decode_start(start_bytes), start);
  start.previous->segment.sequence = start.id.sequence;
  EXPECT_EQ(decode_start(encode(start)).status().code(), StatusCode::kCorruption);
}

TEST(ChangeFile, HasItsGoldenBytes_AndNoPrefixOfThemIsAccepted) {
  storage::MemoryStorage storage;
  const ChangeFileHeader header{{{6, 2}, 3, 7}, 9, "p"};
  ASSERT_TRUE(write_change_file(storage, header, no_spans, [](ChangeSink sink) {
                MR_RETURN_IF_ERROR(sink("a", test_row(4, "v")));
                return sink("b", "");
              }).is_ok());
  const std::string bytes = boost::algorithm::unhex<std::string>(
      "4d524d5443484e4701000000"
      "29000000"
      "060000000000000002000000"
      "0300000000000000"
      "0700000000000000"
      "0900000000000000"
      "0100000070"
      "12000000"
      "0100000061"
      "09000000040000000000000076"
      "09000000"
      "0100000062"
      "00000000"
      "00000000");
  EXPECT_EQ(storage.files().at(header.point.path()), bytes);
  storage.set_read_bytes(1);
  Rows rows;
  const auto refuse_span = [](const KeySpan&) { return Status(StatusCode::kInternal, ""); };
  const auto read = read_change_file(storage, header.point, refuse_span, [&](auto key, auto row) {
    rows.emplace(key, row);
    return Status::ok();
  });
  EXPECT_EQ(*read, header);
  EXPECT_EQ(rows, (Rows{{"a", test_row(4, "v")}, {"b", ""}}));

  for (size_t size = 0; size <= bytes.size(); ++size) {
    storage.put(header.point.path(), size < bytes.size() ? bytes.substr(0, size) : bytes + '\0');
    const Status refused = check_change_file(storage, header.point).status();
    EXPECT_EQ(refused.code(), StatusCode::kCorruption) << size;
    EXPECT_NE(refused.message().find(header.point.path()), std::string::npos);
  }
  const Point other{{6, 2}, 4, 8};
  storage.put(other.path(), bytes);
  EXPECT_EQ(check_change_file(storage, other).status().code(), StatusCode::kCorruption);
}

TEST(ChangeFile, WithSpans_HasItsGoldenBytes_AndNoPrefixOfThemIsAccepted) {
  storage::MemoryStorage storage;
  const Point point{{6, 2}, 3, 7};
  const SpanList spans = {{"", "a"}, {"c", ""}};
  ASSERT_TRUE(write_spans(storage, point, spans).is_ok());
  std::string bytes = boost::algorithm::unhex<std::string>(
      "4d524d5443484e4702000000"
      "29000000"
      "060000000000000002000000"
      "0300000000000000"
      "0700000000000000"
      "0900000000000000"
      "0100000070"
      "09000000"
      "00000000"
      "0100000061"
      "09000000"
      "0100000063"
      "00000000"
      "00000000"
      "09000000"
      "0100000062"
      "00000000"
      "00000000");
  EXPECT_EQ(storage.files().at(point.path()), bytes);
  storage.set_read_bytes(1);
  SpanList found;
  const auto add_span = [&](const KeySpan& span) {
    found.emplace_back(span.start, span.end);
    return Status::ok();
  };
  EXPECT_TRUE(
      read_change_file(storage, point, add_span, [](auto, auto) { return Status::ok(); }).is_ok());
  EXPECT_EQ(found, spans);

  for (size_t size = 0; size < bytes.size(); ++size) {
    storage.put(point.path(), bytes.substr(0, size));
    EXPECT_EQ(check_change_file(storage, point).status().code(), StatusCode::kCorruption) << size;
  }
  bytes[8] = 4;
  storage.put(point.path(), bytes);
  EXPECT_EQ(check_change_file(storage, point).status().code(), StatusCode::kUnsupported);
}

std::string packed_position(std::string_view entries) {
  return "c~" + encode_base64(entries, Base64::kUrl) + "@span";
}

Status write_header(storage::Storage& storage, const ChangeFileHeader& header) {
  return write_change_file(
      storage, header, [](SpanSink) { return Status::ok(); },
      [](ChangeSink) { return Status::ok(); });
}

TEST(ChangeFile, WithAPatch_HasItsGoldenBytes_AndNeedsItsAnchor) {
  storage::MemoryStorage storage;
  const Point anchor{{6, 2}, 2, 6};
  const Point point{{6, 2}, 3, 7};
  // A Zstandard frame with one raw block of three bytes.
  const std::string patch =
      encode_fields(std::string("c~"), std::string("@span"),
                    boost::algorithm::unhex<std::string>("28b52ffd20031900006e6577"));
  ASSERT_TRUE(write_header(storage, {point, 9, "", PatchedPosition{2, 6, 5, patch}}).is_ok());
  EXPECT_EQ(boost::algorithm::hex_lower(storage.files().at(point.path())),
            "4d524d5443484e4703000000"
            "5f000000"
            "060000000000000002000000"
            "0300000000000000"
            "0700000000000000"
            "0900000000000000"
            "0200000000000000"
            "0600000000000000"
            "0500000000000000"
            "1f000000"
            "02000000637e"
            "05000000407370616e"
            "0c00000028b52ffd20031900006e6577"
            "00000000"
            "00000000");
  EXPECT_FALSE(read_position(storage, point).is_ok());
  ASSERT_TRUE(write_header(storage, {anchor, 8, packed_position("old")}).is_ok());
  EXPECT_EQ(read_position(storage, point).status().code(), StatusCode::kCorruption);
  const std::string position = packed_position("new");
  const PatchedPosition right{2, 6, position_checksum(position), patch};
  ASSERT_TRUE(write_header(storage, {point, 9, "", right}).is_ok());
  EXPECT_EQ(*read_position(storage, point), position);
}

TEST(PositionPatch, DoesNotGrowWithTheIdleRanges) {
  const auto patch_bytes = [](size_t ranges) {
    Prng random(7);
    std::string entries;
    for (size_t i = 0; i < ranges; ++i) entries += encode_fields(random.next(), random.next());
    const std::string earlier = packed_position(entries);
    for (int i = 0; i < 10; ++i) entries.insert(random.below(entries.size()), "changed");
    const std::string patch = make_position_patch(earlier, packed_position(entries)).value();
    EXPECT_EQ(apply_position_patch(earlier, patch), packed_position(entries));
    return patch.size();
  };
  // Each block of 128 KiB needs a header.
  EXPECT_LT(patch_bytes(100'000), 3 * patch_bytes(1'000));
  EXPECT_FALSE(make_position_patch("12", "13"));
}

TEST(ChangeFile, WithSpansThatAreEmptyOrOverlap_IsRefused) {
  const Point point{{6, 2}, 3, 7};
  for (const SpanList& spans :
       {SpanList{{"b", "b"}}, SpanList{{"b", "a"}}, SpanList{{"a", "c"}, {"b", "d"}},
        SpanList{{"a", ""}, {"b", "c"}}, SpanList{{std::string(kBoundaryBytesMax + 1, 'a'), ""}}}) {
    storage::MemoryStorage storage;
    ASSERT_TRUE(write_spans(storage, point, spans).is_ok());
    EXPECT_EQ(check_change_file(storage, point).status().code(), StatusCode::kCorruption);
  }
}

}  // namespace
}  // namespace multiraft::agent
