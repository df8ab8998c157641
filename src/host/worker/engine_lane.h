#pragma once
// Applies committed entries for those replicas of one worker that share a state machine engine:
// some wait to be applied, others are applied but the engine has not committed them yet.
//
//   add() -> waiting --Replica::apply()--> applied --engine's commit()--> Replica::finish_apply()
//
// Engines are independent: a worker has one lane per engine, and an engine that refuses a commit
// stops only its own lane. Meanwhile nothing more is applied, committed entries stay in the log,
// and the commit is repeated at growing intervals. If no batch is accepted for an election timeout,
// the engine counts as stalled, and its replicas give up leadership as they do when the log's disk
// hangs. The same happens if a read that must precede apply() makes no progress for that long.
//
// Used on the worker's thread.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/backoff.h"
#include "env/clock.h"
#include "host/disk/disk_stall_detector.h"
#include "host/worker/watched_read.h"
#include "multiraft/state_machine.h"
#include "multiraft/status.h"

namespace multiraft::host {

class Replica;

class EngineLane {
 public:
  struct Options {
    uint32_t worker = 0;
    int64_t stall_ns = 0;      ///< Stalled after this time without an accepted batch.
    int64_t retry_min_ns = 0;  ///< Pause before a refused commit is repeated: doubles...
    int64_t retry_max_ns = 0;  ///< ... up to this.
  };

  EngineLane(StateMachineEngine& engine, const Options& options);

  StateMachineEngine& engine() { return engine_; }
  const StateMachineEngine& engine() const { return engine_; }

  /// The replica has entries to apply. No effect if it is in the lane already.
  void add(Replica& group);
  void forget(const Replica& group);

  /// The replica cannot apply more before a read from the engine's disk ends: read_ended().
  /// Run the read through the result: a large command takes long on all replicas alike, so a new
  /// leader would not help.
  std::shared_ptr<WatchedRead> read_began(const Replica& group, std::atomic<uint64_t>& node_steps,
                                          env::MonotonicTime now);
  void read_ended(const Replica& group);

  /// Repeats a refused commit if it is time, or else applies one piece of the waiting entries and
  /// commits it. Subtracts what it applied from `bytes_left`; does nothing at 0. An error comes
  /// from the engine and means that the node cannot continue.
  Status run(env::MonotonicTime now, size_t& bytes_left);
  /// True if run() should be called again at once.
  bool has_work() const { return !refusing() && !waiting_.empty(); }
  /// True from a refused commit until a batch is accepted. Meanwhile replicas must not receive new
  /// entries to apply.
  bool refusing() const { return refused_since_.has_value(); }
  /// When to call run() again while the engine refuses.
  env::MonotonicTime retry_at() const { return retry_at_; }
  /// True once after a refusal has ended: replicas held back entries that can now be applied.
  bool take_resumed();

  /// True at most once per Options::stall_ns. A leader that refuses all writes because the engine
  /// falls behind then proposes an empty entry: a stall shows only when there is a batch to commit.
  bool take_probe(env::MonotonicTime now);

  /// Updates the stall state. Call it once per tick, and whenever the answer matters.
  DiskStallDetector::Change watch(env::MonotonicTime now);
  bool stalled() const { return stall_.stalled(); }
  /// True if the stall is so long that waiting clients get an error.
  bool stall_lasts() const;
  const DiskStallDetector& stall() const { return stall_; }
  void note_overload(env::MonotonicTime now) { stall_.note_overload(now); }
  /// Why the engine refuses: kNoSpace or kOverloaded. Ok if it does not.
  const Status& refusal() const { return refusal_; }

 private:
  struct Reading {
    const Replica* group;
    env::MonotonicTime since;  ///< Its start, or its last progress.
    std::shared_ptr<WatchedRead> progress;
  };
  std::optional<env::MonotonicTime> waiting_since() const;
  /// Returns how many bytes of commands it applied.
  size_t apply_piece(size_t bytes_max);
  Status commit(env::MonotonicTime now);
  void finish();

  StateMachineEngine& engine_;
  const Options options_;
  std::vector<Replica*> waiting_;    ///< In order of arrival.
  std::vector<Replica*> applied_;    ///< Their effects are in the engine's batch.
  std::vector<Replica*> finishing_;  ///< Null if the replica was destroyed meanwhile.
  std::vector<Reading> reads_;
  bool uncommitted_ = false;  ///< The batch is not empty; its replicas may be gone by now.
  bool resumed_ = false;
  std::optional<env::MonotonicTime> refused_since_;
  env::MonotonicTime retry_at_;
  env::MonotonicTime next_probe_;
  Backoff retries_;
  Status refusal_;
  DiskStallDetector stall_;
};

}  // namespace multiraft::host
