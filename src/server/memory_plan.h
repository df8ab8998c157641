#pragma once
// The table of a node's memory budgets. The server creates the budgets from it, and the metrics,
// -memory_budgets and docs/limits.md list its rows. ADR 0048 gives the reasons.

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/limits.h"

namespace multiraft::server {

/// In the order of the table's rows.
enum class Budget : uint8_t {
  kBlockCache,
  kMemtables,
  kIdempotencyTables,
  kLogCache,
  kWatchHistory,
  kRequests,
  kWaitingResponses,
  kSlowReads,
  kWaitingWrites,
  kWritesInProgress,
  kSendQueues,
  kPeerResponses,
  kBackground,
  kStoreResponses,
  kStoreEffects,
  kStoreConnections,
  kStoreWatchers,
  kTlsConnections,
  kLocks,
};
inline constexpr size_t kBudgetCount = static_cast<size_t>(Budget::kLocks) + 1;

enum class BudgetKind : uint8_t {
  /// A cache, which is normally full and never causes a refusal. Its whole limit is set aside.
  kFixed,
  /// The parent counts its use, which ends with the requests that cause it.
  kShared,
  /// The parent counts its use, but idle clients can hold it for any time. All such budgets
  /// together must therefore leave room in the parent.
  kLasting,
  /// A limit on a part of another budget, which counts the same bytes.
  kNested,
};

struct BudgetRow {
  Budget budget;
  std::string_view name;  ///< The label in metrics, which is promised to users.
  BudgetKind kind;
  /// The budget is configured with this fraction of the memory, within these bounds.
  struct Size {
    uint64_t divisor;
    uint64_t bytes_min;
    uint64_t bytes_max;
  } size;
  /// The limit that results once the configured size has been divided among the workers.
  uint64_t (*limit_with)(uint64_t bytes, uint32_t workers);
  std::string_view holds;

  bool counts_in_parent() const {
    return kind == BudgetKind::kShared || kind == BudgetKind::kLasting;
  }
};

std::span<const BudgetRow> budget_table();

/// A number of bytes for each budget.
class BudgetBytes {
 public:
  uint64_t& operator[](Budget budget) { return bytes_[static_cast<size_t>(budget)]; }
  uint64_t operator[](Budget budget) const { return bytes_[static_cast<size_t>(budget)]; }
  /// The sum of the budgets that the parent counts.
  uint64_t in_parent() const;

 private:
  std::array<uint64_t, kBudgetCount> bytes_{};
};

/// A connection with OpenSSL's buffer for a record that has arrived in part.
inline constexpr uint64_t kTlsConnectionBytes = 48 * limits::kKiB;
/// The most that a read holds, besides its result, while it waits for the disk.
inline constexpr uint64_t kSlowReadBytes = 4 * limits::kMiB;
/// One memtable receives writes while the others are flushed.
inline constexpr int kMemtablesMax = 3;

class MemoryPlan {
 public:
  /// `cache_bytes` replaces the size of the block cache, unless it is 0. The budget of the
  /// memtables grows if it has no room for memtables of `memtable_bytes`. The caches of a node
  /// with at least 4 GiB grow with `disk_scale` (disk_budget.h).
  explicit MemoryPlan(uint64_t total_bytes, uint64_t cache_bytes = 0, uint64_t memtable_bytes = 0,
                      uint64_t disk_scale = 1);

  /// The size with which the budget is configured.
  uint64_t bytes(Budget budget) const { return bytes_[budget]; }
  /// What the budget can hold on the whole node.
  uint64_t limit(Budget budget, uint32_t workers) const;
  /// The limit for BudgetBytes::in_parent(). It does not depend on the number of workers.
  uint64_t parent_bytes() const { return parent_bytes_; }
  /// The memory that is left for what no budget counts, such as replicas and plain connections.
  uint64_t margin_bytes() const;
  /// By how much the fixed budgets and the parent exceed the memory. This is 0 unless the node has
  /// less than 512 MiB, or -cache_mb or -engine_buffer_kb is large.
  uint64_t excess_bytes() const;

  // -- Limits that follow from the sizes.
  uint64_t memtable_bytes() const { return bytes(Budget::kMemtables) / kMemtablesMax; }
  uint64_t request_bytes_per_worker() const;
  uint64_t pending_requests_max() const;
  uint32_t read_threads_max() const;
  uint32_t workers_max() const;  ///< For a new state directory.

  /// The output of -memory_budgets.
  std::string describe(uint32_t workers) const;

 private:
  uint64_t sum_of(BudgetKind kind) const;

  uint64_t total_bytes_;
  BudgetBytes bytes_;
  uint64_t parent_bytes_ = 0;
};

}  // namespace multiraft::server
