#pragma once
// A file system in memory that loses data, tears writes and fails like a real one. Repeatable.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"

namespace multiraft::env {

/// What a power loss does to unsynced data. Synced data always survives.
enum class CrashMode : uint8_t {
  kKeepAll,
  kKeepNone,
  /// Each unsynced sector, and each unsynced creation, renaming and removal, is kept or lost
  /// independently.
  kRandomSubset,
  // These three keep all changes up to a random one, in order. That one is cut off at any byte, or
  // at a multiple of the given size, and later ones are lost.
  kTornByte,
  kTornSector,  ///< 512 B
  kTornPage,    ///< 4 KiB
};
inline constexpr CrashMode kAllCrashModes[] = {
    CrashMode::kKeepAll,  CrashMode::kKeepNone,   CrashMode::kRandomSubset,
    CrashMode::kTornByte, CrashMode::kTornSector, CrashMode::kTornPage,
};
std::string_view crash_mode_name(CrashMode mode);

/// What happens to an operation with an injected fault.
enum class SimFault : uint8_t {
  kIoError,     ///< EIO. A write writes nothing; a sync loses the unsynced data of its file.
  kShortWrite,  ///< A write writes half and then fails with EIO; others as kIoError.
  kNoSpace,     ///< A write writes half and then fails with ENOSPC; others as kIoError.
};

/// The disk model:
/// - A write, truncation or zeroing is volatile until a sync of its file; it is seen by reads at
///   once. The unit that survives or not is a sector of 512 bytes.
/// - Creating, renaming and removing a file or directory is volatile until a sync of the directory
///   it happened in (for a rename between two: of either); a file's sync does not save its name.
/// - A failed sync of a file loses what it should have written, and the next one succeeds.
/// - Direct files refuse unaligned access (EINVAL), as O_DIRECT does.
///
/// Operations are numbered from 1. These count: write, zeroing, sync, truncation, creation (of a
/// file or directory), renaming, removal (each file of a tree) and directory sync, also if they
/// fail. Reads and failed lookups do not. Thread-safe; deterministic if its use is. Paths are names
/// separated by slashes; "a", "/a" and "./a" are the same.
class SimFileSystem final : public FileSystem {
 public:
  SimFileSystem();
  ~SimFileSystem() override;

  // -- FileSystem.
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode,
                                     bool direct = false) override;
  Status create_directories(const std::string& path) override;
  Result<std::vector<std::string>> list(const std::string& path) override;
  Result<bool> exists(const std::string& path) override;
  Status rename(const std::string& from, const std::string& to) override;
  Status remove(const std::string& path) override;
  Status remove_all(const std::string& path) override;
  Status sync_directory(const std::string& path) override;
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override;
  Result<SpaceInfo> space(const std::string& path) override;

  // -- Crashes.
  uint64_t operation_count() const;
  /// Operation number `operations` + 1 and everything after it, even reads, fail with kIoError
  /// "simulated crash" and have no effect.
  void crash_after(uint64_t operations);
  bool crashed() const;  ///< True if an operation has failed because of this.
  /// Calls `notice` when that begins, in the middle of the operation: it must not use the disk.
  void on_crash(std::function<void()> notice);
  /// Returns a copy of the disk as a machine would find it if power were lost now. The copy has the
  /// same space limit, but no faults or locks.
  std::unique_ptr<SimFileSystem> crash_image(CrashMode mode, uint64_t seed) const;

  // -- Faults. Numbers count from now: 1 is the next operation.
  void fail_operation(uint64_t nth, SimFault fault);
  void fail_sync(uint64_t nth);  ///< Counts files and directories.
  void fail_read(uint64_t nth);
  /// Limits the total size of all files. A write above it writes what fits and then fails with
  /// kNoSpace. Raising the limit or removing files helps. nullopt: no limit.
  void set_space_limit(std::optional<uint64_t> bytes);
  /// Makes space() report this number, out of a million files. Creating files is not limited.
  void report_free_files(std::optional<uint64_t> files);
  uint64_t used_bytes() const;

  // -- Damage: changes stored bytes, even durable ones. kNotFound; kInvalidArgument past the end.
  Status flip_bit(const std::string& path, uint64_t offset, unsigned bit);
  Status overwrite(const std::string& path, uint64_t offset, std::string_view bytes);

  class Disk;  ///< The implementation, shared with open files.

 private:
  explicit SimFileSystem(std::shared_ptr<Disk> disk);
  const std::shared_ptr<Disk> disk_;
};

}  // namespace multiraft::env
