#pragma once
// Keeps deletions from filling a disk with copies. A full disk accepts deletions, but under a pin
// each of them first saves the values that it deletes, and the pin keeper would measure those only
// seconds later. So while a member of a range has little room for saved values, the leader lets a
// deletion wait, predicts its copies, and drops the pins for which they do not fit.
//
//   judge(): waits --> read the values on the pool --> drop pins, if any --> judge(): passes

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "host/write_gate.h"
#include "upkeep/pins/deletion_copies.h"
#include "upkeep/pins/pin_keeper.h"

namespace multiraft::upkeep {

/// Leaders call the WriteGate on their workers. All else is on the first worker. Must outlive the
/// host.
class DeletionGate final : public host::WriteGate {
 public:
  using OnDropped = std::function<void(GroupId, const PinName&)>;

  /// Before the host starts. `first` may be null.
  void put_behind(host::WriteGate* first) { first_ = first; }
  /// `options` must outlive this object. Before start() and after stop(), all deletions pass.
  void start(const PinKeeperOptions& options, host::NodeHost& host, OnDropped on_dropped);
  void stop() { is_running_ = false; }
  /// Call this once per second.
  void run_round(const registry::RegistryView& view);
  /// Call this with each new state of a range.
  void follow(GroupId id, const kv::Pins& pins) { recent_.follow(id, pins); }

  bool is_guarding(GroupId group) const override;
  Verdict judge(GroupId group, std::string_view command) override;

 private:
  struct Room {
    NodeId member;
    uint64_t bytes_max = 0;
  };
  /// Commands are known by their fingerprints.
  struct Batch {
    std::vector<uint64_t> commands;
    std::vector<SharedBytes> deletions;
    LockedValues locked;  ///< Those of the queue, while the batch is examined.
    size_t drops_pending = 0;
    bool may_pass = true;
  };
  using BatchPtr = std::shared_ptr<Batch>;
  /// The deletions of one range. One batch at a time is examined, so no pin is dropped twice.
  struct Queue {
    Batch next;
    bool is_examining = false;
    std::set<uint64_t> waiting;
    /// A write that has passed is judged again if it has to wait for a window. So it is remembered
    /// for the rest of this round, and for the next one.
    std::set<uint64_t> passed;
    std::set<uint64_t> passed_before;
    LockedValues locked;  ///< Forgotten as often as their copies.
    env::MonotonicTime locked_since;
  };

  /// nullopt if no member is so short of room that the keeper could be too late. Any thread.
  std::optional<Room> least_room(GroupId group) const;
  void examine_next(GroupId group);
  void predict(GroupId group, const BatchPtr& batch, std::shared_ptr<const kv::KvReader> reader);
  void make_room(GroupId group, const BatchPtr& batch, const Room& room);
  void finish(GroupId group, Batch& batch);

  host::WriteGate* first_ = nullptr;
  // -- Constant once `is_running_` is set.
  const PinKeeperOptions* options_ = nullptr;
  host::NodeHost* host_ = nullptr;
  OnDropped on_dropped_;
  std::atomic<bool> is_running_ = false;

  std::atomic<bool> has_tight_peers_ = false;
  RecentCopies recent_;
  mutable Mutex mutex_;
  std::map<NodeId, uint64_t> tight_peers_ MR_GUARDED_BY(mutex_);  ///< With their limits.
  std::map<GroupId, Queue> queues_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::upkeep
