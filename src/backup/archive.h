#pragma once
// A directory that holds the backup of a whole cluster (docs/formats/backup.md): a file per group,
// and a list of them that is written last. Without the list it is no backup.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"
#include "kv/types.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::backup {

struct ArchiveFile {
  std::string name;  ///< "registry", "group-7", "range-12"; ranges in the order of their keys.
  GroupId group;
  uint64_t bytes = 0;
  kv::Revision revision;  ///< Of the state in it.
  friend bool operator==(const ArchiveFile&, const ArchiveFile&) = default;
};

struct Archive {
  ClusterId cluster;
  uint64_t taken_ms = 0;  ///< When it was complete, since 1970.
  std::vector<ArchiveFile> files;
  std::vector<GroupId> missing{};  ///< Of a partial backup: groups and ranges that were not saved.
  /// Of a partial backup: ranges whose locked keys were saved with their earlier values.
  std::vector<GroupId> undecided{};

  bool is_partial() const { return !missing.empty() || !undecided.empty(); }
  friend bool operator==(const Archive&, const Archive&) = default;
};

inline constexpr std::string_view kListName = "MANIFEST";
inline constexpr std::string_view kRegistryFile = "registry";

std::string encode(const Archive& archive);
/// kCorruption; kUnsupported where a newer program has written it.
Result<Archive> decode_archive(std::string_view text);

/// The list of a backup. kNotFound where the directory holds none, or one that was interrupted.
Result<Archive> read_archive(env::FileSystem& fs, const std::string& directory);
/// Makes the directory, and removes what an interrupted backup has left there. kAlreadyExists where
/// it holds a whole one, or anything else but the lost+found of a file system.
Status begin_archive(env::FileSystem& fs, const std::string& directory);
/// From here on it is a whole one, also after a crash.
Status finish_archive(env::FileSystem& fs, const std::string& directory, const Archive& archive);

}  // namespace multiraft::backup
