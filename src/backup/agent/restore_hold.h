#pragma once
// Keeps retention from removing the files that a restore reads.

#include <memory>
#include <optional>

#include "backup/agent/catalog.h"
#include "backup/agent/retention_files.h"
#include "backup/progress.h"
#include "env/env.h"

namespace multiraft::agent {

/// A file in the location, so it needs no cluster. Its own thread renews it; after a crash it lasts
/// for kHoldMs. If the file cannot be written, as with read-only credentials, the constructor logs
/// a warning, and only the grace of retention protects the restore. Its methods block, and may be
/// called on any thread.
class RestoreHold {
 public:
  /// Make it before the files of `plan` are read. `env` and `storage` outlive it.
  RestoreHold(env::Environment& env, storage::Storage& storage, const RestorePlan& plan,
              const backup::Progress& log);
  RestoreHold(const RestoreHold&) = delete;
  RestoreHold& operator=(const RestoreHold&) = delete;
  /// Releases the hold, unless keep() was called.
  ~RestoreHold();

  /// Lets the hold outlive this object, so that a restore that fails can be continued.
  void keep();
  /// Ends the hold, also after keep(). It may be called again.
  void release();

 private:
  Status write();
  void schedule_renewal();

  env::Environment& env_;
  storage::Storage& storage_;
  const RunId segment_;
  // -- Used on the thread.
  std::optional<HoldFile> file_;
  env::TimerId timer_ = 0;
  bool is_kept_ = false;
  const std::unique_ptr<env::Executor> thread_;
};

}  // namespace multiraft::agent
