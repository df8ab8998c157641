#include "cluster/recovery/set_aside_store.h"

#include <utility>

#include "base/field_codec.h"
#include "base/limits.h"

namespace multiraft::cluster {
namespace {

constexpr uint8_t kLabelVersion = 1;
constexpr size_t kSetAsideCopiesMax = 2 * limits::kGroupsMax;

class CopyReader final : public SnapshotReader {
 public:
  explicit CopyReader(std::unique_ptr<host::SnapshotFileReader> file) : file_(std::move(file)) {}

  LogIndex applied_index() const override { return file_->header().snapshot.index; }
  Term applied_term() const override { return file_->header().snapshot.term; }
  Status next(size_t, std::string& chunk) override { return file_->next(chunk); }

 private:
  const std::unique_ptr<host::SnapshotFileReader> file_;
};

}  // namespace

std::string encode_label(const CopyLabel& label) {
  return encode_fields(kLabelVersion, label.is_remnant, label.saved_ms, label.version, label.start,
                       label.end, label.store);
}

Result<CopyLabel> decode_label(std::string_view bytes) {
  uint8_t format = 0;
  CopyLabel label;
  const bool is_whole = decode_fields(bytes, format, label.is_remnant, label.saved_ms,
                                      label.version, label.start, label.end, label.store);
  if (is_whole && format == kLabelVersion) return label;
  if (format > kLabelVersion) {
    return Status(StatusCode::kUnsupported, "a newer version of multiraft has written this copy");
  }
  return Status(StatusCode::kCorruption, "the label of the copy is malformed");
}

std::string SetAsideCopy::id() const {
  return to_string(group) + "-" + std::to_string(replica.serial()) +
         (label.is_remnant ? "-v" + std::to_string(label.version) : "");
}

Status SetAsideStore::load() {
  const Result<bool> exists = fs_.exists(directory_);
  if (!exists || !*exists) return exists.status();
  MR_RETURN_IF_ERROR(host::remove_temporary_snapshots(fs_, directory_));
  const auto names = fs_.list(directory_);
  if (!names) return names.status();
  const MutexLock lock(mutex_);
  for (const std::string& name : *names) {
    if (name.find_first_not_of("0123456789-v") == std::string::npos) ids_.insert(name);
  }
  return Status::ok();
}

size_t SetAsideStore::count() const {
  const MutexLock lock(mutex_);
  return ids_.size();
}

std::vector<std::string> SetAsideStore::ids_after(const std::string& after, size_t limit) const {
  std::vector<std::string> ids;
  const MutexLock lock(mutex_);
  for (auto at = ids_.upper_bound(after); at != ids_.end() && ids.size() < limit; ++at) {
    ids.push_back(*at);
  }
  return ids;
}

std::vector<std::string> SetAsideStore::remnant_ids() const {
  std::vector<std::string> ids;
  const MutexLock lock(mutex_);
  for (const std::string& id : ids_) {
    if (id.find('v') != std::string::npos) ids.push_back(id);
  }
  return ids;
}

Result<std::unique_ptr<host::SnapshotFileWriter>> SetAsideStore::begin(const SetAsideCopy& copy) {
  if (count() >= kSetAsideCopiesMax) {
    return Status(StatusCode::kNoSpace, "this node has reached its limit of " +
                                            std::to_string(kSetAsideCopiesMax) + " copies");
  }
  MR_RETURN_IF_ERROR(fs_.create_directories(directory_));
  MR_RETURN_IF_ERROR(fs_.sync_directory(state_dir_));
  host::SnapshotFileHeader header{copy.group, copy.replica, {}};
  header.snapshot.index = copy.index;
  header.snapshot.term = copy.term;
  auto file = host::SnapshotFileWriter::create(fs_, directory_ + "/" + copy.id(), header);
  if (file) MR_RETURN_IF_ERROR((*file)->append(encode_label(copy.label)));
  return file;
}

Status SetAsideStore::finish(const SetAsideCopy& copy, host::SnapshotFileWriter& file) {
  MR_RETURN_IF_ERROR(file.finish());
  const MutexLock lock(mutex_);
  ids_.insert(copy.id());
  return Status::ok();
}

Result<std::string> SetAsideStore::path_of(const std::string& id) const {
  const MutexLock lock(mutex_);
  if (ids_.contains(id)) return directory_ + "/" + id;
  return Status(StatusCode::kNotFound,
                "the node has no copy with this id: multiraftctl set-aside list shows the ids");
}

Result<SetAsideStore::Opened> SetAsideStore::open(const std::string& id) const {
  const Result<std::string> path = path_of(id);
  if (!path) return path.status();
  const auto raw = fs_.open(*path, env::OpenMode::kRead);
  if (!raw) return raw.status();
  const Result<uint64_t> bytes = (*raw)->size();
  if (!bytes) return bytes.status();
  auto file = host::SnapshotFileReader::open(fs_, *path);
  if (!file) return file.status();
  std::string chunk;
  MR_RETURN_IF_ERROR((*file)->next(chunk));
  const Result<CopyLabel> label = decode_label(chunk);
  if (!label) return Status(label.status().code(), *path + ": " + label.status().message());
  const host::SnapshotFileHeader header = (*file)->header();
  return Opened{
      {header.group, header.replica, header.snapshot.index, header.snapshot.term, *label, *bytes},
      std::make_unique<CopyReader>(std::move(*file))};
}

Status SetAsideStore::remove(const std::string& id) {
  const Result<std::string> path = path_of(id);
  if (!path) return path.status();
  // An operator may have moved the file away.
  if (Status removed = fs_.remove(*path); removed.code() != StatusCode::kNotFound) {
    MR_RETURN_IF_ERROR(removed);
    MR_RETURN_IF_ERROR(fs_.sync_directory(directory_));
  }
  const MutexLock lock(mutex_);
  ids_.erase(id);
  return Status::ok();
}

}  // namespace multiraft::cluster
