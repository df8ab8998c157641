#pragma once
// What the merged watches of one worker share: their ways to the nodes, and one timer that looks
// for silent nodes on behalf of all of them.

#include <cstdint>
#include <map>
#include <memory>

#include "keyspace/router.h"
#include "keyspace/watch/held_answers.h"
#include "keyspace/watch/part_source.h"

namespace multiraft::keyspace {

class MergedWatch;

/// Counts the bookkeeping for one part with borders of this size. Null: there is no memory. This is
/// the only limit on the number of watched ranges.
inline admission::Charge charge_part(const admission::Account& account, size_t border_bytes) {
  constexpr size_t kPartBytes = 1'024;
  return MemoryCharge::take(account.memory(), kPartBytes + 2 * border_bytes);
}

struct WatchHub : RouterContext, std::enable_shared_from_this<WatchHub> {
  WatchHub(const RouterContext& context, uint64_t random);
  ~WatchHub();

  /// Until release(), `watch` is woken if the node is silent.
  std::unique_ptr<PartSource> connect(MergedWatch& watch, const service::MemberAddress& member);
  void release(const MergedWatch& watch, NodeId node);

  bool is_stopped = false;  ///< Nothing is sent any more, and the references may soon dangle.
  /// For watches and sessions. It starts at random, so that those of other workers differ. Maps
  /// are ordered by it and not by address, so that a simulation can be repeated.
  uint64_t next_number;
  RangeCaller* ranges = nullptr;
  Cuts* cuts = nullptr;
  Snapshots* snapshots = nullptr;
  HeldAnswers answers;
  std::map<uint64_t, MergedWatch*> watches;
  std::map<uint64_t, std::unique_ptr<MergedWatch>> opening;  ///< Not handed to their callers yet.

 private:
  void look_for_silence();

  std::map<NodeId, std::map<uint64_t, MergedWatch*>> users_;  ///< Of other nodes.
  bool will_look_ = false;
};

}  // namespace multiraft::keyspace
