#include "backup/store_snapshot.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "etcd_snapshot/importer.h"
#include "kv/stored_value.h"

namespace multiraft::backup {
namespace {

/// A store keeps its own revisions inside its rows, so any revision will do for the rows
/// themselves.
constexpr kv::Revision kImportedRowRevision(1);

Result<StoreSnapshot> open_backup(env::FileSystem& fs, const std::string& path) {
  StateReader reader;
  MR_RETURN_IF_ERROR(read_path(fs, path, reader).status());
  const StateSummary summary = reader.summary();
  if (!summary.header.store) {
    return Status(StatusCode::kInvalidArgument,
                  path + " is the backup of a group that is not an etcd store");
  }
  StoreSnapshot snapshot{rows_of_backup(fs, path), summary.revision(),
                         summary.header.store->settings};
  if (summary.header.store->restoring) {
    snapshot.warning =
        "the store was saved during its own restore, so keys may be missing; restore the original "
        "file instead if you still have it";
  }
  return snapshot;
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
  if (contents.keys_without_lease > 0) {
    snapshot.warning =
        std::to_string(contents.keys_without_lease) +
        " keys name a lease that the snapshot does not contain, and will never expire";
  }
  return snapshot;
}

}  // namespace

RowSource rows_of_backup(env::FileSystem& fs, std::string path) {
  return [&fs, path = std::move(path)](const RecordSink& sink) {
    StateReader reader(sink);
    return read_path(fs, path, reader).status();
  };
}

Result<StoreSnapshot> open_store_snapshot(env::Environment& env, const std::string& path,
                                          const StoreSnapshotOptions& options) {
  auto file = env.file_system().open(path, env::OpenMode::kRead);
  if (!file) return file.status();
  const Result<bool> is_database = etcd_snapshot::has_etcd_format(**file);
  if (!is_database) return is_database.status();
  if (!*is_database) return open_backup(env.file_system(), path);
  Result<StoreSnapshot> snapshot = open_database(env, std::move(*file), options);
  if (snapshot) return snapshot;
  return Status(snapshot.status().code(), path + ": " + snapshot.status().message());
}

}  // namespace multiraft::backup
