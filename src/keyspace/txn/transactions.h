#pragma once
// What the routers of one node share about transactions across ranges (README.md).

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "admission/quota.h"
#include "base/mutex.h"
#include "base/small_limits.h"
#include "env/clock.h"
#include "kv/txn/txn_table.h"

namespace multiraft::keyspace {

/// For metrics.
struct TransactionStats {
  // -- Of those that this node has coordinated.
  uint64_t completed = 0;
  uint64_t failed = 0;  ///< Certainly not applied.
  uint64_t unknown = 0;
  uint64_t repeated = 0;  ///< Attempts after the first.
  uint64_t swept = 0;     ///< Ended here for a coordinator that was gone.
  // -- In the replicas of this node.
  uint64_t locks = 0;
  uint64_t records = 0;
  uint64_t oldest_lock_ms = 0;
};

/// One per node. Thread-safe.
class Transactions {
 public:
  /// Attempts that a node works on at a time.
  static constexpr size_t kAttemptsMax = 4'096;

  /// An attempt counts as running while a copy of this exists. It may outlive the node.
  using Attempt = std::shared_ptr<const uint64_t>;

  /// To be given to the engine.
  kv::TxnTables& tables() { return tables_; }
  /// `number` must be random. Null if too many are running for this tenant to start one.
  Attempt start(uint64_t number, const admission::Account& account);
  /// Keeps an attempt running without counting it, while only its record is left.
  Attempt prolong(uint64_t number);
  bool is_running(uint64_t number) const;
  /// The sweeper has found that another node has dropped an attempt, as it does when it restarts.
  void note_failure(NodeId coordinator, env::MonotonicTime now);
  bool has_failed(NodeId coordinator, env::MonotonicTime since) const;
  /// Tickets should grow with time on all nodes alike, but any value is safe (kv/txn/README.md).
  uint64_t ticket(const env::Clock& clock) const;
  /// A range has refused a ticket. Its floor may come from a clock that was ahead.
  void note_ticket_floor(uint64_t floor, const env::Clock& clock);
  TransactionStats stats(kv::WallTime now);

  std::atomic<uint64_t> completed{0};
  std::atomic<uint64_t> failed{0};
  std::atomic<uint64_t> unknown{0};
  std::atomic<uint64_t> repeated{0};
  std::atomic<uint64_t> swept{0};

 private:
  struct Running {
    Mutex mutex;
    std::multiset<uint64_t> numbers MR_GUARDED_BY(mutex);
  };
  Attempt add(uint64_t number, admission::Quota::Places place);

  admission::Quota attempts_{limit_of("attempts", kAttemptsMax, 2), admission::Resource::kRequests};
  kv::TxnTables tables_;
  std::atomic<uint64_t> ticket_lead_us_{0};
  mutable Mutex mutex_;
  std::map<NodeId, env::MonotonicTime> failures_ MR_GUARDED_BY(mutex_);
  const std::shared_ptr<Running> running_ = std::make_shared<Running>();
};

/// The locks of one range, for operators.
struct LockReport {
  static constexpr size_t kListedMax = 10;
  struct Held {
    std::string key;
    std::string home;
    NodeId coordinator;
    uint64_t age_ms = 0;  ///< By the wall clocks of the range's leaders.
  };
  uint64_t count = 0;
  std::vector<Held> oldest;
};

}  // namespace multiraft::keyspace
