#pragma once
// After the state directories of a cluster were replaced by copies, raises the revisions of the
// ranges and explicit groups that have a replica on this node above all that were issued before.
// That also ends their watch histories, and it drops their pins. Stores count revisions of their
// own, and jump because the epoch has changed their records.
//
// Every node runs one once it has its replicas (node/epoch_keeper.h). It keeps nothing on disk:
// after a crash it starts again, and finds the groups that are raised already
// (kv/revision_floor.h).

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "base/lifetime.h"
#include "host/node_host.h"
#include "kv/range_descriptor.h"
#include "kv/types.h"

namespace multiraft::upkeep {

/// Works on one executor of the host, where it also calls the functions of its options.
class RevisionRaiser {
 public:
  struct Options {
    uint64_t restored_ms = 0;  ///< The time of the restore, which is the same on all nodes.
    /// True if other nodes are known to have raised the group.
    std::function<bool(GroupId)> is_raised;
    /// After each round in which groups have failed: their number, and the last of them.
    std::function<void(size_t groups, GroupId last, const Status& why)> on_waiting;
    std::function<void()> on_done;
  };

  /// `host` and `clock` must outlive this object.
  RevisionRaiser(host::NodeHost& host, const env::Clock& clock, Options options);
  /// Destroy it before the host stops, on its executor or on a thread that is not the host's.
  ~RevisionRaiser();
  RevisionRaiser(const RevisionRaiser&) = delete;
  RevisionRaiser& operator=(const RevisionRaiser&) = delete;

 private:
  struct Found {
    Status status;
    kv::Revision revision{};
    kv::RangeDescriptor range{};
  };
  struct Round {
    std::vector<GroupId> left;
    size_t running = 0;
    size_t failed = 0;
    GroupId last_failed;
    Status why;
  };

  void begin_round_later();
  void begin_round();
  void continue_round();
  void read(GroupId group);
  void raise(GroupId group, const Found& found);
  void end_group(GroupId group, const Status& status);

  host::NodeHost& host_;
  const env::Clock& clock_;
  env::Executor& executor_;
  const Options options_;
  Round round_;
  std::set<GroupId> loaded_;  ///< This node has raised them.
  std::set<GroupId> done_;
  /// Splits from before a group was raised may still be creating their replicas here.
  std::set<GroupId> children_;
  std::optional<Lifetime> lifetime_{std::in_place};  ///< Destroyed on the executor.
};

}  // namespace multiraft::upkeep
