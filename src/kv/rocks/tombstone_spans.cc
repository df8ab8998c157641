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

/// Divides tombstones of single keys into spans.
class PointSpans {
 public:
  /// Keys ascend. A span ends with its tablet and space, as long as there are few of those.
  void add(std::string_view key) {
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

  void append_to(std::vector<TombstoneSpan>& spans) const {
    spans.insert(spans.end(), points_.begin(), points_.end());
  }

 private:
  std::vector<TombstoneSpan> points_;
  uint64_t deletions_per_span_ = 8;
};

bool is_about_requests(std::string_view key) {
  if (key.size() < kTabletPrefixBytes || !tablet_of(key)) return false;
  const auto space = static_cast<uint8_t>(key[kTabletPrefixBytes - 1]);
  return space == static_cast<uint8_t>(Space::kIdempotency) || space == kIndexSpace;
}

class TombstoneCollector final : public rocksdb::TablePropertiesCollector {
 public:
  const char* Name() const override { return "TombstoneCollector"; }

  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& value,
                             rocksdb::EntryType type, rocksdb::SequenceNumber, uint64_t) override {
    if (type == rocksdb::kEntryDelete || type == rocksdb::kEntrySingleDelete) {
      (is_about_requests(to_view(key)) ? forgotten_requests_ : points_).add(to_view(key));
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
    points_.append_to(spans);
    forgotten_requests_.append_to(spans);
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
  PointSpans points_;
  PointSpans forgotten_requests_;
  std::vector<TombstoneSpan> ranges_;
};

class TombstoneCollectorFactory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  const char* Name() const override { return "TombstoneCollectorFactory"; }
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override {
    return new TombstoneCollector();
  }
};

}  // namespace

bool has_forgotten_requests(const TombstoneSpan& span) {
  return span.deletions > 0 && is_about_requests(span.begin);
}

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> make_tombstone_collector() {
  return std::make_shared<TombstoneCollectorFactory>();
}

}  // namespace multiraft::kv
