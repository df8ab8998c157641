#pragma once
// The implementation of SimFileSystem: the directory tree with its unsynced changes, and the
// counters for simulated crashes and faults.

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "env/sim/sim_content.h"
#include "env/sim/sim_file_system.h"

namespace multiraft::env {

struct SimNode;
using SimNodeRef = std::shared_ptr<SimNode>;
using SimNames = std::map<std::string, SimNodeRef>;

/// A file or a directory. After its removal it continues to exist while it is open.
struct SimNode {
  bool is_directory = false;
  SimContent content;  ///< For a file.
  SimNames names;      ///< For a directory, as it looks now.
  SimNames durable;    ///< For a directory, at its last sync.
};

/// Everything on one simulated disk. Shared by the file system and its open files. `mutex` also
/// guards the nodes of the tree.
class SimFileSystem::Disk {
 public:
  Mutex mutex;

  /// The result of trying one operation.
  struct Attempt {
    Status status;
    uint64_t number = 0;
    std::optional<SimFault> fault;  ///< `status` has its error.
  };
  enum class Kind : uint8_t { kChange, kSync };
  Attempt begin(Kind kind, const std::string& what) MR_REQUIRES(mutex);
  Status begin_read(const std::string& what) MR_REQUIRES(mutex);

  // -- Names.
  struct Place {
    SimNodeRef directory;
    std::string name;
  };
  const SimNodeRef& root() const { return root_; }
  SimNodeRef find(const std::string& path) const MR_REQUIRES(mutex);  ///< nullptr if there is none.
  /// The directory that contains the last name of the path; none if it does not exist.
  Place locate(const std::string& path) const MR_REQUIRES(mutex);
  void link(uint64_t operation, const Place& place, SimNodeRef node) MR_REQUIRES(mutex);
  void unlink(uint64_t operation, const Place& place) MR_REQUIRES(mutex);
  void rename(uint64_t operation, const Place& from, const Place& to) MR_REQUIRES(mutex);
  void sync_names(const SimNodeRef& directory) MR_REQUIRES(mutex);
  Status remove_tree(const Place& place, const std::string& path) MR_REQUIRES(mutex);

  // -- Space.
  uint64_t used_bytes() const MR_REQUIRES(mutex);
  /// How many of `growth` more bytes there is space for.
  uint64_t grant(uint64_t growth) const MR_REQUIRES(mutex);

  std::shared_ptr<Disk> crash_image(CrashMode mode, uint64_t seed) const MR_REQUIRES(mutex);

  // -- Settings and counters of the public interface.
  uint64_t operations MR_GUARDED_BY(mutex) = 0;
  uint64_t syncs MR_GUARDED_BY(mutex) = 0;
  uint64_t reads MR_GUARDED_BY(mutex) = 0;
  uint64_t crash_after MR_GUARDED_BY(mutex) = std::numeric_limits<uint64_t>::max();
  bool crashed MR_GUARDED_BY(mutex) = false;
  std::function<void()> crash_notice MR_GUARDED_BY(mutex);
  std::map<uint64_t, SimFault> faults MR_GUARDED_BY(mutex);  ///< By operation number.
  std::set<uint64_t> failing_syncs MR_GUARDED_BY(mutex);
  std::set<uint64_t> failing_reads MR_GUARDED_BY(mutex);
  std::optional<uint64_t> space_limit MR_GUARDED_BY(mutex);
  std::optional<uint64_t> free_files_reported MR_GUARDED_BY(mutex);
  std::set<std::string> locks MR_GUARDED_BY(mutex);

 private:
  /// A name and the node that it now refers to (nullptr: removed).
  struct Binding {
    SimNodeRef directory;
    std::string name;
    SimNodeRef node;
  };
  /// One unsynced change of names. A crash keeps or loses it as a whole.
  struct NameChange {
    uint64_t operation;
    std::vector<Binding> bindings;
  };
  using Images = std::map<const SimNode*, SimNames>;

  void change_names(uint64_t operation, std::vector<Binding> bindings) MR_REQUIRES(mutex);
  static void bind(SimNames& names, const Binding& binding);
  SimTear pick_tear(CrashMode mode, Prng& random) const MR_REQUIRES(mutex);
  Images name_images(CrashMode mode, const SimTear& tear, Prng& random) const MR_REQUIRES(mutex);
  static void collect_operations(const SimNode& node, std::vector<uint64_t>& operations);
  static SimNodeRef image_of(const SimNode& node, const Images& images, CrashMode mode,
                             const SimTear& tear, Prng& random);

  const SimNodeRef root_ = [] {
    auto node = std::make_shared<SimNode>();
    node->is_directory = true;
    return node;
  }();
  std::vector<NameChange> unsynced_names_ MR_GUARDED_BY(mutex);
};

/// The path without empty names, "." and "..", and without a slash at the start or end.
std::string sim_normal_path(const std::string& path);

}  // namespace multiraft::env
