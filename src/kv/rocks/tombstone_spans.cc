#include "kv/rocks/tombstone_spans.h"

#include <algorithm>
#include <utility>

#include "kv/kv_engine.h"
#include "kv/rocks/rocks_keys.h"

namespace multiraft::kv {
namespace {

constexpr size_t kPointSpansMax = 64;
constexpr size_t kRangeSpansMax = 1'024;
constexpr size_t kSpanKeyBytesMax = 128;

/// Halves the number of spans, which are sorted, by joining neighbours.
void join_pairs(std::vector<TombstoneSpan>& spans) {
  std::vector<TombstoneSpan> joined;
  for (size_t i = 0; i < spans.size(); ++i) {
    if (i % 2 == 0) {
      joined.push_back(std::move(spans[i]));
      continue;
    }
    joined.back().end = std::max(joined.back().end, spans[i].end);
    joined.back().deletions += spans[i].deletions;
  }
  spans = std::move(joined);
}

class TombstoneCollector final : public rocksdb::TablePropertiesCollector {
 public:
  const char* Name() const override { return "TombstoneCollector"; }

  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& value,
                             rocksdb::EntryType type, rocksdb::SequenceNumber, uint64_t) override {
    if (type == rocksdb::kEntryDelete || type == rocksdb::kEntrySingleDelete) {
      add_point(to_view(key));
    }
    if (type == rocksdb::kEntryRangeDeletion && to_view(key) < to_view(value)) {
      ranges_.push_back({key.ToString(), value.ToString()});
    }
    return rocksdb::Status::OK();
  }

  rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
    std::vector<TombstoneSpan> spans = std::move(ranges_);
    std::ranges::sort(spans, {}, &TombstoneSpan::begin);
    while (spans.size() > kRangeSpansMax) join_pairs(spans);
    spans.insert(spans.end(), points_.begin(), points_.end());
    for (TombstoneSpan& span : spans) {
      if (span.begin.size() > kSpanKeyBytesMax) span.begin.resize(kSpanKeyBytesMax);
      if (span.end.size() <= kSpanKeyBytesMax) continue;
      span.end = prefix_end(std::string_view(span.end).substr(0, kSpanKeyBytesMax));
    }
    if (!spans.empty()) properties->emplace(kTombstonesProperty, encode_tombstones(spans));
    return rocksdb::Status::OK();
  }

  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

 private:
  /// Keys ascend. A span ends with its tablet and space, as long as there are few of those.
  void add_point(std::string_view key) {
    const bool continues = !points_.empty() && points_.back().deletions < deletions_per_span_ &&
                           (points_.size() > kPointSpansMax * 3 / 4 ||
                            points_.back().begin.starts_with(key.substr(0, kTabletPrefixBytes)));
    if (!continues) {
      if (points_.size() == kPointSpansMax) {
        join_pairs(points_);
        deletions_per_span_ *= 2;
      }
      points_.push_back({std::string(key), {}});
    }
    points_.back().end.assign(key).push_back('\0');
    ++points_.back().deletions;
  }

  std::vector<TombstoneSpan> points_;
  std::vector<TombstoneSpan> ranges_;
  uint64_t deletions_per_span_ = 8;
};

class TombstoneCollectorFactory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  const char* Name() const override { return "TombstoneCollectorFactory"; }
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override {
    return new TombstoneCollector();
  }
};

}  // namespace

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> make_tombstone_collector() {
  return std::make_shared<TombstoneCollectorFactory>();
}

}  // namespace multiraft::kv
