#pragma once
// The state of a cluster at a restore point, read as if it were one saved backup.

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/agent/catalog.h"
#include "backup/agent/change_set.h"
#include "backup/source.h"
#include "base/span.h"

namespace multiraft::agent {

/// It has the range files of its base, with the later changes laid over their rows while they are
/// read. `storage` outlives it.
class PointSource final : public backup::Source {
 public:
  /// Reads and checks all change files. Only the keys in `span` get their changes, so use no
  /// others. If this or a later call meets a damaged file, see note_damage().
  static Result<std::unique_ptr<PointSource>> open(env::Environment& env, storage::Storage& storage,
                                                   const RestorePlan& plan, const KeySpan& span,
                                                   const std::string& temporary_directory,
                                                   const backup::Progress& progress);
  /// The backup that `backup save` has written to `storage`.
  static Result<std::unique_ptr<PointSource>> open_saved(storage::Storage& storage);

  std::string describe() const override { return name_; }
  const backup::Archive& archive() const override { return archive_; }
  uint64_t edition() const override { return edition_; }
  Result<registry::RegistryView> read_registry() override;
  bool knows_later_access() const override { return location_ != nullptr; }
  Result<std::vector<registry::RegistryView>> read_later_registries(bool accepts_older) override;
  Result<backup::StateSummary> read(const backup::ArchiveFile& file,
                                    const backup::RecordSink& sink) override;

  /// Passes on the keys in `span` with their rows, in order, and reads only the files that have
  /// them. kConflict if a partial backup lacks some of the span.
  Status read_keys(const KeySpan& span, ChangeSink sink);
  /// The boundaries of a range. Reads only the beginning of its file.
  Result<KeySpan> keys_of(const backup::ArchiveFile& file);

 private:
  struct Part {
    std::unique_ptr<storage::Storage> storage;
    std::unique_ptr<backup::Source> source;
  };

  PointSource() = default;
  static Result<Part> open_part(storage::Storage& storage, const std::string& directory);
  void set_base(Part base);
  Status open_groups(storage::Storage& storage, const RestorePlan& plan);
  backup::Source& source_of(GroupId group);
  Status explain(const Status& error) const;

  storage::Storage* location_ = nullptr;  ///< Null for the output of `backup save`.
  Point point_;
  std::string name_;
  uint64_t edition_ = 0;
  Part base_;
  std::map<std::string, const backup::ArchiveFile*> base_files_;
  std::map<std::string, Part> archives_;        ///< Those with groups, by their directories.
  std::map<GroupId, backup::Source*> sources_;  ///< Other groups come from the base.
  std::optional<ChangeSet> changes_;            ///< Empty for the output of `backup save`.
  backup::Archive archive_;
};

}  // namespace multiraft::agent
