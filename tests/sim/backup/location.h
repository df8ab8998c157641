#pragma once
// The files of a backup in memory, and the ways in which their storage fails.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "process.h"
#include "storage/storage.h"

namespace multiraft::backup_sim {

struct StoredFile {
  std::shared_ptr<const std::string> bytes;
  int64_t written_ns = 0;
  bool is_corrupt = false;  ///< Reading it fails, as the checksums of a packed file make it do.
};

/// A location without latency answers at once, so a copy of `files` shows a reader one instant.
struct Location {
  std::map<std::string, StoredFile> files;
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
  std::function<void(const char* verb, const std::string& name)> on_change{};

  uint64_t used_bytes() const;
};

/// The location as a process sees it. Each read takes `read_ns` longer.
std::unique_ptr<storage::Storage> open_location(Location& location, Process& process,
                                                int64_t read_ns = 0);

}  // namespace multiraft::backup_sim
