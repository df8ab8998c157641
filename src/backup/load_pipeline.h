#pragma once
// Loads the keys of several files, with many pieces in flight.

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "backup/key_loader.h"
#include "backup/low_water_mark.h"
#include "backup/piece.h"
#include "backup/progress.h"
#include "backup/store_snapshot.h"

namespace multiraft::backup {

/// A few threads each read one file and cut it into pieces, and wait until a sender is free. So it
/// holds one piece per reader and sender, however large the files are.
class LoadPipeline {
 public:
  struct File {
    uint64_t number = 0;  ///< Its place in the manifest.
    GroupId group;        ///< 0: the sharded keyspace.
    RowSource rows;
    registry::RestoreSpan keys{};  ///< The other rows are skipped.
    /// A store gets one piece at a time, because it must always hold the first rows of its file.
    bool is_store = false;
  };
  struct Options {
    kv::Revision floor;
    size_t parallel = 1;                     ///< Pieces in flight.
    size_t readers = 1;                      ///< Files that are read at once.
    registry::RestorePosition resumed_at{};  ///< Rows up to here are skipped.
    /// Gets a position up to which all rows are acknowledged. Called by one thread at a time.
    std::function<Status(registry::RestorePosition)> record{};
    Progress progress{};
    /// The files with lower numbers than its result have been loaded by other processes. It is
    /// called before a file is read, on several threads. May be null.
    std::function<uint64_t()> files_done{};
  };
  /// The references outlive it. `files` are in the order of their numbers.
  LoadPipeline(env::Environment& env, NodeClients& nodes, KeyLoader& loader,
               std::vector<File> files, Options options);

  /// Blocks. At the first error it cancels `nodes`, and returns once no piece is in flight.
  Status run();

 private:
  bool is_loaded_by_others(const File& file);
  Status read(const File& file);
  /// Binds the store to its file, and returns the value for kv::Load::file.
  Result<uint64_t> mark_store(const File& file);
  /// Waits for a free sender. `last_row` counts the rows of the file.
  Status dispatch(const File& file, Piece piece, uint64_t last_row, uint64_t checksum);
  Status send(const File& file, const Piece& piece, uint64_t checksum,
              LowWaterMark::Position ticket);
  /// Keeps the first error, and returns it.
  Status fail(Status error);

  env::Environment& env_;
  NodeClients& nodes_;
  KeyLoader& loader_;
  const std::vector<File> files_;
  const Options options_;
  Meter meter_;
  std::vector<std::unique_ptr<env::Executor>> senders_;
  Mutex mutex_;
  Condition sender_freed_;
  std::vector<env::Executor*> free_senders_ MR_GUARDED_BY(mutex_);
  LowWaterMark mark_ MR_GUARDED_BY(mutex_);
  uint64_t unrecorded_pieces_ MR_GUARDED_BY(mutex_) = 0;
  uint64_t files_done_ MR_GUARDED_BY(mutex_) = 0;
  bool is_recording_ MR_GUARDED_BY(mutex_) = false;
  Status error_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::backup
