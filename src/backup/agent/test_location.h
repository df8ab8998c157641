#pragma once
// Builds continuous backups in memory, for the tests of this module.

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "backup/agent/catalog.h"
#include "backup/agent/change_file.h"
#include "backup/agent/segment_writer.h"
#include "backup/archive.h"
#include "backup/storage/testing/memory_storage.h"
#include "backup/stream_format.h"
#include "kv/snapshot_format.h"
#include "kv/stored_value.h"

namespace multiraft::agent {

/// Keys with their rows. In changes, an empty row is a deletion.
using Rows = std::map<std::string, std::string>;

inline std::string test_row(uint64_t revision, const std::string& value) {
  return std::string(kv::ValueHead(kv::Revision(revision)).view()) + value;
}

inline Status no_spans(SpanSink /*sink*/) { return Status::ok(); }

struct TestSet {
  std::vector<backup::ArchiveFile> files{};
  std::vector<GroupId> missing{};
  std::vector<backup::UnchangedGroup> unchanged{};
};

class TestLocation {
 public:
  /// Begins a segment with a base, whose ranges begin at "" and at `boundaries`.
  Point add_base(uint64_t time_ms, std::optional<Point> previous = {}, const Rows& rows = {},
                 std::vector<std::string> boundaries = {}) {
    const RunId base = next_id(time_ms - 1);
    backup::Archive archive{ClusterId(5), time_ms, {}, unavailable};
    boundaries.emplace_back();
    std::string start;
    for (const std::string& end : boundaries) {
      const std::string name = "range-" + std::to_string(archive.files.size() + 1);
      const GroupId group((uint64_t{1} << 62) + archive.files.size());
      const std::string bytes = range_file(group, start, end, rows);
      storage.put(base_directory(base) + "/" + name, bytes);
      archive.files.push_back({name, group, bytes.size(), kv::Revision(kIndex)});
      start = end;
    }
    storage.put(base_directory(base) + "/MANIFEST", backup::encode(archive));
    const Point point = add_segment(time_ms, previous, base);
    storage.put(segment_directory(point.segment) + "/" + kSavedFile, "");
    base_of[point.segment] = base_directory(base);
    return point;
  }

  Point add_segment(uint64_t time_ms, std::optional<Point> previous,
                    std::optional<RunId> base = {}) {
    const Point point{next_id(time_ms), 0, time_ms};
    positions_[point.path()] = previous ? positions_.at(previous->path()) : point.path();
    storage.put(point.path(),
                encode(SegmentStart{ClusterId(5), point.segment, positions_[point.path()], previous,
                                    base, 5'000}));
    return point;
  }

  Point add_changes(const Point& previous, uint64_t time_ms, const Rows& changes = {}) {
    const Point point{previous.segment, previous.number + 1, time_ms};
    positions_[point.path()] = point.path();
    const ChangeFileHeader header{point, position_checksum(positions_.at(previous.path())),
                                  point.path()};
    EXPECT_TRUE(write_change_file(storage, header, no_spans, [&](ChangeSink sink) {
                  for (const auto& [key, row] : changes) MR_RETURN_IF_ERROR(sink(key, row));
                  return Status::ok();
                }).is_ok());
    return point;
  }

  /// Passes the changes through an agent's writer.
  Point record(env::Environment& env, const Point& previous, uint64_t time_ms,
               std::span<const backup::KeyChange> changes) {
    const Point point{previous.segment, previous.number + 1, time_ms};
    std::unique_ptr<SegmentWriter>& writer = writers_[previous.segment];
    if (!writer) {
      writer = std::make_unique<SegmentWriter>(
          env, storage, testing::TempDir(),
          SegmentStart{.id = previous.segment, .position = positions_.at(previous.path())});
    }
    positions_[point.path()] = point.path();
    EXPECT_TRUE(writer->add(changes).is_ok());
    EXPECT_TRUE(writer->write_checkpoint(point.path(), time_ms).is_ok());
    EXPECT_EQ(writer->last(), point);
    return point;
  }

  RunId add_groups(uint64_t from_ms, uint64_t until_ms, const TestSet& set = {}) {
    const RunId id = next_id(from_ms);
    backup::Archive contents{ClusterId(5), until_ms, set.files, set.missing};
    contents.unchanged = set.unchanged;
    for (const backup::ArchiveFile& file : contents.files) {
      storage.put(groups_directory(id) + "/" + file.name, "");
    }
    storage.put(groups_directory(id) + "/MANIFEST", backup::encode(contents));
    return id;
  }

  void unfinish_base(const Point& start) {
    storage.erase(base_of.at(start.segment) + "/MANIFEST");
    storage.erase(segment_directory(start.segment) + "/" + kSavedFile);
  }
  Catalog catalog() { return *Catalog::load(storage); }
  std::vector<uint64_t> times() {
    std::vector<uint64_t> times;
    for (const Point& point : catalog().restore_points()) times.push_back(point.time_ms);
    return times;
  }

  storage::MemoryStorage storage;
  std::map<RunId, std::string> base_of;
  std::vector<GroupId> unavailable;  ///< Further bases lack these groups.
  bool has_sequences = false;        ///< Otherwise further directories are those of 0.4.0.

 private:
  static constexpr uint64_t kIndex = 1'000'000;

  RunId next_id(uint64_t time_ms) {
    const uint32_t nonce = next_nonce_++;
    return {time_ms, nonce, has_sequences ? nonce : 0};
  }

  static std::string range_file(GroupId group, const std::string& start, const std::string& end,
                                const Rows& rows) {
    kv::RangeDescriptor range;
    range.kind = kv::RangeDescriptor::Kind::kRange;
    range.version = 1;
    range.start = start;
    range.end = end;
    kv::SnapshotEncoder encoder({LogIndex(kIndex), Term(1), range});
    std::string piece;
    encoder.begin(piece);
    for (const auto& [key, row] : rows) {
      if (range.owns(key)) encoder.record({kv::Space::kData, key, row}, piece);
    }
    encoder.end(piece);
    backup::StreamWriter writer;
    std::string bytes;
    writer.header({ClusterId(5), group, LogIndex(kIndex), Term(1)}, bytes);
    writer.piece(piece, bytes);
    writer.end(bytes);
    return bytes;
  }

  uint32_t next_nonce_ = 1;
  std::map<RunId, std::unique_ptr<SegmentWriter>> writers_;
  std::map<std::string, std::string> positions_;  ///< By the path of a point.
};

}  // namespace multiraft::agent
