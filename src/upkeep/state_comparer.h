#pragma once
// Finds replicas whose state differs from that of the other members, and has the registry replace
// them.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "env/clock.h"
#include "host/node_host.h"
#include "kv/kv_engine.h"
#include "kv/state_hash.h"
#include "multiraft/types.h"
#include "registry/view.h"

namespace multiraft::upkeep {

struct StateComparerOptions {
  NodeId node;
  /// The time between two comparisons of a group.
  int64_t interval_ns = 24 * 3'600 * env::kSecond;
  uint64_t bytes_per_second = 16 * limits::kMiB;  ///< Read limit for hashes on this node.
  /// Reports group, index and the members that differ. Called on a thread of the host.
  std::function<void(const std::string&)> on_difference;
  /// The node's newest registry; called between start() and stop(). Without it differences are only
  /// reported.
  std::function<std::shared_ptr<const registry::RegistryView>()> registry;
};

/// One per node. The engine gets it as its CheckpointSink before the host exists. It works from
/// start() to stop() and ignores checkpoints at other times.
class StateComparer final : public kv::CheckpointSink {
 public:
  explicit StateComparer(StateComparerOptions options);
  ~StateComparer() override;

  /// Both must outlive stop().
  void start(host::NodeHost& host, const env::Clock& clock);
  /// Call it before the host stops, and not on one of the host's threads. Idempotent.
  void stop();
  /// How many comparisons found all members equal, and how many did not. Any thread.
  uint64_t equal() const;
  uint64_t different() const;

  /// This node's replica has installed a snapshot. Any thread.
  void on_copied(GroupId group);

  void on_checkpoint(GroupId group, LogIndex index, std::unique_ptr<kv::StateHash> state) override;
  void on_report(GroupId group, const kv::StateReport& report) override;

 private:
  class Work;
  std::shared_ptr<Work> work_;
};

}  // namespace multiraft::upkeep
