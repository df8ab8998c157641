#include "kv/txn/scan_backup.h"

#include <utility>

#include "base/assert.h"
#include "kv/stored_value.h"
#include "kv/txn/backup_reader.h"

namespace multiraft::kv {
namespace {

class ScanBackup final : public SnapshotReader {
 public:
  ScanBackup(std::shared_ptr<const KvReader> keys, uint64_t snapshot, Position position)
      : keys_(std::move(keys)), snapshot_(snapshot), encoder_(std::move(position)) {}

  LogIndex applied_index() const override { return encoder_.position().index; }
  Term applied_term() const override { return encoder_.position().term; }

  Status next(size_t bytes_target, std::string& chunk) override {
    constexpr size_t kPageItemsMax = 10'000;
    chunk.clear();
    while (chunk.empty() && !encoder_.has_ended()) {
      const Result<ScanPage> page = keys_->scan({.start = encoder_.next_key(),
                                                 .end = encoder_.position().descriptor.end,
                                                 .items_max = kPageItemsMax,
                                                 .bytes_max = bytes_target,
                                                 .snapshot = snapshot_});
      if (!page) return page.status();
      encoder_.add(*page, chunk);
    }
    return Status::ok();
  }

 private:
  const std::shared_ptr<const KvReader> keys_;
  const uint64_t snapshot_;
  PageEncoder encoder_;
};

}  // namespace

PageEncoder::PageEncoder(Position position)
    : encoder_(
          {position.index, position.term, descriptor_for_backup(std::move(position.descriptor))}),
      next_key_(encoder_.position().descriptor.start) {}

void PageEncoder::add(const ScanPage& page, std::string& chunk) {
  MR_ASSERT(!has_ended_);
  if (!std::exchange(has_begun_, true)) encoder_.begin(chunk);
  for (const KvItem& item : page.items) {
    stored_.assign(ValueHead(item.revision, item.expires_at).view()).append(item.value.view());
    encoder_.record({Space::kData, item.key, stored_}, chunk);
  }
  has_ended_ = !page.next;
  if (page.next) {
    next_key_ = *page.next;
  } else {
    encoder_.end(chunk);
  }
}

Result<std::unique_ptr<SnapshotReader>> backup_at_snapshot(std::shared_ptr<const KvReader> keys,
                                                           uint64_t snapshot, LogIndex index,
                                                           Term term) {
  RangeDescriptor range = keys->descriptor();
  if (range.is_unclaimed()) {
    return Status(StatusCode::kUnavailable, "the range does not have its keys yet: try again");
  }
  if (range.pins.covering(Pin::Kind::kSnapshot, snapshot, range.start, range.end).empty()) {
    return pin_missing();
  }
  return std::unique_ptr<SnapshotReader>(std::make_unique<ScanBackup>(
      std::move(keys), snapshot, Position{index, term, std::move(range)}));
}

}  // namespace multiraft::kv
