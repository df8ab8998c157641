#pragma once
// Faults for the schedule `history`. An undisturbed cut is right even without its last round,
// because its holds keep the ranges still. These faults let writes, transactions, splits and
// elections happen between its rounds.

#include <cstdint>
#include <optional>
#include <string>

#include "history_scene.h"
#include "range_orders.h"
#include "wire/messages.h"

namespace multiraft::sim {

class CutSchedules {
 public:
  CutSchedules(HistoryScene& scene, Operators& operators);

  void begin();
  void end() { is_active_ = false; }

  // -- Call these for everything that leaves a node.
  void sent(const std::string& host, const wire::Request& request);
  void sent(const wire::GroupMessage& message);

 private:
  /// What a delayed round races with.
  enum class Race : uint8_t {
    kBurst,       ///< So many changes that the history in memory forgets the first.
    kBoundaries,  ///< A split or a merge.
    kCommit,      ///< Transactions across ranges.
    kResponse,    ///< Only the response is late, so the cut succeeds after later writes.
  };
  /// A link that delivers nothing for the moment.
  struct Delay {
    std::string from;
    std::string to;
    GroupId ends_at_commit_in;  ///< Unless 0, it ends when this range decides a transaction.
  };

  void delay_round(const std::string& coordinator, GroupId range, Race race);
  void end_delay_after(int64_t ns);
  std::optional<std::string> draw_key_of(GroupId range);
  void spread_leaders();
  void depose_leader();

  HistoryScene& scene_;
  Machines& machines_;
  Operators& operators_;
  RangeOrders orders_;
  Prng random_;
  bool is_active_ = false;
  uint64_t delays_left_ = 0;
  std::optional<Delay> delay_;
};

}  // namespace multiraft::sim
