#include "kv/txn/backup_reader.h"

#include <optional>
#include <string>
#include <utility>

#include "kv/snapshot_format.h"

namespace multiraft::kv {
namespace {

class BackupReader final : public SnapshotReader {
 public:
  explicit BackupReader(std::unique_ptr<SnapshotReader> whole)
      : whole_(std::move(whole)), decoder_(whole_->applied_index(), whole_->applied_term()) {}

  LogIndex applied_index() const override { return whole_->applied_index(); }
  Term applied_term() const override { return whole_->applied_term(); }

  Status next(size_t bytes_target, std::string& chunk) override {
    chunk.clear();
    while (chunk.empty() && !has_ended_) {
      MR_RETURN_IF_ERROR(whole_->next(bytes_target, read_));
      has_ended_ = read_.empty();
      MR_RETURN_IF_ERROR(decoder_.append(read_, [&](const Record& record) {
        if (record.space != Space::kTransactions && record.space != Space::kHistory) {
          encoder(chunk).record(record, chunk);
        }
        return Status::ok();
      }));
      if (!has_ended_) continue;
      MR_RETURN_IF_ERROR(decoder_.finish());
      encoder(chunk).end(chunk);
    }
    return Status::ok();
  }

 private:
  SnapshotEncoder& encoder(std::string& chunk) {
    if (!encoder_) {
      Position position = decoder_.position();
      position.descriptor = descriptor_for_backup(std::move(position.descriptor));
      encoder_.emplace(std::move(position));
      encoder_->begin(chunk);
    }
    return *encoder_;
  }

  const std::unique_ptr<SnapshotReader> whole_;
  SnapshotDecoder decoder_;
  std::optional<SnapshotEncoder> encoder_;
  std::string read_;
  bool has_ended_ = false;
};

}  // namespace

RangeDescriptor descriptor_for_backup(RangeDescriptor descriptor) {
  descriptor.restore = {};
  descriptor.fences = {};
  descriptor.ticket_floor = 0;
  descriptor.last_append = 0;
  descriptor.pins = {};
  descriptor.marks = {};
  descriptor.saved_through = {};
  descriptor.saving_limit_bytes = 0;
  return descriptor;
}

std::unique_ptr<SnapshotReader> without_transactions(std::unique_ptr<SnapshotReader> snapshot) {
  return std::make_unique<BackupReader>(std::move(snapshot));
}

}  // namespace multiraft::kv
