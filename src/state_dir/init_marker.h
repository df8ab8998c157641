#pragma once
// An empty state directory can be new, or the mount point of a disk that is not mounted. Only the
// operator knows which, and says so with `multiraft -init`. That writes the empty file `init` onto
// the disk itself, so unlike a flag it is absent whenever the disk is.

#include <string>

#include "env/file_system.h"
#include "multiraft/status.h"
#include "state_dir/node_identity.h"

namespace multiraft::state_dir {

/// What a node would do if its directory belonged to no cluster.
enum class FirstStart : uint8_t {
  kHarmless,  ///< It joins, or creates a cluster that cannot span machines, or has -bootstrap.
  kCreatesCluster,
  kReplacesDisk,
};

/// Creates the directory and its marker. kConflict if the directory belongs to a cluster, so that
/// this cannot be a step of every start.
Status write_init_marker(env::FileSystem& fs, const std::string& state_dir);

/// Call it before NodeIdentity::open(). kConflict if `start` needs the marker, and it is missing.
/// `init_command` tells the user how to write it. Changes nothing.
Status check_init_marker(env::FileSystem& fs, const std::string& state_dir, FirstStart start,
                         const std::string& init_command);

/// Call it after NodeIdentity::open(). A node that has yet to join keeps its marker, because it can
/// be restarted while it waits.
Status remove_used_init_marker(env::FileSystem& fs, const std::string& state_dir,
                               const SavedIdentity& facts);

}  // namespace multiraft::state_dir
