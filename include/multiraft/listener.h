#pragma once
// The events that an embedded node reports to its program.

#include <cstdint>
#include <string_view>
#include <vector>

#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft {

enum class LogLevel : uint8_t { kDebug, kInfo, kWarning, kError };

/// Why a node has stopped to take part in its cluster.
enum class StopReason : uint8_t {
  kRemoved,        ///< It was removed from the cluster. Its state directory can be deleted.
  kReplaced,       ///< A node with another state directory has taken over its number.
  kJoinRefused,    ///< The cluster does not accept it; the status says why.
  kWrongCluster,   ///< The nodes in Options::join belong to another cluster.
  kUnsupported,    ///< The cluster requires a newer version of this library.
  kStateRollback,  ///< Its state directory is an older copy: see give_up_replicas().
  kForceRefused,   ///< Options::force_new_registry is unsafe or not needed; the status says why.
};

struct GroupMember {
  NodeId node;
  bool voter = true;  ///< False: a learner, which receives all data but does not vote.
  friend bool operator==(const GroupMember&, const GroupMember&) = default;
};

/// Override the events that you need. The node calls these methods from its own threads, some of
/// them in the middle of its work: they must return quickly, and must not throw or call the node.
class Listener {
 public:
  virtual ~Listener() = default;

  /// The node has joined its cluster and its replicas exist. Called once.
  virtual void on_ready() {}
  /// The leader or term of a group has changed, as seen by the replica on this node. `leader` is 0
  /// while there is none.
  virtual void on_leader(GroupId group, NodeId leader, Term term) {
    (void)group, (void)leader, (void)term;
  }
  /// The members of a group have changed. Sorted by node. While voters are being replaced, the list
  /// contains both the old and the new ones.
  virtual void on_members(GroupId group, const std::vector<GroupMember>& members) {
    (void)group, (void)members;
  }
  /// The process of another node has ended or restarted.
  virtual void on_node_down(NodeId node) { (void)node; }
  /// `low`: the disk is almost full and proposals are now refused with kNoSpace. Otherwise there is
  /// enough space again.
  virtual void on_disk_low(bool low, std::string_view text) { (void)low, (void)text; }
  /// The node no longer takes part in the cluster. Called at most once. Stop the node, but from
  /// another thread.
  virtual void on_stopped(StopReason reason, const Status& status) { (void)reason, (void)status; }
  /// The disk has failed or its data is damaged. The node can no longer keep its promises to other
  /// nodes, so **the process exits with status 5 when this method returns.** The reason has
  /// already been written to standard error.
  virtual void on_disk_failure(const Status& status) { (void)status; }
  /// A line for the log of the program.
  virtual void on_log(LogLevel level, std::string_view text) { (void)level, (void)text; }
};

}  // namespace multiraft
