#pragma once
// The identity of this node: the file `state_dir/node`, and a lock that keeps other processes out
// (format: docs/formats/meta.md).

#include <cstdint>
#include <memory>
#include <string>

#include "base/version_range.h"
#include "env/env.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::state_dir {

enum class NodePhase : uint8_t {
  kJoining = 1,   ///< No answer yet, or its replica of group 0 may not exist yet.
  kMember = 2,    ///< Its replica of group 0 is in the log.
  kRemoved = 3,   ///< Left the cluster forever.
  kFounding = 4,  ///< Creates a cluster; its replica of group 0 may not exist yet.
  /// Leaves its cluster with what it has, to be one of its own; the group 0 of that may not exist
  /// yet.
  kSeparating = 5,
};

struct SavedIdentity {
  ClusterId cluster;  ///< 0 until the node's request to join is answered.
  NodeId node;
  StateDirId uuid;
  /// Serial numbers of this node's replicas up to this one are used up. If such a replica is not in
  /// the log it must never be created here: it was destroyed, or was on an earlier disk (trap 27).
  uint32_t serial_floor = 0;
  NodePhase phase = NodePhase::kJoining;
  /// How often this state directory was started; 1 for the first time. What a node announces in one
  /// boot it must still know in the next (docs/adr/0010-state-rollback.md).
  uint64_t boot_count = 0;
  /// The newest version of the cluster that this node has seen; 0: none.
  uint32_t cluster_version = 0;
  /// Replicas of group 0 up to this serial number were abandoned when group 0 was created again. A
  /// node that still offers one has not heard of that.
  uint32_t registry_floor = 0;
  /// The one that it was separated from; 0: none. Nodes of that may still take it for theirs.
  ClusterId former_cluster = {};

  /// True if the node has created its logs and continues with them, so that none may be missing.
  bool needs_its_logs() const {
    return phase == NodePhase::kMember || phase == NodePhase::kSeparating;
  }
  friend bool operator==(const SavedIdentity&, const SavedIdentity&) = default;
};

/// Encodes the contents of the file.
std::string encode_facts(const SavedIdentity& facts);
/// kUnsupported: written by a newer program. kCorruption: the message names the position, but not
/// the file.
Result<SavedIdentity> decode_facts(std::string_view bytes);

/// SavedIdentity::cluster_version of a directory that another process may be using. It is 0 if the
/// directory has no node file that this release can read.
uint32_t saved_cluster_version(env::FileSystem& fs, const std::string& state_dir);

/// Creates the directory and its parents durably. Otherwise a power loss could remove the whole
/// state, including the identity.
Status make_durable_directory(env::FileSystem& fs, std::string path);

/// Holds the lock of the state directory while it exists. Not thread-safe; all calls block.
class NodeIdentity {
 public:
  /// Locks `state_dir`, creating it if necessary, and reads its identity. A new directory gets a
  /// random id. With `found_cluster` it also gets a cluster id, unless the node has begun to join
  /// one. When this returns the new boot is counted durably. After any error the process should end
  /// with status 3: the directory is in use, damaged, of another node, or of an unsupported cluster
  /// version.
  static Result<std::unique_ptr<NodeIdentity>> open(env::Environment& env,
                                                    const std::string& state_dir, NodeId node,
                                                    bool found_cluster,
                                                    VersionRange versions = kSupportedVersions);

  /// Gives a present or former member of a cluster the id of a new one, durably. From then on the
  /// nodes of the former cluster refuse it, and it refuses them. No effect if it was interrupted
  /// and begins again. It acts once: until a start without it has called rearm_separation(), it
  /// does nothing.
  Status separate(env::Environment& env);
  /// Call it at each start, after separate() if that is wanted. Returns true if separate() was
  /// called and ignored.
  bool rearm_separation();

  const SavedIdentity& facts() const { return facts_; }
  const std::string& state_dir() const { return state_dir_; }
  /// Durable when it returns ok. The node id and the id of the directory never change.
  Status save(const SavedIdentity& facts);

 private:
  NodeIdentity(env::FileSystem& fs, std::string state_dir, std::unique_ptr<env::FileLock> lock)
      : fs_(fs),
        state_dir_(std::move(state_dir)),
        path_(state_dir_ + "/node"),
        lock_(std::move(lock)) {}
  bool may_separate() const;
  Status load(NodeId node, const VersionRange& versions);

  env::FileSystem& fs_;
  const std::string state_dir_;
  const std::string path_;
  std::unique_ptr<env::FileLock> lock_;
  SavedIdentity facts_;
  enum class Separation : uint8_t { kNotWanted, kBegun, kIgnored };
  Separation separation_ = Separation::kNotWanted;
};

}  // namespace multiraft::state_dir
