#pragma once
// Begins an epoch if the cluster has started from copies, and raises the revisions of this node's
// groups after each such epoch, whatever its origin (docs/adr/0072-epochs.md).
//
//   evidence of a copy --> ask the voters --> BeginEpoch
//   the registry has a new epoch of a copy --> upkeep::RevisionRaiser --> the node opens
//
// Each step is saved in the state directory before the next one begins, so an interrupted start
// continues at the next one.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/lifetime.h"
#include "base/mutex.h"
#include "node/epoch_rules.h"
#include "node/node.h"
#include "upkeep/revision_raiser.h"

namespace multiraft::node {

/// Works on the first worker of the host.
class EpochKeeper {
 public:
  /// Both must outlive this object.
  EpochKeeper(env::Environment& env, Node& node) : env_(env), node_(node) {}

  /// Call it between Node::open() and Node::start(). See record_at_start() for `declared_s`.
  /// Returns true if the node must serve no keys until `on_open` is called.
  Result<bool> open(const NodeOptions& options, uint64_t declared_s);
  /// After Node::start(). `on_open` is called once, when the node has its replicas and is open.
  void start(Task on_open);
  /// Call it before the host stops, and not on one of the host's threads. Idempotent.
  void stop();

  // -- Any thread, from open() on.
  void on_replicas_exist();
  void on_registry_changed();
  /// The response to kEpochQuery.
  std::string describe() const;
  /// True if this node's own evidence is enough for a new epoch, which has not begun yet.
  bool expects_epoch() const;

 private:
  state_dir::EpochRecord record() const;
  void advance();
  void resume_later();
  void resume();
  void save(const state_dir::EpochRecord& next);
  void ask_nodes(const std::vector<NodeId>& nodes, Callback<void(EpochRecords)> done);
  void examine_copy();
  void decide(const EpochRecords& records);
  void decide_without_epochs();
  void raise(EpochRecords records);

  env::Environment& env_;
  Node& node_;
  NodeId self_;
  std::string state_dir_;
  mutable Mutex mutex_;
  state_dir::EpochRecord record_ MR_GUARDED_BY(mutex_);
  std::atomic<env::Executor*> executor_{nullptr};  ///< Null unless this object is running.
  std::atomic<bool> has_replicas_{false};

  // -- On the worker.
  Task on_open_;
  bool is_busy_ = false;  ///< A step is running, and will call resume().
  std::optional<env::MonotonicTime> upgrade_deadline_;
  std::unique_ptr<upkeep::RevisionRaiser> raiser_;
  uint64_t raising_ms_ = 0;  ///< The time for which `raiser_` works.
  uint64_t raised_ms_ = 0;   ///< The time for which it has finished.
  Lifetime lifetime_;
};

}  // namespace multiraft::node
