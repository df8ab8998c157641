#include "continuous/change_file.h"

#include "base/limits.h"
#include "kv/snapshot_format.h"
#include "kv/stored_value.h"

namespace multiraft::continuous {
namespace {

constexpr std::string_view kChangeFileMagic = "MRMTCHNG";
constexpr size_t kFrameBytesMax = limits::kValueBytesMax + kSmallFileBytesMax;

template <class... T>
std::string frame_of(const T&... values) {
  return encode_fields(encode_fields(values...));
}

Status malformed_changes(std::string why) { return {StatusCode::kCorruption, std::move(why)}; }

}  // namespace

uint64_t position_checksum(std::string_view position) { return kv::crc64(position); }

Status write_change_file(storage::Storage& storage, const ChangeFileHeader& header,
                         absl::FunctionRef<Status(ChangeSink)> produce) {
  auto file = storage.create(header.point.path());
  if (!file) return file.status();
  storage::FileWriter& out = **file;
  MR_RETURN_IF_ERROR(out.append(preamble(kChangeFileMagic) +
                                frame_of(header.point, header.from, header.position)));
  MR_RETURN_IF_ERROR(produce(
      [&](std::string_view key, std::string_view row) { return out.append(frame_of(key, row)); }));
  MR_RETURN_IF_ERROR(out.append(frame_of()));
  return out.finish();
}

Result<ChangeFileHeader> read_change_file(storage::Storage& storage, const Point& point,
                                          ChangeSink sink) {
  const std::string path = point.path();
  const auto in_file = [&](const Status& error) {
    return Status(error.code(), storage.describe(path) + ": " + error.message());
  };
  ChangeFileParser parser;
  MR_RETURN_IF_ERROR(storage.read(path, [&](std::string_view bytes) {
    const Status parsed = parser.append(bytes, sink);
    return parsed ? parsed : in_file(parsed);
  }));
  Result<ChangeFileHeader> header = parser.finish();
  if (!header) return in_file(header.status());
  if (header->point == point) return header;
  return in_file(malformed_changes("it was saved under the name " + header->point.path()));
}

Status ChangeFileParser::append(std::string_view bytes, ChangeSink sink) {
  buffer_ += bytes;
  std::string_view rest = buffer_;
  if (!has_preamble_) {
    if (rest.size() < kPreambleBytes) return Status::ok();
    MR_RETURN_IF_ERROR(check_preamble(rest, kChangeFileMagic));
    has_preamble_ = true;
    rest.remove_prefix(kPreambleBytes);
  }
  while (!has_ended_ && rest.size() >= sizeof(uint32_t)) {
    const size_t size = ByteReader(rest).u32();
    if (size > kFrameBytesMax) return malformed_changes("a change is too large");
    if (rest.size() < sizeof(uint32_t) + size) break;
    MR_RETURN_IF_ERROR(take_frame(rest.substr(sizeof(uint32_t), size), sink));
    rest.remove_prefix(sizeof(uint32_t) + size);
  }
  if (has_ended_ && !rest.empty()) return malformed_changes("bytes follow its end");
  buffer_.erase(0, buffer_.size() - rest.size());
  return Status::ok();
}

Status ChangeFileParser::take_frame(std::string_view frame, ChangeSink sink) {
  if (!header_) {
    ChangeFileHeader& header = header_.emplace();
    return decode_fields(frame, header.point, header.from, header.position)
               ? Status::ok()
               : malformed_changes("its header is malformed");
  }
  has_ended_ = frame.empty();
  if (has_ended_) return Status::ok();
  std::string_view key;
  std::string_view row;
  if (!decode_fields(frame, key, row) || key.size() > limits::kKeyBytesMax ||
      (!row.empty() && !kv::decode_stored(row))) {
    return malformed_changes("a change is malformed");
  }
  if (key <= last_key_) return malformed_changes("its keys are out of order");
  last_key_ = key;
  return sink(key, row);
}

Result<ChangeFileHeader> ChangeFileParser::finish() const {
  if (!has_ended_ || !header_) return malformed_changes("it is truncated");
  return *header_;
}

}  // namespace multiraft::continuous
