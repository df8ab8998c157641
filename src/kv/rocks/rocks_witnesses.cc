#include "kv/rocks/rocks_witnesses.h"

#include <rocksdb/metadata.h>

#include <algorithm>
#include <utility>

#include "kv/rocks/rocks_engine.h"
#include "kv/rocks/rocks_extent.h"
#include "kv/rocks/rocks_get.h"

namespace multiraft::kv {

TableBorders::Keys TableBorders::current(rocksdb::DB& db) {
  uint64_t version = 0;
  const bool known =
      db.GetIntProperty(rocksdb::DB::Properties::kCurrentSuperVersionNumber, &version);
  const MutexLock lock(mutex_);
  if (keys_ && known && version == version_) return keys_;
  std::vector<rocksdb::LiveFileMetaData> files;
  db.GetLiveFilesMetaData(&files);
  std::vector<std::string> keys;
  for (rocksdb::LiveFileMetaData& file : files) {
    keys.push_back(std::move(file.smallestkey));
    keys.push_back(std::move(file.largestkey));
  }
  std::ranges::sort(keys);
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  version_ = version;
  keys_ = std::make_shared<const std::vector<std::string>>(std::move(keys));
  return keys_;
}

WalkCheck::WalkCheck(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                     TableBorders::Keys borders, const StatePosition& state, Space space,
                     std::string_view from)
    : db_(db), options_(options), borders_(std::move(borders)) {
  for (const StatePosition& extent : extents_of(state)) {
    const DbSpan span = db_span_of(extent, space);
    const auto first = std::ranges::lower_bound(
        *borders_, std::max(span.begin, TabletPrefix(extent.tablet, space).with(from)));
    const auto end = std::ranges::lower_bound(*borders_, span.end);
    if (first < end) left_.emplace_back(first, end);
  }
}

Status WalkCheck::saw(const Record& row) {
  while (!left_.empty()) {
    const int order = witness().substr(kTabletPrefixBytes).compare(row.key);
    if (order > 0) break;
    MR_RETURN_IF_ERROR(take_witness(order == 0 ? row.stored : std::string_view()));
  }
  return Status::ok();
}

Status WalkCheck::ended() {
  while (!left_.empty()) MR_RETURN_IF_ERROR(take_witness({}));
  return Status::ok();
}

Status WalkCheck::take_witness(std::string_view stored) {
  rocksdb::PinnableSlice found;
  const rocksdb::Status read = get_row(db_, options_, to_slice(witness()), found);
  if (!read.IsNotFound()) MR_RETURN_IF_ERROR(from_rocks(read, "check a group's state"));
  if ((read.ok() ? to_view(found) : std::string_view()) != stored) {
    return {StatusCode::kCorruption,
            "RocksDB has left out a table file while it read a group's state: check this node with "
            "multiraft-log verify, and use another member's copy"};
  }
  left_.front() = left_.front().subspan(1);
  if (left_.front().empty()) left_.pop_front();
  return Status::ok();
}

}  // namespace multiraft::kv
