#pragma once
// The backup of a whole cluster (docs/formats/backup.md): a file per group,
// and a list of them that is written last. Without the list it is no backup.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/storage/storage.h"
#include "kv/types.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::backup {

inline constexpr std::string_view kRegistryFile = "registry";

struct ArchiveFile {
  std::string name;  ///< "registry", "group-7" or "range-12"; see ArchiveWriter::own_name().
  GroupId group;
  uint64_t bytes = 0;                  ///< Before compression.
  kv::Revision revision;               ///< Of the state in it.
  std::optional<uint32_t> checksum{};  ///< CRC-32C of those bytes. Only stored if `is_packed`.

  bool is_registry() const { return name.starts_with(kRegistryFile); }
  friend bool operator==(const ArchiveFile&, const ArchiveFile&) = default;
};

/// A group that still had the revision of its copy in an earlier archive.
struct UnchangedGroup {
  GroupId group;
  kv::Revision revision;
  friend bool operator==(const UnchangedGroup&, const UnchangedGroup&) = default;
};

struct Archive {
  ClusterId cluster;
  uint64_t taken_ms = 0;           ///< When it was complete, since 1970.
  std::vector<ArchiveFile> files;  ///< The ranges are in the order of their keys.
  std::vector<GroupId> missing{};  ///< Of a partial backup: groups and ranges that were not saved.
  /// Of a partial backup: ranges whose locked keys were saved with their earlier values.
  std::vector<GroupId> undecided{};
  /// Its files may be compressed or encrypted, so 0.3.0 and earlier releases refuse it.
  bool is_packed = false;
  /// The time of the snapshot of the sharded keyspace, since 1970; 0 if there was none. Only stored
  /// if `is_packed`.
  uint64_t snapshot_ms = 0;
  std::vector<UnchangedGroup> unchanged{};  ///< Only in a continuous backup's sets of groups.
  /// Of the cluster (registry/epoch.h). Empty stands for kFirstEpoch, as below cluster version 7.
  std::string epoch{};

  bool is_partial() const { return !missing.empty() || !undecided.empty(); }
  friend bool operator==(const Archive&, const Archive&) = default;
};

inline constexpr const char* kFirstEpoch = "1";
/// True for the text of an epoch, such as "1" or "2-0a1b2c3d".
bool is_epoch(std::string_view text);

inline constexpr std::string_view kListName = "MANIFEST";

std::string encode(const Archive& archive);
/// kCorruption; kUnsupported where a newer program has written it.
Result<Archive> decode_archive(std::string_view text);

/// True for the names that a backup gives its files. None of them leads out of the directory.
bool is_file_name(std::string_view name);
/// True for a name that ArchiveWriter::own_name() has changed, such as "group-7-5081".
bool has_writer_suffix(std::string_view file_name);
/// The list of a backup. kNotFound if there is no backup, or one that was interrupted.
Result<Archive> read_archive(storage::Storage& storage);

}  // namespace multiraft::backup
