#pragma once
// What the clients of snapshots and feeds share: their judges, their calls, and the writes that
// they provoke.

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "instant_judge.h"
#include "keyspace/history/snapshots.h"
#include "machines.h"
#include "pin_judge.h"
#include "range_clients.h"
#include "router_calls.h"

namespace multiraft::sim {

class HistoryScene {
 public:
  struct Span {
    std::string start;
    std::string end;
  };
  using SnapshotDone = RouterCalls::Then<keyspace::Snapshot>;

  HistoryScene(Machines& machines, RangeClients& writers);

  Machines& machines() { return machines_; }
  Prng& random() { return random_; }
  const KeySpace& truth() const { return machines_.agreement().key_space(); }
  InstantJudge& judge() { return judge_; }
  PinJudge& pin_judge() { return pin_judge_; }
  RouterCalls& calls() { return calls_; }

  /// Runs `what` after up to this many election timeouts.
  void pause(double elections_max, std::function<void()> what);
  /// Each end is open, or at a key of the clients, or between two of them.
  Span draw_span();
  /// A key that some client writes.
  std::string draw_key();
  /// A key that only this class writes.
  std::string draw_unusual_key();
  static std::string unusual_key(uint64_t number);

  /// Unless it is 0, consumers connect to this node.
  uint64_t deposed_leader() const { return deposed_leader_; }
  void set_deposed_leader(uint64_t node) { deposed_leader_ = node; }

  /// A cut takes about a millisecond, which the usual writes would hardly ever hit. This sends some
  /// during the next one.
  void provoke_writes();
  /// Sends so many writes at random times within the next `ns`.
  void write_during(int64_t ns, uint64_t count);
  /// Writes this unusual key and another one, which is often in another range, in one transaction.
  void transact_with(const std::string& first);
  /// Writes a value to this unusual key that fills a block of the history in memory.
  void write_much(const std::string& key);
  /// Writes a value of this size to this unusual key, also after end_writes().
  void write_sized(const std::string& key, uint64_t bytes);
  /// Writes these unusual keys in one transaction through this node, also after end_writes().
  void write_at(uint64_t node, const std::vector<std::string>& keys,
                std::function<void()> done = nullptr);
  void end_writes() { provokes_writes_ = false; }
  /// True once every key with a TTL has expired and no write of this class is in progress.
  bool have_writes_ended(std::string& missing) const;

  /// Creates a snapshot while keys are written, and judges its position.
  void take_snapshot(const Span& span, uint32_t ttl_seconds, SnapshotDone done);
  /// The same at once, through this node (0: any), and without writes.
  void take_snapshot_at(uint64_t node, const Span& span, uint32_t ttl_seconds, SnapshotDone done,
                        bool is_backup = false);

 private:
  /// The other clients neither let keys expire, nor write a key twice in one entry.
  void write_unusually();
  /// As a restore of a prefix does, it loads a key with an ETag from long ago.
  void load_old_row();
  void send(const kv::Transaction& transaction, uint64_t node = 0,
            std::function<void()> done = nullptr);
  void check_expiry(const keyspace::Snapshot& snapshot, uint32_t ttl_seconds);

  Machines& machines_;
  RangeClients& writers_;
  Prng random_;
  RouterCalls calls_;
  InstantJudge judge_;
  PinJudge pin_judge_;
  bool provokes_writes_ = true;
  uint64_t deposed_leader_ = 0;
  uint64_t writes_ = 0;
  uint64_t open_writes_ = 0;
};

}  // namespace multiraft::sim
