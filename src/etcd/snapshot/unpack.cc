#include "etcd/snapshot/unpack.h"

#include <absl/cleanup/cleanup.h>
#include <absl/functional/function_ref.h>
#include <absl/strings/str_cat.h>

#define ZLIB_CONST
#include <zlib.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/limits.h"
#include "env/unnamed_file.h"
#include "etcd/snapshot/bolt_reader.h"
#include "etcd/snapshot/zip_directory.h"

namespace multiraft::etcd_snapshot {
namespace {

constexpr size_t kUnpackPieceBytes = 64 * limits::kKiB;

/// The signatures and names of compressions that are only recognized.
constexpr std::pair<std::string_view, std::string_view> kOtherCompressions[] = {
    {"\x28\xb5\x2f\xfd", "zstd"}, {"\3757zXZ", "xz"}, {"BZh", "bzip2"}};

/// The packed bytes of one file: all of a gzip file, or an entry of a zip archive.
struct Packed {
  env::File& file;
  uint64_t offset = 0;
  uint64_t end = 0;
  std::optional<ZipEntry> zip = {};

  /// The next piece, which is empty at the end.
  Result<std::string> read() {
    Result<std::string> piece =
        read_bytes(file, offset, std::min<uint64_t>(kUnpackPieceBytes, end - offset));
    if (piece) offset += piece->size();
    return piece;
  }
};

/// Returns false to stop early.
using TakePiece = absl::FunctionRef<bool(std::string_view)>;

Status copy_pieces(Packed packed, TakePiece take) {
  while (true) {
    const Result<std::string> piece = packed.read();
    if (!piece || piece->empty() || !take(*piece)) return piece.status();
  }
}

Status inflate_pieces(Packed packed, TakePiece take) {
  constexpr int kGzipHeader = 16;
  z_stream stream{};
  int state = inflateInit2(&stream, packed.zip ? -MAX_WBITS : kGzipHeader + MAX_WBITS);
  MR_ASSERT_MSG(state == Z_OK, "zlib has no memory");
  const absl::Cleanup release = [&stream] { inflateEnd(&stream); };
  std::string input;
  std::string output(kUnpackPieceBytes, '\0');
  while (true) {
    if (stream.avail_in == 0) {
      Result<std::string> piece = packed.read();
      if (!piece) return piece.status();
      input = std::move(*piece);
      stream.next_in = reinterpret_cast<const Bytef*>(input.data());
      stream.avail_in = static_cast<uInt>(input.size());
    }
    if (state == Z_STREAM_END) {
      if (stream.avail_in == 0 || packed.zip) return Status::ok();
      inflateReset(&stream);  // Parallel compressors write several members into one gzip file.
    }
    stream.next_out = reinterpret_cast<Bytef*>(output.data());
    stream.avail_out = static_cast<uInt>(output.size());
    state = inflate(&stream, Z_NO_FLUSH);
    if (state == Z_BUF_ERROR) return damaged("its compressed data is truncated");
    if (state != Z_OK && state != Z_STREAM_END) return damaged("its compressed data is not valid");
    if (!take({output.data(), output.size() - stream.avail_out})) return Status::ok();
  }
}

Status for_each_piece(const Packed& packed, TakePiece take) {
  return packed.zip && !packed.zip->is_deflated ? copy_pieces(packed, take)
                                                : inflate_pieces(packed, take);
}

/// Looks only at the start of each file, so that other files take neither time nor disk space.
Result<const Packed*> find_snapshot(const std::vector<Packed>& files,
                                    const UnpackOptions& options) {
  const Packed* found = nullptr;
  for (const Packed& packed : files) {
    std::string start;
    MR_RETURN_IF_ERROR(for_each_piece(packed, [&start](std::string_view piece) {
      start.append(piece.substr(0, UnpackOptions::kStartBytes - start.size()));
      return start.size() < UnpackOptions::kStartBytes;
    }));
    if (!options.is_snapshot(start)) continue;
    if (found != nullptr) {
      return Status(StatusCode::kInvalidArgument,
                    "the zip archive contains several snapshots; extract the one to restore");
    }
    found = &packed;
  }
  if (found != nullptr) return found;
  return Status(StatusCode::kInvalidArgument,
                "the compressed file contains no snapshot; if the snapshot is inside another "
                "archive, such as a tar file, extract it first");
}

Result<std::unique_ptr<env::File>> extract(env::Environment& env, const Packed& packed,
                                           const UnpackOptions& options) {
  const auto cannot_write = [&options](const Status& error) {
    return Status(
        StatusCode::kIoError,
        absl::StrCat("cannot unpack the snapshot in ", options.temporary_directory, ": ",
                     error.message(), "; set TMPDIR to a directory with enough free space"));
  };
  auto file = env::create_unnamed_file(env, options.temporary_directory);
  if (!file) return cannot_write(file.status());
  Status written;
  uint64_t bytes = 0;
  uLong checksum = 0;
  MR_RETURN_IF_ERROR(for_each_piece(packed, [&](std::string_view piece) {
    if (piece.empty()) return true;
    const uint64_t offset = std::exchange(bytes, bytes + piece.size());
    // A header can claim any size, so the limit applies to the bytes as they appear.
    if (bytes > options.bytes_max) return false;
    if (packed.zip)
      checksum = crc32_z(checksum, reinterpret_cast<const Bytef*>(piece.data()), piece.size());
    const std::string_view parts[] = {piece};
    written = (*file)->write_at(offset, parts);
    return written.is_ok();
  }));
  if (!written) return cannot_write(written);
  if (bytes > options.bytes_max) {
    return Status(StatusCode::kTooLarge,
                  absl::StrCat("the unpacked snapshot exceeds the limit of ", options.bytes_max,
                               " bytes; compact and defragment etcd, and save a new snapshot"));
  }
  // For gzip, zlib has made this check.
  if (packed.zip && (bytes != packed.zip->unpacked_bytes || checksum != packed.zip->checksum)) {
    return damaged("the checksum in its zip archive does not match");
  }
  return file;
}

}  // namespace

Result<std::unique_ptr<env::File>> unpack(env::Environment& env, std::unique_ptr<env::File> file,
                                          const UnpackOptions& options) {
  const Result<std::string> start = read_bytes(*file, 0, UnpackOptions::kStartBytes);
  if (!start) return start.status();
  const Result<uint64_t> size = file->size();
  if (!size) return size.status();
  for (const auto& [signature, name] : kOtherCompressions) {
    if (!start->starts_with(signature)) continue;
    return Status(StatusCode::kUnsupported,
                  "the file is compressed with " + std::string(name) +
                      ", but only gzip and zip are supported; decompress it first");
  }
  std::vector<Packed> files;
  if (start->starts_with("\x1f\x8b")) {
    files.push_back({*file, 0, *size});
  } else if (start->starts_with("PK")) {
    const Result<std::vector<ZipEntry>> entries = read_zip_directory(*file, *size);
    if (!entries) return entries.status();
    for (const ZipEntry& entry : *entries) {
      if (entry.packed_bytes == 0) continue;  // For example, a directory.
      files.push_back({*file, entry.offset, entry.offset + entry.packed_bytes, entry});
    }
  } else {
    return file;
  }
  const Result<const Packed*> snapshot = find_snapshot(files, options);
  if (!snapshot) return snapshot.status();
  return extract(env, **snapshot, options);
}

}  // namespace multiraft::etcd_snapshot
