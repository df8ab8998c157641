#include "legacy/old_states.h"

#include <utility>

#include "base/crc32c.h"
#include "base/field_codec.h"
#include "kv/command.h"
#include "legacy/old_log.h"
#include "raft/encoding.h"

namespace multiraft::legacy {
namespace {

constexpr size_t kStateHeaderBytes = 20;
constexpr size_t kChunkHeaderBytes = 8;
constexpr size_t kTotalsBytes = 16;

constexpr uint8_t kBeginItem = 1;
constexpr uint8_t kRecordItem = 2;
constexpr uint8_t kEndItem = 3;

}  // namespace

Result<OldStateFile> OldStateFile::open(env::FileSystem& fs, const std::string& path,
                                        GroupId group) {
  auto file = fs.open(path, env::OpenMode::kRead);
  if (!file) return file.status();
  const Result<uint64_t> size = (*file)->size();
  if (!size) return size.status();
  OldStateFile state;
  state.file_ = std::move(*file);
  state.file_bytes_ = *size;
  const Result<std::string> header = state.take(kStateHeaderBytes, std::nullopt);
  if (!header) return header.status();
  ByteReader fixed(*header);
  if (fixed.bytes(8) != "RMFTSNAP" || fixed.u32() != 1) {
    return state.damage("not a snapshot file of version 1");
  }
  const uint32_t body_bytes = fixed.u32();
  const Result<std::string> body = state.take(body_bytes, fixed.u32());
  if (!body) return body.status();
  ByteReader in(*body);
  if (in.u64() != group.value || !raft::decode(in, state.position_) || !in.complete()) {
    return state.damage("not a state of group " + to_string(group));
  }
  return state;
}

Result<std::string> OldStateFile::next() {
  const Result<std::string> header = take(kChunkHeaderBytes, std::nullopt);
  if (!header) return header.status();
  ByteReader in(*header);
  const uint32_t size = in.u32();
  Result<std::string> chunk = take(size == 0 ? kTotalsBytes : size, in.u32());
  if (!chunk) return chunk;
  if (size > 0) {
    ++chunks_;
    chunk_bytes_ += size;
    return chunk;
  }
  ByteReader totals(*chunk);
  if (totals.u64() != chunks_ || totals.u64() != chunk_bytes_ || offset_ != file_bytes_) {
    return damage("the end does not match the chunks");
  }
  return std::string();
}

Result<std::string> OldStateFile::take(uint64_t size, std::optional<uint32_t> checksum) {
  if (size > file_bytes_ - offset_) return damage("the file is truncated");
  Result<std::string> bytes = read_bytes(*file_, offset_, size);
  if (!bytes) return bytes;
  if (checksum && crc32c(*bytes) != *checksum) return damage("the checksum is wrong");
  offset_ += size;
  return bytes;
}

Status OldStateFile::damage(std::string_view what) const {
  return {StatusCode::kCorruption,
          file_->path() + ": offset " + std::to_string(offset_) + ": " + std::string(what)};
}

Result<std::string> KeysTranslator::translate(std::string_view chunk) {
  std::string out;
  for (ByteReader in(chunk); in.remaining() > 0;) {
    const size_t start = in.position();
    const uint8_t item = in.u8();
    const bool is_good =
        !has_ended_ && has_begun_ == (item != kBeginItem) &&
        ((item == kBeginItem && begin(in, out)) || (item == kRecordItem && record(in, out)) ||
         (item == kEndItem && end(in, out)));
    if (!is_good) return Status(StatusCode::kCorruption, "the key-value snapshot is malformed");
    if (item == kRecordItem) hash_ = kv::crc64(chunk.substr(start, in.position() - start), hash_);
  }
  return out;
}

bool KeysTranslator::begin(ByteReader& in, std::string& out) {
  has_begun_ = in.bytes(4) == "MKV1" && in.u16() == 1 && in.u64() == index_.value &&
               in.u64() == term_.value && !in.failed();
  if (has_begun_) out_.begin(out);
  return has_begun_;
}

bool KeysTranslator::record(ByteReader& in, std::string& out) {
  const size_t key_bytes = in.u16();
  const size_t value_bytes = in.u32();
  const uint64_t modified = in.u64();
  const std::string_view key = in.bytes(key_bytes);
  const std::string_view value = in.bytes(value_bytes);
  if (in.failed() || !kv::valid_key(key) || !kv::valid_value(value) || key <= last_key_ ||
      modified == 0 || modified > index_.value || modified > INT64_MAX) {
    return false;
  }
  // The index of the last write is the revision of the key.
  const std::string stored = encode_fields(modified).append(value);
  out_.record({kv::Space::kData, key, stored}, out);
  last_key_ = key;
  ++records_;
  return true;
}

bool KeysTranslator::end(ByteReader& in, std::string& out) {
  const std::string index = encode_fields(index_);
  has_ended_ = in.u64() == records_ && in.u64() == kv::crc64(index, hash_) && !in.failed();
  if (has_ended_) out_.end(out);
  return has_ended_;
}

}  // namespace multiraft::legacy
