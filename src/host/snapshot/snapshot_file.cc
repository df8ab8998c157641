#include "host/snapshot/snapshot_file.h"

#include <array>

#include "base/crc32c.h"
#include "base/field_codec.h"
#include "base/limits.h"
#include "raft/encoding.h"

namespace multiraft::host {
namespace {

constexpr uint64_t kMagic = 0x50414e5354464d52;  // "RMFTSNAP"
constexpr uint32_t kVersion = 2;
constexpr size_t kCheckedBytes = 8 + 4 + 4;              // magic, version, body length
constexpr size_t kFixedHeaderBytes = kCheckedBytes + 4;  // checksum of these and of the body
constexpr size_t kChunkHeaderBytes = 8;                  // length, checksum
constexpr size_t kHeaderBodyBytesMax = limits::kMiB;
/// A chunk may hold a whole record of a state machine, so it must have space for the largest value.
constexpr size_t kChunkBytesMax = 2 * limits::kProposalBytesMax;
/// Synced at a time. The sync of a large file at its end would take long, and delay those of the
/// log.
constexpr uint64_t kBytesPerSync = 16 * limits::kMiB;
constexpr std::string_view kTemporarySuffix = ".tmp";

}  // namespace

std::string directory_of(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "." : path.substr(0, slash);
}

Result<std::unique_ptr<SnapshotFileWriter>> SnapshotFileWriter::create(
    env::FileSystem& fs, std::string path, const std::string& temporary,
    const SnapshotFileHeader& header) {
  std::string name = temporary + std::string(kTemporarySuffix);
  auto file = fs.open(name, env::OpenMode::kCreate);
  if (!file) return file.status();
  std::unique_ptr<SnapshotFileWriter> writer(
      new SnapshotFileWriter(fs, std::move(path), std::move(name), std::move(*file)));
  MR_RETURN_IF_ERROR(writer->file_->truncate(0));
  std::string body = encode_fields(header.group, header.replica);
  ByteWriter out(body);
  raft::encode(header.snapshot, out);
  const std::string head = encode_fields(kMagic, kVersion, static_cast<uint32_t>(body.size()));
  MR_RETURN_IF_ERROR(writer->write(head + encode_fields(crc32c(body, crc32c(head))), body));
  return writer;
}

SnapshotFileWriter::~SnapshotFileWriter() {
  if (finished_) return;
  file_.reset();
  // If this fails the next start deletes the file.
  (void)fs_.remove(temporary_);
}

Status SnapshotFileWriter::write(std::string_view head, std::string_view body) {
  const std::array<std::string_view, 2> parts{head, body};
  MR_RETURN_IF_ERROR(file_->write_at(offset_, parts));
  offset_ += head.size() + body.size();
  return Status::ok();
}

Status SnapshotFileWriter::append(std::string_view chunk) {
  if (chunk.empty()) return Status::ok();
  if (chunk.size() > kChunkBytesMax) {
    return Status(StatusCode::kTooLarge, "snapshot chunk of " + std::to_string(chunk.size()) +
                                             " bytes is above the limit");
  }
  const std::string head = encode_fields(static_cast<uint32_t>(chunk.size()), crc32c(chunk));
  MR_RETURN_IF_ERROR(write(head, chunk));
  ++chunks_;
  bytes_ += chunk.size();
  if (offset_ - synced_ < kBytesPerSync) return Status::ok();
  synced_ = offset_;
  return file_->sync_data();
}

Status SnapshotFileWriter::finish() {
  // The trailer: a chunk of length 0, followed by the totals.
  const std::string totals = encode_fields(chunks_, bytes_);
  MR_RETURN_IF_ERROR(write(encode_fields(uint32_t{0}, crc32c(totals)), totals));
  MR_RETURN_IF_ERROR(file_->sync_all());
  file_.reset();
  MR_RETURN_IF_ERROR(fs_.rename(temporary_, path_));
  finished_ = true;
  return fs_.sync_directory(directory_of(path_));
}

Result<std::unique_ptr<SnapshotFileReader>> SnapshotFileReader::open(env::FileSystem& fs,
                                                                     const std::string& path) {
  auto file = fs.open(path, env::OpenMode::kRead);
  if (!file) return file.status();
  std::unique_ptr<SnapshotFileReader> reader(new SnapshotFileReader(std::move(*file)));
  MR_RETURN_IF_ERROR(reader->read_header());
  return reader;
}

Status SnapshotFileReader::corrupt(std::string_view what) const {
  return Status(StatusCode::kCorruption,
                file_->path() + ": offset " + std::to_string(offset_) + ": " + std::string(what));
}

Status SnapshotFileReader::read(size_t size, std::string& out) {
  out.resize(size);
  auto got = file_->read_at(offset_, out);
  if (!got) return got.status();
  if (*got != size) return corrupt("the snapshot ends too early");
  offset_ += size;
  return Status::ok();
}

Status SnapshotFileReader::read_header() {
  std::string fixed;
  MR_RETURN_IF_ERROR(read(kFixedHeaderBytes, fixed));
  ByteReader head(fixed);
  if (head.u64() != kMagic) return corrupt("not a snapshot file");
  const uint32_t version = head.u32();
  const size_t body_bytes = head.u32();
  const uint32_t checksum = head.u32();
  if (body_bytes > kHeaderBodyBytesMax) return corrupt("the header is too long");
  std::string body;
  MR_RETURN_IF_ERROR(read(body_bytes, body));
  if (crc32c(body, crc32c(std::string_view(fixed).substr(0, kCheckedBytes))) != checksum) {
    return corrupt("the header's checksum does not match");
  }
  if (version > kVersion) {
    return Status(StatusCode::kUnsupported,
                  file_->path() +
                      ": a newer version of multiraft has written it (snapshot version " +
                      std::to_string(version) + ", and this binary supports " +
                      std::to_string(kVersion) + "): start the node with that version");
  }
  if (version != kVersion) {
    return corrupt("snapshot version " + std::to_string(version) + " is not known");
  }
  ByteReader in(body);
  FieldDecoder{in}(header_.group, header_.replica);
  if (!raft::decode(in, header_.snapshot) || !in.complete()) return corrupt("malformed header");
  return Status::ok();
}

Status SnapshotFileReader::next(std::string& chunk) {
  std::string head;
  MR_RETURN_IF_ERROR(read(kChunkHeaderBytes, head));
  ByteReader in(head);
  const size_t size = in.u32();
  const uint32_t checksum = in.u32();
  if (size > kChunkBytesMax) return corrupt("a chunk is too long");
  const size_t body_bytes = size == 0 ? 16 : size;
  MR_RETURN_IF_ERROR(read(body_bytes, chunk));
  if (crc32c(chunk) != checksum) return corrupt("a chunk's checksum does not match");
  if (size == 0) {
    if (chunk != encode_fields(chunks_, bytes_)) return corrupt("chunks are missing");
    auto file_bytes = file_->size();
    if (!file_bytes) return file_bytes.status();
    if (*file_bytes != offset_) return corrupt("there is unexpected data after the end");
    chunk.clear();
    return Status::ok();
  }
  ++chunks_;
  bytes_ += size;
  return Status::ok();
}

Status remove_temporary_snapshots(env::FileSystem& fs, const std::string& directory) {
  auto names = fs.list(directory);
  if (!names) return names.status();
  for (const std::string& name : *names) {
    if (name.ends_with(kTemporarySuffix)) {
      MR_RETURN_IF_ERROR(fs.remove(directory + "/" + name));
    }
  }
  return Status::ok();
}

}  // namespace multiraft::host
