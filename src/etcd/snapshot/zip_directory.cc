#include "etcd/snapshot/zip_directory.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/limits.h"
#include "etcd/snapshot/bolt_reader.h"

namespace multiraft::etcd_snapshot {
namespace {

constexpr std::string_view kZipLocalMagic = "PK\3\4";
constexpr std::string_view kZipEntryMagic = "PK\1\2";
constexpr std::string_view kZipEndMagic = "PK\5\6";
constexpr std::string_view kZip64EndMagic = "PK\6\6";
constexpr std::string_view kZip64LocatorMagic = "PK\6\7";
constexpr size_t kZipLocalBytes = 30;
constexpr size_t kZipEndBytes = 22;
constexpr size_t kZip64EndBytes = 56;
constexpr size_t kZip64LocatorBytes = 20;
constexpr uint16_t kZip64ExtraId = 1;
constexpr uint16_t kZipEncryptedFlag = 1;
constexpr uint16_t kZipStored = 0;
constexpr uint16_t kZipDeflated = 8;
constexpr uint64_t kZipEntriesMax = 100;
constexpr uint64_t kZipDirectoryBytesMax = limits::kMiB;

Status malformed_zip() { return damaged("its zip archive is truncated or malformed"); }

Status unsupported_zip(const std::string& cause) {
  return {StatusCode::kUnsupported,
          "the zip archive " + cause + "; extract the snapshot with unzip, and restore that file"};
}

struct ZipDirectory {
  uint64_t entries = 0;
  uint64_t bytes = 0;
  uint64_t offset = 0;
};

Result<ZipDirectory> find_zip_directory(env::File& file, uint64_t file_bytes) {
  // The end record is followed by a comment of up to 64 KiB.
  const size_t tail_bytes =
      std::min<uint64_t>(file_bytes, kZip64LocatorBytes + kZipEndBytes + UINT16_MAX);
  const Result<std::string> read = read_bytes(file, file_bytes - tail_bytes, tail_bytes);
  if (!read) return read.status();
  const std::string_view tail = *read;
  if (tail.size() < kZipEndBytes) return malformed_zip();
  const size_t at = tail.rfind(kZipEndMagic, tail.size() - kZipEndBytes);
  if (at == std::string_view::npos) return malformed_zip();
  if (at < kZip64LocatorBytes ||
      !tail.substr(at - kZip64LocatorBytes).starts_with(kZip64LocatorMagic)) {
    ByteReader end(tail.substr(at));
    end.bytes(10);  // The magic, and numbers for archives on several disks.
    return ZipDirectory{end.u16(), end.u32(), end.u32()};
  }
  ByteReader locator(tail.substr(at - kZip64LocatorBytes));
  locator.bytes(8);  // The magic and a disk.
  const Result<std::string> record =
      read_bytes(file, std::min(locator.u64(), file_bytes), kZip64EndBytes);
  if (!record) return record.status();
  if (record->size() < kZip64EndBytes || !record->starts_with(kZip64EndMagic))
    return malformed_zip();
  ByteReader end(*record);
  end.bytes(32);  // The magic, the size of the record, versions and disks.
  return ZipDirectory{end.u64(), end.u64(), end.u64()};
}

/// A number that does not fit into 32 bits is in an extra field.
bool take_zip64_numbers(std::string_view extra_fields, ZipEntry& entry) {
  ByteReader fields(extra_fields);
  std::string_view found;
  while (found.empty() && !fields.failed() && fields.remaining() > 0) {
    const uint16_t id = fields.u16();
    const std::string_view field = fields.bytes(fields.u16());
    if (id == kZip64ExtraId) found = field;
  }
  ByteReader numbers(found);
  for (uint64_t* number : {&entry.unpacked_bytes, &entry.packed_bytes, &entry.offset}) {
    if (*number == UINT32_MAX) *number = numbers.u64();
  }
  return !numbers.failed();
}

/// The offset of the result is still that of the local header.
Result<ZipEntry> parse_zip_entry(ByteReader& in) {
  if (in.bytes(4) != kZipEntryMagic) return malformed_zip();
  in.bytes(4);  // Versions.
  const uint16_t flags = in.u16();
  const uint16_t method = in.u16();
  in.bytes(4);  // The time of modification.
  ZipEntry entry{.is_deflated = method == kZipDeflated};
  entry.checksum = in.u32();
  entry.packed_bytes = in.u32();
  entry.unpacked_bytes = in.u32();
  const uint16_t name_bytes = in.u16();
  const uint16_t extra_bytes = in.u16();
  const uint16_t comment_bytes = in.u16();
  in.bytes(8);  // A disk and attributes.
  entry.offset = in.u32();
  in.bytes(name_bytes);
  const std::string_view extra_fields = in.bytes(extra_bytes);
  in.bytes(comment_bytes);
  if (in.failed() || !take_zip64_numbers(extra_fields, entry)) return malformed_zip();
  if ((flags & kZipEncryptedFlag) != 0) return unsupported_zip("is encrypted");
  if (method != kZipStored && method != kZipDeflated) {
    return unsupported_zip("uses another compression than deflate");
  }
  return entry;
}

/// The sizes in a local header are ignored, because streaming writers such as Go's leave them 0.
Status skip_local_header(env::File& file, uint64_t file_bytes, ZipEntry& entry) {
  const auto header = read_bytes(file, std::min(entry.offset, file_bytes), kZipLocalBytes);
  if (!header) return header.status();
  if (header->size() < kZipLocalBytes || !header->starts_with(kZipLocalMagic))
    return malformed_zip();
  ByteReader in(std::string_view(*header).substr(kZipLocalBytes - 4));
  const uint16_t name_bytes = in.u16();
  entry.offset += kZipLocalBytes + name_bytes + in.u16();
  const bool fits = entry.offset <= file_bytes && entry.packed_bytes <= file_bytes - entry.offset;
  return fits ? Status::ok() : malformed_zip();
}

}  // namespace

Result<std::vector<ZipEntry>> read_zip_directory(env::File& file, uint64_t file_bytes) {
  const Result<ZipDirectory> directory = find_zip_directory(file, file_bytes);
  if (!directory) return directory.status();
  if (directory->offset > file_bytes) return malformed_zip();
  if (directory->entries > kZipEntriesMax || directory->bytes > kZipDirectoryBytesMax) {
    return unsupported_zip("has too many entries");
  }
  const Result<std::string> bytes = read_bytes(file, directory->offset, directory->bytes);
  if (!bytes) return bytes.status();
  ByteReader in(*bytes);
  std::vector<ZipEntry> entries;
  while (entries.size() < directory->entries) {
    Result<ZipEntry> entry = parse_zip_entry(in);
    if (!entry) return entry.status();
    MR_RETURN_IF_ERROR(skip_local_header(file, file_bytes, *entry));
    entries.push_back(*entry);
  }
  return entries;
}

}  // namespace multiraft::etcd_snapshot
