#pragma once
// Files that hold the saved state of an in-memory state machine (docs/formats/snapshot_file.md).
//
// A file survives a crash once SnapshotFileWriter::finish() has put it in place. Files with a
// temporary name are incomplete; remove_temporary_snapshots() deletes them at start.

#include <cstdint>
#include <memory>
#include <string>

#include "env/file_system.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "raft/types.h"

namespace multiraft::host {

struct SnapshotFileHeader {
  GroupId group;
  ReplicaId replica;  ///< The replica that has this state, or will receive it.
  raft::Snapshot snapshot;
};

/// Writes chunks to TEMPORARY.tmp; finish() makes the file durable and renames it to PATH, in the
/// same directory. Blocks; any thread.
class SnapshotFileWriter {
 public:
  static Result<std::unique_ptr<SnapshotFileWriter>> create(env::FileSystem& fs, std::string path,
                                                            const std::string& temporary,
                                                            const SnapshotFileHeader& header);
  /// Only one writer at a time may use a path.
  static Result<std::unique_ptr<SnapshotFileWriter>> create(env::FileSystem& fs,
                                                            const std::string& path,
                                                            const SnapshotFileHeader& header) {
    return create(fs, path, path, header);
  }
  ~SnapshotFileWriter();

  Status append(std::string_view chunk);
  /// Makes the file complete and durable and gives it its final name.
  Status finish();

 private:
  SnapshotFileWriter(env::FileSystem& fs, std::string path, std::string temporary,
                     std::unique_ptr<env::File> file)
      : fs_(fs), path_(std::move(path)), temporary_(std::move(temporary)), file_(std::move(file)) {}
  Status write(std::string_view head, std::string_view body);

  env::FileSystem& fs_;
  const std::string path_;
  const std::string temporary_;
  std::unique_ptr<env::File> file_;
  uint64_t offset_ = 0;
  uint64_t synced_ = 0;  ///< Offset at the last sync.
  uint64_t chunks_ = 0;
  uint64_t bytes_ = 0;
  bool finished_ = false;
};

/// Reads and verifies a file. kCorruption names file and offset. Blocks; any thread.
class SnapshotFileReader {
 public:
  static Result<std::unique_ptr<SnapshotFileReader>> open(env::FileSystem& fs,
                                                          const std::string& path);
  const SnapshotFileHeader& header() const { return header_; }
  /// The next chunk. Empty at the end, which is verified too.
  Status next(std::string& chunk);

 private:
  explicit SnapshotFileReader(std::unique_ptr<env::File> file) : file_(std::move(file)) {}
  Status read_header();
  Status read(size_t size, std::string& out);
  Status corrupt(std::string_view what) const;

  std::unique_ptr<env::File> file_;
  SnapshotFileHeader header_;
  uint64_t offset_ = 0;
  uint64_t chunks_ = 0;
  uint64_t bytes_ = 0;
};

/// The directory of a file path; `path` has no trailing slash.
std::string directory_of(const std::string& path);

/// Deletes incomplete files that an earlier process left in `directory`.
Status remove_temporary_snapshots(env::FileSystem& fs, const std::string& directory);

}  // namespace multiraft::host
