#include "backup/state_reader.h"

#include <span>
#include <vector>

#include "base/limits.h"
#include "kv/stored_value.h"
#include "mvcc/rows.h"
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

Result<uint64_t> read_path(env::FileSystem& fs, const std::string& path, StateReader& reader) {
  auto opened = fs.open(path, env::OpenMode::kRead);
  if (!opened) return opened.status();
  return read_open_file(**opened, path, reader);
}

Result<uint64_t> read_open_file(env::File& file, const std::string& path, StateReader& reader) {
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
  return offset;
}

Result<StreamHeader> read_header(env::FileSystem& fs, const std::string& path) {
  auto opened = fs.open(path, env::OpenMode::kRead);
  if (!opened) return opened.status();
  std::vector<char> buffer(4 * limits::kKiB);
  StreamReader stream;
  for (uint64_t offset = 0; stream.header() == nullptr;) {
    auto n = (*opened)->read_at(offset, std::span(buffer));
    if (!n) return n.status();
    offset += *n;
    const Status status =
        *n == 0 ? stream.finish()
                : stream.append({buffer.data(), *n}, [](std::string_view) { return Status::ok(); });
    if (!status) return in_file(path, status);
  }
  return *stream.header();
}

Status read_file(env::FileSystem& fs, const std::string& directory, const ArchiveFile& file,
                 StateReader& reader) {
  const std::string path = directory + "/" + file.name;
  const Result<uint64_t> bytes = read_path(fs, path, reader);
  if (!bytes) return bytes.status();
  const StateSummary found = reader.summary();
  if (*bytes != file.bytes || found.header.group != file.group ||
      found.revision() != file.revision) {
    return in_file(
        path, {StatusCode::kCorruption,
               "offset 0: it is not the file that the list of the backup names, but one of group " +
                   to_string(found.header.group) + " with " + std::to_string(*bytes) + " bytes"});
  }
  return Status::ok();
}

RecordSink reporting_sink(std::function<void()> report) {
  return [report = std::move(report), bytes = size_t{0}](const kv::Record& record) mutable {
    bytes += record.key.size() + record.stored.size();
    if (bytes >= 4 * limits::kMiB) {
      bytes = 0;
      report();
    }
    return Status::ok();
  };
}

Status check_archive(env::FileSystem& fs, const std::string& directory, const Archive& archive,
                     const std::function<void(const ArchiveFile&)>& on_file) {
  if (archive.files.empty() || archive.files.front().name != kRegistryFile ||
      archive.files.front().group != registry::kRegistryGroup) {
    return {StatusCode::kCorruption, directory + ": the backup has no registry"};
  }
  bool has_hole = false;
  std::optional<std::string> next_key;  // Where the next range must begin, if there must be one.
  for (const ArchiveFile& file : archive.files) {
    if (on_file) on_file(file);
    StateReader reader(on_file ? reporting_sink([&] { on_file(file); }) : nullptr);
    MR_RETURN_IF_ERROR(read_file(fs, directory, file, reader));
    if (file.group == registry::kRegistryGroup && reader.registry().ranges().size() > 0) {
      next_key = "";
    }
    if (!file.name.starts_with("range-")) continue;
    const kv::RangeDescriptor borders = reader.summary().descriptor;
    has_hole |= next_key != borders.start;
    next_key = borders.end.empty() ? std::nullopt : std::optional(borders.end);
  }
  if ((has_hole || next_key) && archive.missing.empty()) {
    return {StatusCode::kCorruption, directory + ": the ranges do not cover the keyspace"};
  }
  return Status::ok();
}

}  // namespace multiraft::backup
