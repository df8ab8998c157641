#include "backup/agent/sorted_records.h"

#include <algorithm>

#include "base/field_codec.h"
#include "base/limits.h"
#include "env/unnamed_file.h"

namespace multiraft::agent {
namespace {

constexpr size_t kRecordBlockBytes = 256 * limits::kKiB;

Status damaged_temporary_file() {
  return {StatusCode::kIoError, "a temporary file has been damaged"};
}

}  // namespace

Status SortedRecords::add(std::string_view key, std::string_view value) {
  if (last_block_.size() >= kRecordBlockBytes) {
    if (const Status written = write_last_block(); !written) {
      return {StatusCode::kIoError, "cannot merge the changes in " + directory_ + ": " +
                                        written.message() + ". Set TMPDIR to another directory"};
    }
  }
  if (last_block_.empty()) blocks_.push_back({std::string(key), file_bytes_});
  last_block_ += encode_fields(key, value);
  return Status::ok();
}

Status SortedRecords::write_last_block() {
  if (!file_) {
    auto file = env::create_unnamed_file(*env_, directory_);
    if (!file) return file.status();
    file_ = std::move(*file);
  }
  const std::string_view bytes = last_block_;
  MR_RETURN_IF_ERROR(file_->write_at(file_bytes_, {&bytes, 1}));
  file_bytes_ += bytes.size();
  last_block_.clear();
  return Status::ok();
}

Status SortedRecords::read_block(size_t index, std::string& bytes) const {
  if (index + 1 == blocks_.size()) {
    bytes = last_block_;
    return Status::ok();
  }
  bytes.resize(blocks_[index + 1].offset - blocks_[index].offset);
  const Result<size_t> count = file_->read_at(blocks_[index].offset, bytes);
  if (!count) return count.status();
  return *count == bytes.size() ? Status::ok() : damaged_temporary_file();
}

SortedRecords::Cursor::Cursor(const SortedRecords& records, std::string_view key)
    : records_(records) {
  const std::vector<Block>& blocks = records.blocks_;
  const auto later = std::ranges::upper_bound(blocks, std::string(key), {}, &Block::first_key);
  next_block_ = static_cast<size_t>(std::max<std::ptrdiff_t>(later - blocks.begin() - 1, 0));
}

Result<std::optional<SortedRecords::Record>> SortedRecords::Cursor::peek() {
  if (offset_ == block_.size()) {
    if (next_block_ == records_.blocks_.size()) return std::optional<Record>();
    MR_RETURN_IF_ERROR(records_.read_block(next_block_++, block_));
    offset_ = 0;
  }
  ByteReader in(std::string_view(block_).substr(offset_));
  const Record record{in.sized(), in.sized()};
  if (in.failed()) return damaged_temporary_file();
  next_offset_ = block_.size() - in.remaining();
  return std::optional(record);
}

}  // namespace multiraft::agent
