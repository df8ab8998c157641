#include "backup/source.h"

#include <utility>

#include "registry/types.h"

namespace multiraft::backup {
namespace {

class SavedBackup final : public Source {
 public:
  SavedBackup(storage::Storage& storage, Archive archive)
      : storage_(storage), archive_(std::move(archive)) {}

  std::string describe() const override { return storage_.describe(""); }
  const Archive& archive() const override { return archive_; }

  Result<registry::RegistryView> read_registry() override {
    if (archive_.files.empty() || !archive_.files.front().is_registry() ||
        archive_.files.front().group != registry::kRegistryGroup) {
      return Status(StatusCode::kCorruption, describe() + ": the backup has no registry");
    }
    StateReader reader;
    MR_RETURN_IF_ERROR(read_file(storage_, archive_.files.front(), reader));
    return reader.registry();
  }

  Result<StateSummary> read(const ArchiveFile& file, const RecordSink& sink) override {
    StateReader reader(sink);
    MR_RETURN_IF_ERROR(read_file(storage_, file, reader));
    return reader.summary();
  }

 private:
  storage::Storage& storage_;
  const Archive archive_;
};

}  // namespace

BackupOrigin Source::origin() const {
  const Archive& saved = archive();
  return {saved.cluster, saved.epoch.empty() ? kFirstEpoch : saved.epoch, saved.taken_ms};
}

Result<std::vector<registry::RegistryView>> Source::read_later_registries(bool /*accepts_older*/) {
  return std::vector<registry::RegistryView>();
}

Result<std::unique_ptr<Source>> open_archive(storage::Storage& storage) {
  Result<Archive> archive = read_archive(storage);
  if (!archive) return archive.status();
  return std::unique_ptr<Source>(std::make_unique<SavedBackup>(storage, std::move(*archive)));
}

}  // namespace multiraft::backup
