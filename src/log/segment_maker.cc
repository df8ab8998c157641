#include "log/segment_maker.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"

namespace multiraft::log {
namespace {

/// Writes and syncs zeros in pieces. A whole segment of unwritten pages at once would delay the
/// syncs of the segment in use.
constexpr uint64_t kZeroBytes = 512 * 1024;

}  // namespace

Result<std::shared_ptr<SegmentFile>> SegmentMaker::prepare(uint64_t id, Need need) {
  if (!unmarked_ || unmarked_->header.id != id) {
    auto made = make_segment(id, need);
    if (!made) return made;
    unmarked_ = std::move(*made);
  }
  // No batch may go into a segment whose absence would not be noticed.
  MR_RETURN_IF_ERROR(end_.move_to(id));
  return std::exchange(unmarked_, nullptr);
}

Result<std::shared_ptr<SegmentFile>> SegmentMaker::make_segment(uint64_t id, Need need) {
  Result<std::string> source = recycled_file();
  if (source && source->empty()) source = zeroed_file(id, need);
  if (!source) return source.status();
  if (const Status named = name_segment(*source, id); !named) {
    // On copy-on-write file systems even the header needs space. The file is kept for the next
    // attempt, because nothing else would use or delete it before a restart.
    if (named.code() == StatusCode::kNoSpace) MR_COVERAGE("log.no_space_for_a_segment_header");
    spares_.push_back(*source);
    return named;
  }
  env::FileSystem& files = env_.file_system();
  MR_RETURN_IF_ERROR(files.sync_directory(directory_));
  auto segment = open(files, path(segment_file_name(id)));
  if (segment && direct_) MR_RETURN_IF_ERROR(open_directly(files, **segment));
  return segment;
}

Status SegmentMaker::name_segment(const std::string& source, uint64_t id) {
  env::FileSystem& files = env_.file_system();
  auto file = files.open(path(source), env::OpenMode::kReadWrite);
  if (!file) return file.status();
  const SegmentHeader header{id, log_id_, env_.random_u64(), segment_bytes_};
  std::string block(kBlockBytes, '\0');
  encode(header, block.data());
  const std::string_view parts[] = {block};
  MR_RETURN_IF_ERROR((*file)->write_at(0, parts));
  MR_RETURN_IF_ERROR((*file)->sync_all());
  file->reset();
  // Only now does the file get the name of a segment.
  return files.rename(path(source), path(segment_file_name(id)));
}

Result<std::string> SegmentMaker::recycled_file() {
  env::FileSystem& files = env_.file_system();
  while (!spares_.empty()) {
    std::string name = std::move(spares_.back());
    spares_.pop_back();
    auto file = files.open(path(name), env::OpenMode::kReadWrite);
    if (file) {
      Result<uint64_t> size = (*file)->size();
      if (size && *size == segment_bytes_) {
        MR_COVERAGE("log.segment_recycled");
        return name;
      }
    }
    MR_RETURN_IF_ERROR(files.remove(path(name)));  // Has another segment size.
  }
  return std::string();
}

Result<std::string> SegmentMaker::zeroed_file(uint64_t id, Need need) {
  env::FileSystem& files = env_.file_system();
  const std::string name = segment_file_name(id) + std::string(kNewSuffix);
  auto make = [&]() -> Status {
    // The attempt must not use space, not even for a moment, that others need.
    auto space = files.space(directory_);
    const uint64_t headroom = need == Need::kNow ? segment_bytes_ / 8 : segment_bytes_;
    if (space && space->free_bytes < segment_bytes_ + headroom) {
      return {StatusCode::kNoSpace, path(name) + ": no disk space for a segment of " +
                                        std::to_string(segment_bytes_) + " bytes"};
    }
    // Use direct I/O if possible, so that zeros do not fill the page cache.
    auto file = files.open(path(name), env::OpenMode::kCreate, direct_);
    if (!file) return file.status();
    for (uint64_t at = 0; at < segment_bytes_; at += kZeroBytes) {
      MR_RETURN_IF_ERROR((*file)->zero(at, std::min(kZeroBytes, segment_bytes_ - at)));
      MR_RETURN_IF_ERROR((*file)->sync_data());
    }
    return Status::ok();
  };
  Status made = make();
  if (made) return name;
  // Free what was allocated: the disk is probably full, and others need the space.
  Status removed = files.remove(path(name));
  (void)removed;
  return made;
}

Status SegmentMaker::retire(uint64_t id, bool wanted, uint64_t room) {
  env::FileSystem& files = env_.file_system();
  const std::string name = segment_file_name(id);
  if (spares_.size() >= std::max<uint64_t>(std::min<uint64_t>(spares_max_, room), wanted ? 1 : 0)) {
    MR_RETURN_IF_ERROR(files.remove(path(name)));
    return files.sync_directory(directory_);
  }
  const std::string spare = name + std::string(kSpareSuffix);
  MR_RETURN_IF_ERROR(files.rename(path(name), path(spare)));
  // Sync the removal of the old name before the file gets a new header. Otherwise a crash could
  // restore a segment whose header contradicts its name.
  MR_RETURN_IF_ERROR(files.sync_directory(directory_));
  spares_.push_back(spare);
  return Status::ok();
}

Result<std::shared_ptr<SegmentFile>> SegmentMaker::open(env::FileSystem& files,
                                                        const std::string& path) {
  auto segment = std::make_shared<SegmentFile>();
  auto file = files.open(path, env::OpenMode::kReadWrite);
  if (!file) return file.status();
  segment->file = std::move(*file);
  std::string block(kBlockBytes, '\0');
  Result<size_t> read = segment->file->read_at(0, block);
  if (!read) return read.status();
  block.resize(*read);
  if (const auto version = version_of_segment(block); version && *version != kFormatVersion) {
    return Status(StatusCode::kUnsupported,
                  path + ": the log has format " + std::to_string(*version) +
                      ", but this binary reads format " + std::to_string(kFormatVersion) +
                      ". Nothing is damaged: start the version that wrote it. To change the "
                      "format, make a backup with that version and restore it with this one");
  }
  if (!decode(block, segment->header)) {
    return Status(StatusCode::kCorruption, path + ": damage at offset 0 in the segment header");
  }
  return segment;
}

Status SegmentMaker::restore_size(SegmentFile& segment) {
  Result<uint64_t> size = segment.file->size();
  if (!size) return size.status();
  if (*size >= segment.header.bytes) return Status::ok();
  MR_RETURN_IF_ERROR(segment.file->truncate(segment.header.bytes));
  return segment.file->sync_all();
}

Status SegmentMaker::open_directly(env::FileSystem& files, SegmentFile& segment) {
  auto file = files.open(segment.file->path(), env::OpenMode::kReadWrite, true);
  if (!file) return file.status();
  segment.direct = std::move(*file);
  return Status::ok();
}

}  // namespace multiraft::log
