#pragma once
// Judges each loss of a pin when it happens. A snapshot or feed that a client relies on may lose a
// pin only if it has expired, or if what clients have written exceeds a limit of docs/limits.md. It
// also checks that no entry saves more than its limit (invariants 32 and 33).

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>

#include "machines.h"
#include "peaks.h"
#include "range_clients.h"
#include "saved_bytes.h"

namespace multiraft::sim {

class PinJudge {
 public:
  /// Both must outlive this object. No command may be applied after it has been destroyed.
  PinJudge(Machines& machines, const RangeClients& writers);

  /// A client has created this snapshot or feed. Earlier losses are judged too.
  void promise(PinId pin);
  /// Its client is about to release or delete it.
  void release(PinId pin) { promised_.erase(pin); }
  /// True if it has lost a pin because of a limit.
  bool has_met_a_limit(PinId pin) const { return limited_.contains(pin); }

 private:
  struct Range {
    /// The last few seconds in which it has applied a command.
    std::deque<env::MonotonicTime> active_at;
    std::map<uint64_t, Peaks> members;  ///< By node. 1: it has a replica.
  };

  const KeySpace& truth() const { return machines_.agreement().key_space(); }
  void applied(const KeySpace::Effects& effects);
  void note_activity(GroupId id);
  void note_members(GroupId id);

  void judge_saved_rows(const KeySpace::Effects& effects);
  void judge_loss_in_write(const KeySpace::Effects& effects, const kv::Pin& pin);
  void judge_drop(const KeySpace::Effects& effects, const kv::Pin& pin);
  /// What the pins would need if a deletion of the key that a client has asked for were applied.
  uint64_t deletion_bytes(const std::string& key, env::MonotonicTime since) const;
  bool needs_deleted_values(const kv::Pins& pins, const kv::Pin& pin,
                            env::MonotonicTime since) const;
  bool has_full_member(GroupId id, env::MonotonicTime since);

  Machines& machines_;
  const RangeClients& writers_;
  const Settings& settings_;
  SavedBytes saved_;
  std::map<GroupId, Range> ranges_;
  std::set<PinId> promised_;
  std::set<PinId> limited_;
  /// The violation, for pins that were dropped without a reason while nobody relied on them yet.
  std::map<PinId, std::string> unexplained_;
};

}  // namespace multiraft::sim
