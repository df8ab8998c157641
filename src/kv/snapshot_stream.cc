#include "kv/snapshot_stream.h"

namespace multiraft::kv {
namespace {

class StreamReader final : public SnapshotReader {
 public:
  StreamReader(Position position, std::unique_ptr<RecordCursor> cursor)
      : encoder_(std::move(position)), cursor_(std::move(cursor)) {}

  LogIndex applied_index() const override { return encoder_.position().index; }
  Term applied_term() const override { return encoder_.position().term; }

  Status next(size_t bytes_target, std::string& chunk) override {
    chunk.clear();
    MR_RETURN_IF_ERROR(error_);
    if (!begun_) encoder_.begin(chunk);
    begun_ = true;
    while (!ended_) {
      Record record;
      const Result<bool> more = cursor_->next(record);
      if (!more) {
        // The chunk has already taken records from the cursor, so the stream cannot continue.
        error_ = more.status();
        chunk.clear();
        return error_;
      }
      if (*more) {
        encoder_.record(record, chunk);
      } else {
        encoder_.end(chunk);
        ended_ = true;
      }
      if (chunk.size() >= bytes_target) break;
    }
    cursor_->pause();
    return Status::ok();
  }

 private:
  SnapshotEncoder encoder_;
  std::unique_ptr<RecordCursor> cursor_;
  Status error_;
  bool begun_ = false;
  bool ended_ = false;
};

}  // namespace

std::unique_ptr<SnapshotReader> make_snapshot_reader(Position position,
                                                     std::unique_ptr<RecordCursor> cursor) {
  return std::make_unique<StreamReader>(std::move(position), std::move(cursor));
}

Result<std::optional<uint64_t>> StateHash::step(size_t bytes) {
  size_t taken = 0;
  Record record;
  while (taken < bytes) {
    const Result<bool> more = cursor_->next(record);
    if (!more) return more.status();
    if (!*more) return std::optional<uint64_t>(encoder_.hash());
    if (record.space == Space::kExpiry) {
      taken += record.key.size();
      continue;
    }
    scratch_.clear();
    encoder_.record(record, scratch_);
    taken += scratch_.size();
  }
  cursor_->pause();
  return std::optional<uint64_t>();
}

Result<uint64_t> hash_of(Position position, std::unique_ptr<RecordCursor> cursor) {
  const Result<std::optional<uint64_t>> hash =
      StateHash(std::move(position), std::move(cursor)).step(SIZE_MAX);
  if (!hash) return hash.status();
  return **hash;
}

}  // namespace multiraft::kv
