#include "backup/state_reader.h"

#include <span>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "base/limits.h"
#include "etcd/mvcc/rows.h"
#include "kv/stored_value.h"
#include "registry/codec.h"
#include "registry/types.h"

namespace multiraft::backup {
namespace {

constexpr size_t kReadBytes = 1 * limits::kMiB;
/// The registry is the only state that is decoded as a whole.
constexpr size_t kRegistryBytesMax = 256 * limits::kMiB;

Status in_file(const std::string& path, const Status& status) {
  return {status.code(), path + ": " + status.message()};
}

/// A store also has rows for its history, leases and users, and for keys that have been deleted.
bool is_live_store_key(const kv::Record& record) {
  if (!record.key.starts_with(static_cast<char>(mvcc::Table::kKeys))) return false;
  const std::optional<kv::StoredValue> stored = kv::decode_stored(record.stored);
  if (!stored) return false;
  const std::optional<mvcc::Head> head = mvcc::decode_head(stored->value);
  return head && head->exists();
}

}  // namespace

Status StateReader::append(std::string_view bytes) {
  bytes_ += bytes.size();
  checksum_ = crc32c(bytes, checksum_);
  return stream_.append(bytes, [this](std::string_view piece) { return take(piece); });
}

Status StateReader::take(std::string_view piece) {
  const StreamHeader& header = *stream_.header();
  if (header.group == registry::kRegistryGroup) {
    if (piece.size() > kRegistryBytesMax - registry_bytes_.size()) {
      return {StatusCode::kCorruption, "the registry is larger than 256 MiB"};
    }
    registry_bytes_ += piece;
    return Status::ok();
  }
  if (!decoder_) decoder_ = std::make_unique<kv::SnapshotDecoder>(header.index, header.term);
  return decoder_->append(piece, [this, &header](const kv::Record& record) {
    if (record.space == kv::Space::kData && (!header.store || is_live_store_key(record))) ++keys_;
    return sink_ ? sink_(record) : Status::ok();
  });
}

Status StateReader::finish() {
  MR_RETURN_IF_ERROR(stream_.finish());
  if (stream_.header()->group != registry::kRegistryGroup) {
    if (decoder_) return decoder_->finish();
    return {StatusCode::kCorruption, "the state is missing"};
  }
  Result<registry::RegistryView> view = registry::RegistryReader::read(registry_bytes_);
  if (!view) return view.status();
  registry_ = std::move(*view);
  return Status::ok();
}

StateSummary StateReader::summary() const {
  return {*stream_.header(), decoder_ ? decoder_->descriptor() : kv::RangeDescriptor(), keys_};
}

ArchiveFile StateReader::as_file(std::string name) const {
  return {std::move(name), stream_.header()->group, bytes_, summary().revision(), checksum_};
}

Status read_stored(storage::Storage& storage, const std::string& name, StateReader& reader) {
  Status taken;
  Status read = storage.read(name, [&](std::string_view bytes) {
    taken = reader.append(bytes);
    return taken;
  });
  if (taken && !read) return read;
  if (taken) taken = reader.finish();
  return taken ? taken : in_file(storage.describe(name), taken);
}

Status read_open_file(env::File& file, const std::string& path, StateReader& reader) {
  std::vector<char> buffer(kReadBytes);
  uint64_t offset = 0;
  while (true) {
    auto n = file.read_at(offset, std::span(buffer));
    if (!n) return n.status();
    if (*n == 0) break;
    offset += *n;
    if (Status status = reader.append({buffer.data(), *n}); !status) return in_file(path, status);
  }
  if (Status status = reader.finish(); !status) return in_file(path, status);
  return Status::ok();
}

Status read_file(storage::Storage& storage, const ArchiveFile& file, StateReader& reader) {
  MR_RETURN_IF_ERROR(read_stored(storage, file.name, reader));
  ArchiveFile found = reader.as_file(file.name);
  if (!file.checksum) found.checksum.reset();
  if (found == file) return Status::ok();
  return in_file(
      storage.describe(file.name),
      {StatusCode::kCorruption,
       "offset 0: it is not the file that the list of the backup names, but one of group " +
           to_string(found.group) + " with " + std::to_string(found.bytes) + " bytes"});
}

RecordSink reporting_sink(std::function<void(size_t bytes)> report) {
  return [report = std::move(report), bytes = size_t{0}](const kv::Record& record) mutable {
    bytes += record.key.size() + record.stored.size();
    if (bytes >= limits::kMiB) report(std::exchange(bytes, 0));
    return Status::ok();
  };
}

}  // namespace multiraft::backup
