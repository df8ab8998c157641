#pragma once
// What the registry remembers of recoveries, so that a node can tell what to do with a replica that
// is no longer a member (docs/adr/0053-recovery-keeps-copies.md).

#include <cstdint>
#include <map>
#include <vector>

#include "base/bytes.h"
#include "multiraft/types.h"

namespace multiraft::registry {

/// Marks outlive the records of their groups, because a node may return after a recovered range has
/// been merged or a recovered group has been deleted.
class RecoveryMarks {
 public:
  /// Records that a recovery has replaced all replicas of these groups whose serial numbers are
  /// below `next_serial`. At the limit, the marks of the oldest recovery are forgotten.
  void supersede(const std::vector<GroupId>& groups, uint32_t next_serial);
  bool is_superseded(GroupId group, ReplicaId replica) const;

  /// Records that a replica whose serial number came from a lost registry has left its group, or
  /// another one while it was disputed (RegistryView::is_disputed()). At the limit the oldest is
  /// forgotten.
  void add_departed(ReplicaId replica);
  bool has_departed(ReplicaId replica) const;

  void write(ByteWriter& out) const;
  /// Returns false if the bytes are malformed.
  bool read(ByteReader& in);

 private:
  std::map<GroupId, uint32_t> superseded_below_;
  std::vector<uint32_t> departed_;  ///< Serial numbers, ascending.
};

}  // namespace multiraft::registry
