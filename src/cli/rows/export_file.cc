#include "cli/rows/export_file.h"

#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "base/crc32c.h"
#include "env/check_close.h"
#include "env/posix/posix_env.h"

namespace multiraft::cli {
namespace {

constexpr std::string_view kSourceStart = "multiraftctl export of ";
constexpr std::string_view kSnapshotStart = "&snapshot=";

bool is_source_mark(std::string_view text) { return text.starts_with(kSourceStart); }

bool file_exists(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

bool begins_like_export(std::string_view first, RowFormat format) {
  const std::string_view usual = format == RowFormat::kCsv ? csv_header() : R"({"key)";
  return usual.starts_with(first.substr(0, usual.size()));
}

/// Reads the file of an export that may have ended anywhere, even within a character.
Result<Exported> read_exported(std::FILE* file, RowFormat format, const std::string& prefix) {
  const Result<std::string> first = bytes_of_file(file)();
  if (!first) return first.status();
  if (!begins_like_export(*first, format)) {
    return Status(StatusCode::kInvalidArgument, "line 1 is not from such an export");
  }
  std::rewind(file);
  LineReader lines(bytes_of_file(file), "UTF-8");
  const auto reader = RowReader::create(format, lines);
  for (Exported done;;) {
    auto row = reader->next();
    if (!lines.was_complete()) return done;
    const bool fits = row && *row && (*row)->key > done.last_key && (*row)->key.starts_with(prefix);
    if (!fits) {
      return Status(StatusCode::kInvalidArgument, "line " + std::to_string(reader->line) +
                                                      " is not from such an export" +
                                                      (row ? "" : ": " + row.status().message()));
    }
    const uint32_t checksum = row_checksum((*row)->key, (*row)->value, done.checksum);
    done = {done.keys + 1, lines.offset(), std::move((*row)->key), checksum};
  }
}

Status export_file_error(const std::string& path) {
  return {StatusCode::kIoError, file_error(path)};
}

/// Opens the file and locks it, so that two exports never write to the same one.
Result<File> open_for_export(const std::string& path, const char* mode) {
  File file(std::fopen(path.c_str(), mode));
  if (!file) return export_file_error(path);
  if (flock(fileno(file.get()), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return Status(StatusCode::kConflict, "another export is writing to " + path);
  }
  return file;
}

bool ends_with_whole_row(std::FILE* file, const Exported& done) {
  struct stat status {};
  if (fstat(fileno(file), &status) != 0) return false;
  const auto size = static_cast<uint64_t>(status.st_size);
  return size == done.bytes || (done.keys == 0 && size == csv_header().size());
}

}  // namespace

uint32_t row_checksum(std::string_view key, std::string_view value, uint32_t before) {
  const std::string sizes = std::to_string(key.size()) + " " + std::to_string(value.size());
  return crc32c(value, crc32c(key, crc32c(sizes, before)));
}

ExportFile::ExportFile(std::string path, RowFormat format, const std::string& keyspace,
                       std::string prefix, const std::string& snapshot_id)
    : path_(std::move(path)),
      partial_(path_ + std::string(kPartialSuffix)),
      format_(format),
      prefix_(std::move(prefix)),
      source_(std::string(kSourceStart) + keyspace +
              "/kv?prefix=" + client::percent_encode(prefix_)),
      snapshot_(snapshot_id.empty()
                    ? ""
                    : std::string(kSnapshotStart) + client::percent_encode(snapshot_id)),
      mark_(partial_ + ".source", is_source_mark) {}

Status ExportFile::create() {
  if (file_exists(path_)) {
    return {StatusCode::kAlreadyExists, path_ + " exists: remove it, or choose another name"};
  }
  Result<File> earlier = File();  // It stays locked until it is replaced.
  if (file_exists(partial_)) {
    earlier = open_for_export(partial_, "r+be");
    if (!earlier) return earlier.status();
    const Result<std::string> first = bytes_of_file(earlier->get())();
    if (!first || !(begins_like_export(*first, RowFormat::kCsv) ||
                    begins_like_export(*first, RowFormat::kJsonLines))) {
      return {StatusCode::kAlreadyExists,
              partial_ + " exists and is not an export: move it, or choose another name"};
    }
    unlink(partial_.c_str());
  }
  Result<File> file = open_for_export(partial_, "wbxe");
  if (!file) return file.status();
  file_ = std::move(*file);
  mark_.write(source_ + snapshot_);
  return Status::ok();
}

Result<ExportFile::Origin> ExportFile::reopen(Exported& done) {
  // An export of 0.2.0 has its final name from the start.
  opened_ = file_exists(path_) ? path_ : partial_;
  if (!file_exists(opened_)) {
    MR_RETURN_IF_ERROR(create());
    return Origin::kSameSource;
  }
  if (opened_ == path_ && file_exists(partial_)) {
    return Status(StatusCode::kAlreadyExists,
                  "both " + path_ + " and " + partial_ + " exist: remove one of them");
  }
  Result<File> file = open_for_export(opened_, "r+be");
  if (!file) return file.status();
  file_ = std::move(*file);
  const std::optional<std::string> source = opened_ == partial_ ? mark_.read() : std::nullopt;
  if (source && source->substr(0, source->find(kSnapshotStart)) != source_) {
    return Status(StatusCode::kInvalidArgument,
                  partial_ + " was begun with another prefix or group (" +
                      source->substr(kSourceStart.size(), 200) +
                      "): use the same ones, or leave out --continue");
  }
  Result<Exported> found = read_exported(file_.get(), format_, prefix_);
  if (!found) return Status(found.status().code(), opened_ + ": " + found.status().message());
  done = std::move(*found);
  if (opened_ == path_ && ends_with_whole_row(file_.get(), done)) return Origin::kMaybeFinished;
  if (!snapshot_.empty() && source == source_ + snapshot_) return Origin::kSameSnapshot;
  return source || done.keys == 0 ? Origin::kSameSource : Origin::kUnknownSource;
}

Status ExportFile::resume(const Exported& done) {
  const auto end = static_cast<off_t>(done.bytes);
  if (std::rename(opened_.c_str(), partial_.c_str()) != 0 ||
      ftruncate(fileno(file_.get()), end) != 0 || fseeko(file_.get(), end, SEEK_SET) != 0) {
    return export_file_error(opened_);
  }
  mark_.write(source_ + snapshot_);
  return Status::ok();
}

void ExportFile::discard() {
  mark_.remove();
  unlink(partial_.c_str());
}

Status ExportFile::publish() {
  if (fsync(fileno(file_.get())) != 0) return export_file_error(partial_);
  MR_RETURN_IF_ERROR(env::check_close(fileno(file_.get()), partial_));
  if (file_exists(path_)) {
    return {StatusCode::kAlreadyExists, path_ + " was created during the export: remove it"};
  }
  const std::unique_ptr<env::Environment> env = env::make_posix_environment();
  MR_RETURN_IF_ERROR(env->file_system().rename(partial_, path_));
  mark_.remove();
  // A directory that may be written but not read cannot be synced. The export is whole anyway.
  const size_t slash = path_.rfind('/');
  (void)env->file_system().sync_directory(slash == path_.npos ? "." : path_.substr(0, slash + 1));
  return Status::ok();
}

}  // namespace multiraft::cli
