#pragma once
// The registry with the rules that 17b2f40 had. Today's registry treats the same commands
// differently, and each node has saved its state at another index: if the rest of each log were
// replayed by today's rules, the replicas would differ. So the old rules run here, and each entry
// is replaced by the records that it changed (docs/adr/0040-old-directories.md).

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::legacy {

class OldRegistry {
 public:
  /// Reads a snapshot of version 1. kCorruption: it is malformed.
  static Result<OldRegistry> read(std::string_view snapshot);

  /// Applies a command, and returns the payload that has the same effect on today's registry. It
  /// is empty if the command changes nothing.
  std::string translate(std::string_view command, LogIndex index);
  /// The state as a snapshot of version 3, which today's registry reads.
  std::string snapshot() const;
  GroupId highest_group() const { return groups_.empty() ? GroupId() : groups_.rbegin()->first; }

 private:
  struct Node {
    StateDirId uuid;
    bool leaving = false;
    uint32_t serial_floor = 0;
    std::string raft_address;
    std::string api_address;
  };
  struct Member {
    bool voter = true;
    bool leaving = false;
  };
  struct Group {
    std::map<ReplicaId, Member> members;
    std::set<ReplicaId> founders;

    /// The replica on that node that is not leaving; 0 if there is none.
    ReplicaId member_on(NodeId node) const;
    bool has_replica_on(NodeId node) const;
    bool has_voter_besides(ReplicaId replica) const;
  };

  // Each reads the fields of its command, and returns true if it has changed something.
  bool run(ByteReader& in);
  bool bootstrap(ByteReader& in);
  bool register_node(ByteReader& in);
  bool create_group(ByteReader& in);
  bool add_member(ByteReader& in);
  bool remove_member(ByteReader& in);
  bool replica_removed(ByteReader& in);
  bool set_role(ByteReader& in);
  bool update_node(ByteReader& in);
  bool mark_node_leaving(ByteReader& in);

  static bool take_addresses(const Node& from, Node& node);
  void found(GroupId group, const std::set<NodeId>& nodes);
  void add(GroupId group, NodeId node, bool voter);
  void finish_departure(NodeId node);
  void elect_voters();
  /// The groups with a replica on the node, ascending, without group 0.
  std::vector<GroupId> groups_of(NodeId node) const;
  bool serials_left(size_t count) const { return count < UINT32_MAX - uint64_t{next_serial_}; }
  /// Null for group 0, too: users cannot change that.
  const Group* user_group(GroupId group) const;
  Group& edit(GroupId group);
  std::string encode(const std::set<GroupId>& groups) const;

  ClusterId cluster_;
  uint32_t next_serial_ = 1;
  LogIndex version_;
  std::map<NodeId, Node> nodes_;
  std::map<GroupId, Group> groups_;
  std::set<GroupId> edited_;  ///< By the current command.
};

}  // namespace multiraft::legacy
