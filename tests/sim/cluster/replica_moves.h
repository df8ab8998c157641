#pragma once
// Makes replicas of ranges move: by request, because their node is dead, and because their node is
// removed from the cluster. Also plays the schedule `moves`, which disturbs each step of a move
// of a range, an explicit group or a store.

#include <cstdint>
#include <optional>

#include "range_orders.h"
#include "wiretap.h"

namespace multiraft::sim {

class ReplicaMoves {
 public:
  ReplicaMoves(Machines& machines, Operators& operators, RangeOrders& orders, Wiretap& wiretap,
               const Settings& settings);

  /// Plans a move, a death and a removal, which happen beside all other faults until end().
  void begin();
  void end() { over_ = true; }
  /// One round of the schedule `moves`.
  void disturb_a_move();

 private:
  struct Move {
    GroupId group;
    uint64_t to = 0;
  };
  /// The moments of a move, in their order.
  enum class Step : uint8_t { kRequested, kLearnerAdded, kCaughtUp, kJointEntered, kJointLeft };
  static constexpr uint64_t kSteps = 5;

  /// A move to a running node without a replica of the group; nullopt if there is none.
  std::optional<Move> draw_move(GroupId group);
  void kill_a_node();
  void remove_a_node();
  /// Calls the member function at a random time within so many election timeouts, unless the faults
  /// have ended by then.
  void soon(double elections_max, void (ReplicaMoves::*what)());
  void move_a_replica();

  static bool shows(const wire::GroupMessage& message, const Move& move, Step step);
  void disturb(const Move& move, Step step);
  void kill_target(const Move& move, Step step);
  void stop_registry(const Move& move);
  bool is_moving(GroupId group);

  int64_t elections(double most);

  Machines& machines_;
  Operators& operators_;
  RangeOrders& orders_;
  Wiretap& wiretap_;
  const Settings& settings_;
  Prng random_;
  bool over_ = false;
};

}  // namespace multiraft::sim
