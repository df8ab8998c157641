#pragma once
// Keeps a slow storage from holding up the download that is written to it. A node closes a
// connection that is not read for some seconds, and uploading one part can take minutes.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "backup/storage/storage.h"
#include "env/env.h"

namespace multiraft::storage {

/// What the spools of one backup share. Any thread may use it.
struct Spooling {
  std::string temporary_directory;
  /// Its error ends the copying of a temporary file.
  std::function<Status()> check_running;
  /// Set when a write has blocked for so long that a node may have closed its connection.
  std::atomic<bool> is_storage_slow{false};
};

/// Passes bytes to a file. Once the storage is known to be slow, it collects them in an unnamed
/// temporary file instead, for as long as that is smaller than the free space. Without room, it
/// passes them on directly again. Blocks; one thread at a time. After an error it must be
/// destroyed.
class Spool {
 public:
  /// All outlive it.
  Spool(env::Environment& env, Spooling& spooling, FileWriter& file);

  Status append(std::string_view bytes);
  /// Passes on what was collected. Call it before the file is finished.
  Status drain();
  /// Why the bytes could not be collected, if that was tried.
  const Status& obstacle() const { return obstacle_; }

 private:
  Status collect(std::string_view bytes);

  env::Environment& env_;
  Spooling& spooling_;
  FileWriter& file_;
  std::unique_ptr<env::File> temporary_;
  uint64_t collected_bytes_ = 0;
  uint64_t next_space_check_bytes_ = 0;
  Status obstacle_;
};

}  // namespace multiraft::storage
