#pragma once
// The files of a backup in memory, and the ways in which their storage fails.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "backup/storage/packing.h"
#include "backup/storage/storage.h"
#include "process.h"

namespace multiraft::backup_sim {

struct StoredFile {
  std::shared_ptr<const std::string> bytes;
  int64_t written_ns = 0;
  bool is_corrupt = false;

  /// Flips one bit.
  void corrupt(Prng& random);
};

inline constexpr storage::EncryptionKey kLocationKey{{1, 2, 3}};

/// A location without latency answers at once, so a copy of `files` shows a reader one instant.
struct Location {
  std::string url;
  bool is_encrypted = false;  ///< With kLocationKey.
  std::map<std::string, StoredFile> files{};
  /// While the volume is unmounted, processes see this directory instead.
  std::optional<std::map<std::string, StoredFile>> below_mount{};
  Prng random{};

  int64_t latency_ns_max = 0;
  /// Of each call. A change that fails may have been made nevertheless.
  double failure_chance = 0;
  uint64_t capacity_bytes = UINT64_MAX;
  /// The files of ranges stand for the large ones, which take long and are the first not to fit.
  int64_t range_upload_ns = 0;
  bool has_room_for_ranges = true;
  bool forbids_deletion = false;

  /// Called before and after each change of a file. It may kill the process.
  std::function<void(Process&)> around_change{};
  std::function<void(Process&, const char* verb, const std::string& name)> on_change{};

  uint64_t used_bytes() const;
};

/// The stored bytes as a process sees them. After its first write, which is the hold of a restore,
/// each read takes `read_ns` longer.
std::unique_ptr<storage::Storage> open_unpacked(Location& location, Process& process,
                                                int64_t read_ns = 0);
/// The same below the real compression and encryption.
std::unique_ptr<storage::Storage> open_location(Location& location, Process& process);

}  // namespace multiraft::backup_sim
