#include "backup/store_snapshot.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/field_codec.h"
#include "etcd/snapshot/importer.h"
#include "etcd/snapshot/unpack.h"
#include "kv/stored_value.h"

namespace multiraft::backup {
namespace {

/// A store keeps its own revisions inside its rows, so any revision will do for the rows
/// themselves.
constexpr kv::Revision kImportedRowRevision(1);

bool has_either_format(std::string_view start) {
  return etcd_snapshot::has_etcd_format(start) || has_backup_format(start);
}

/// `reader` has read the file that `read_again` reads.
Result<StoreSnapshot> describe_backup(const std::string& path, const StateReader& reader,
                                      std::function<Status(StateReader&)> read_again) {
  const StateSummary summary = reader.summary();
  if (!summary.header.store) {
    return Status(StatusCode::kInvalidArgument,
                  path + " is the backup of a group that is not an etcd store");
  }
  const auto rows = [read = std::move(read_again)](const RecordSink& sink) {
    StateReader again(sink);
    return read(again);
  };
  StoreSnapshot snapshot{rows, summary.revision(), summary.header.store->settings};
  snapshot.is_incomplete = summary.header.store->restoring;
  return snapshot;
}

Result<StoreSnapshot> open_backup(const std::shared_ptr<env::File>& file, const std::string& path) {
  StateReader reader;
  MR_RETURN_IF_ERROR(read_open_file(*file, path, reader));
  return describe_backup(path, reader, [file, path](StateReader& again) {
    return read_open_file(*file, path, again);
  });
}

Result<StoreSnapshot> open_packed_backup(env::Environment& env, const std::string& path,
                                         const StoreSnapshotOptions& options) {
  const size_t slash = path.rfind('/');
  const bool is_bare = slash == std::string::npos;
  const std::string name = is_bare ? path : path.substr(slash + 1);
  const std::string directory = is_bare ? "." : path.substr(0, std::max<size_t>(slash, 1));
  const std::shared_ptr<storage::Storage> files =
      storage::with_packing(env, storage::open_directory(env, directory), {.key = options.key});
  StateReader reader;
  MR_RETURN_IF_ERROR(read_stored(*files, name, reader));
  return describe_backup(path, reader, [files, file = reader.as_file(name)](StateReader& again) {
    return read_file(*files, file, again);
  });
}

Result<StoreSnapshot> open_database(env::Environment& env, const std::shared_ptr<env::File>& file,
                                    const StoreSnapshotOptions& options) {
  auto opened = etcd_snapshot::Importer::open(
      env, *file, {options.temporary_directory, options.skips_hash_check});
  if (!opened) return opened.status();
  const std::shared_ptr<etcd_snapshot::Importer> importer = std::move(*opened);
  const etcd_snapshot::Contents& contents = importer->contents();
  if (contents.has_auth_enabled && !options.ignores_auth) {
    return Status(
        StatusCode::kConflict,
        "this etcd has authentication enabled, but a store does not enforce roles, so each of its "
        "clients could read and write all keys; to restore it anyway, add --ignore-auth");
  }
  const auto rows = [file, importer](const RecordSink& sink) {
    const kv::ValueHead head(kImportedRowRevision);
    std::string stored;
    return importer->for_each_row([&](std::string_view key, std::string_view row) {
      return sink({kv::Space::kData, key, stored.assign(head.view()).append(row)});
    });
  };
  StoreSnapshot snapshot{rows, kImportedRowRevision};
  snapshot.quota_bytes_min = contents.bytes_used + 1;
  snapshot.may_rely_on_auto_compaction = contents.may_rely_on_auto_compaction;
  if (!contents.settings.empty()) {
    registry::StoreRecord store;
    if (!decode_fields(contents.settings, store)) {
      return Status(StatusCode::kCorruption,
                    "the settings of the store are malformed; save a new snapshot");
    }
    snapshot.settings = store.settings;
    // A store that was full when it was saved may be restored as it was.
    snapshot.quota_bytes_min = std::min(snapshot.quota_bytes_min, store.settings.quota_bytes);
  }
  // Larger values show that the clients of an etcd rely on its --max-request-bytes.
  if (!snapshot.settings.chosen_limits &&
      contents.largest_value_bytes > registry::RequestLimits().max_request_bytes) {
    snapshot.request_bytes_min = contents.largest_value_bytes;
  }
  if (contents.keys_without_lease > 0) {
    snapshot.warning =
        std::to_string(contents.keys_without_lease) +
        " keys name a lease that the snapshot does not contain, and will never expire";
  }
  return snapshot;
}

}  // namespace

Result<StoreSnapshot> open_store_snapshot(env::Environment& env, const std::string& path,
                                          const StoreSnapshotOptions& options) {
  const auto with_path = [&path](const Status& error) {
    return Status(error.code(), path + ": " + error.message());
  };
  auto opened = env.file_system().open(path, env::OpenMode::kRead);
  if (!opened) return opened.status();
  auto unpacked = etcd_snapshot::unpack(
      env, std::move(*opened),
      {options.temporary_directory, etcd_snapshot::kFileBytesMax, has_either_format});
  if (!unpacked) return with_path(unpacked.status());
  const std::shared_ptr<env::File> file = std::move(*unpacked);
  std::array<char, etcd_snapshot::UnpackOptions::kStartBytes> start{};
  const Result<size_t> bytes = file->read_at(0, start);
  if (!bytes) return bytes.status();
  const std::string_view first(start.data(), *bytes);
  if (options.key || !has_either_format(first)) return open_packed_backup(env, path, options);
  if (has_backup_format(first)) return open_backup(file, path);
  Result<StoreSnapshot> snapshot = open_database(env, file, options);
  if (!snapshot) return with_path(snapshot.status());
  return snapshot;
}

}  // namespace multiraft::backup
