#pragma once
// Linearizable reads of one replica's clients, from arrival until they may be served.
//
//   add() -> gathered --start_rounds()--> in a round --confirmed()--> wait_for() -> take_ready()
//               ^                             |
//               '---- failed() or timeout ----'
//
// A round confirms that the leader still leads, and serves all reads collected before it began.

#include <absl/functional/function_ref.h>

#include <list>
#include <optional>
#include <vector>

#include "env/clock.h"
#include "host/replica/requests.h"
#include "multiraft/types.h"
#include "raft/types.h"

namespace multiraft::host {

class ReadQueue {
 public:
  struct Round {
    raft::ReadId id;
    raft::ReadMode mode;
  };

  /// Ids count up from `first_id`, which must be random. The leader may still answer a round of an
  /// earlier process, or of a replica that this one replaced; its id must not match a new round
  /// (trap 15).
  explicit ReadQueue(uint64_t first_id) : next_id_(first_id) {}

  void add(PendingRead read) { gathered_.push_back(std::move(read)); }
  /// Some reads wait for the next round.
  bool gathering() const { return !gathered_.empty(); }
  /// Some reads wait for a round to start or to be confirmed.
  bool unconfirmed() const { return !gathered_.empty() || !rounds_.empty(); }
  bool empty() const { return !unconfirmed() && waiting_.empty(); }

  /// Returns the rounds to start in this turn: one per mode that some read needs. Empty while
  /// enough rounds are under way; further reads then share the next one.
  std::vector<Round> start_rounds(env::MonotonicTime now);
  /// When the round began; nullopt if it is no longer known.
  std::optional<env::MonotonicTime> started(raft::ReadId id) const;
  /// The round has succeeded. Returns its reads; empty if the round is no longer known.
  std::vector<PendingRead> confirmed(raft::ReadId id) { return take_round(id); }
  /// The round failed: its reads wait for the next one.
  void failed(raft::ReadId id);

  /// These reads are confirmed and may be served once `index` is applied.
  void wait_for(LogIndex index, std::vector<PendingRead> reads);
  /// Removes and returns the reads that may be served at `applied`.
  std::vector<PendingRead> take_ready(LogIndex applied);
  /// Removes and returns all reads that wait for an index.
  std::vector<PendingRead> take_waiting();
  std::vector<PendingRead> take_all();
  /// Removes and returns reads past their deadline. A round that is not answered for
  /// `round_timeout_ns` is given up (lost messages, a paused leader); its reads join the next one.
  std::vector<PendingRead> take_late(env::MonotonicTime now, int64_t round_timeout_ns);
  /// Removes and returns the reads that match, wherever they wait.
  std::vector<PendingRead> take_matching(absl::FunctionRef<bool(const PendingRead&)> matches);
  void for_each(absl::FunctionRef<void(const PendingRead&)> visit) const;

 private:
  struct RoundUnderWay {
    raft::ReadId id;
    env::MonotonicTime started;
    std::vector<PendingRead> reads;
  };
  struct Waiting {
    LogIndex index;
    std::vector<PendingRead> reads;
  };

  std::vector<PendingRead> take_round(raft::ReadId id);

  uint64_t next_id_;
  std::vector<PendingRead> gathered_;
  std::vector<RoundUnderWay> rounds_;  ///< Oldest first.
  std::list<Waiting> waiting_;         ///< By ascending index.
};

}  // namespace multiraft::host
