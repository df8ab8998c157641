#pragma once
// The file `epoch` of a state directory (docs/formats/meta.md): what the node knows about the
// history of its cluster, and what it still has to do about it. The file contains its own identity,
// which shows whether the directory has been copied.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "env/file_identity.h"
#include "env/file_system.h"
#include "multiraft/status.h"

namespace multiraft::state_dir {

/// Why the node thinks that the epoch in its record may have ended.
enum class CopyEvidence : uint8_t {
  kNone,
  kNoticed,   ///< This directory is a copy. It may only have been moved to another disk.
  kDeclared,  ///< The operator has said that the whole cluster starts from copies.
};
constexpr CopyEvidence last_of(CopyEvidence) { return CopyEvidence::kDeclared; }

/// The default stands for a directory that has no such file.
struct EpochRecord {
  // -- The newest registry::Epoch that the node has seen. The number is 0 in a new directory.
  uint32_t number = 1;
  uint32_t id = 0;
  uint64_t began_ms = 0;

  CopyEvidence evidence = CopyEvidence::kNone;
  uint64_t declared_s = 0;  ///< The last value of -restored_at that has become evidence.
  uint64_t raise_ms = 0;    ///< Unless 0, the revisions must still be raised for this time.
  bool is_closed = false;   ///< The node serves no keys until there is nothing left to do.
  friend bool operator==(const EpochRecord&, const EpochRecord&) = default;
};

struct EpochFile {
  EpochRecord record{};
  env::FileIdentity identity{};
};

std::string encode_epoch_file(const EpochFile& file);
/// Trusts no byte.
std::optional<EpochFile> decode_epoch_file(std::string_view bytes);

struct FoundEpoch {
  EpochRecord record{};
  bool is_copy = false;
};

/// Returns the default if there is no such file, and kCorruption if it is damaged.
Result<FoundEpoch> read_epoch_file(env::FileSystem& fs, const std::string& state_dir);
/// Atomic and durable. Each call makes a file with a new identity, so that an earlier version is
/// recognized even if it is copied into the existing file.
Status write_epoch_file(env::FileSystem& fs, const std::string& state_dir,
                        const EpochRecord& record);

}  // namespace multiraft::state_dir
