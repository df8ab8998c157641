#include "server/memory_plan.h"

#include <algorithm>

#include "admission/accounts.h"
#include "admission/divided_limit.h"
#include "host/options.h"
#include "keyspace/router.h"
#include "kv/store/effect_budget.h"

namespace multiraft::server {
namespace {

using limits::kKiB;
using limits::kMiB;
using Size = BudgetRow::Size;

constexpr uint64_t kSmallestNodeBytes = 512 * kMiB;
/// A smaller node needs its memory for the work in progress.
constexpr uint64_t kGrowingNodeBytesMin = 4'096 * uint64_t{kMiB};
/// The largest request and its response need this much.
constexpr uint64_t kRequestBytesMin = 160 * kMiB;
constexpr uint64_t kParentBytesMin = 256 * kMiB;

constexpr Size fraction(uint64_t divisor, uint64_t bytes_min = 0, uint64_t bytes_max = UINT64_MAX) {
  return {divisor, bytes_min, bytes_max};
}
constexpr Size exactly(uint64_t bytes) { return {1, bytes, bytes}; }
/// HostOptions::buffer_bytes configures three budgets at once.
constexpr Size kWorkerBuffers = fraction(8);

uint64_t request_bytes_each(uint64_t bytes) { return std::min<uint64_t>(bytes, 256 * kMiB); }

// -- How the workers divide a budget.

uint64_t undivided(uint64_t bytes, uint32_t /*workers*/) { return bytes; }
uint64_t for_each_worker(uint64_t bytes, uint32_t workers) { return bytes * workers; }
uint64_t for_node_and_workers(uint64_t bytes, uint32_t workers) { return bytes * (workers + 1); }
uint64_t in_worker_shares(uint64_t bytes, uint32_t workers) {
  return host::worker_share(bytes, workers) * workers;
}
uint64_t in_log_caches(uint64_t bytes, uint32_t workers) {
  return host::worker_share(bytes, workers, 0) * workers;
}
/// See make_worker_budgets().
uint64_t in_request_budgets(uint64_t bytes, uint32_t workers) {
  const uint64_t each = request_bytes_each(bytes);
  return each * std::min<uint64_t>(workers, bytes / each);
}

constexpr std::array<BudgetRow, kBudgetCount> kBudgetTable = {{
    {Budget::kBlockCache, "block_cache", BudgetKind::kFixed, fraction(8, 64 * kMiB), undivided,
     "RocksDB's cache; set by -cache_mb"},
    // A split waits for a flush, and a restart applies the memtables again, so they stop growing.
    {Budget::kMemtables, "memtables", BudgetKind::kFixed, fraction(16, 48 * kMiB, 384 * kMiB),
     undivided, "RocksDB's three memtables; raised by -engine_buffer_kb"},
    {Budget::kIdempotencyTables, "idempotency_tables", BudgetKind::kFixed, fraction(16, 32 * kMiB),
     undivided, "hashes of idempotency keys"},
    {Budget::kLogCache, "log_cache", BudgetKind::kFixed, fraction(8, 64 * kMiB), in_log_caches,
     "cached log entries"},
    {Budget::kWatchHistory, "watch_history", BudgetKind::kFixed,
     fraction(16, 32 * kMiB, 256 * kMiB), undivided, "history for watches"},
    {Budget::kRequests, "requests", BudgetKind::kShared, fraction(8, kRequestBytesMin),
     in_request_budgets, "request bodies, what is built from them, watches, and large responses"},
    {Budget::kWaitingResponses, "waiting_responses", BudgetKind::kShared, fraction(32, 16 * kMiB),
     undivided, "other responses that wait for their clients, and large headers"},
    {Budget::kSlowReads, "slow_reads", BudgetKind::kShared,
     fraction(8, 3 * kSlowReadBytes, 64 * kSlowReadBytes), undivided,
     "reads that are large or need the disk, estimated at 4 MiB each"},
    {Budget::kWaitingWrites, "waiting_writes", BudgetKind::kShared, kWorkerBuffers,
     in_worker_shares, "writes that wait for their tenant's window"},
    {Budget::kWritesInProgress, "writes_in_progress", BudgetKind::kShared, kWorkerBuffers,
     in_worker_shares, "writes that are being replicated and applied"},
    {Budget::kSendQueues, "send_queues", BudgetKind::kShared, kWorkerBuffers, in_worker_shares,
     "messages that wait to be sent to other nodes"},
    {Budget::kPeerResponses, "peer_responses", BudgetKind::kNested,
     exactly(keyspace::kPeerResponseBytesMax), for_each_worker,
     "large responses to other nodes, within the send queues"},
    {Budget::kBackground, "background", BudgetKind::kShared, exactly(admission::kBackgroundBytes),
     for_node_and_workers, "the node's own work, such as ending transactions"},
    {Budget::kStoreResponses, "store_responses", BudgetKind::kShared, fraction(16), undivided,
     "responses of etcd stores under construction"},
    {Budget::kStoreEffects, "store_effects", BudgetKind::kShared,
     exactly(kv::EffectBudget::kBytesMax), undivided,
     "changes that etcd stores have computed but not yet written"},
    {Budget::kStoreConnections, "store_connections", BudgetKind::kLasting, fraction(8), undivided,
     "connections of etcd stores, and their messages"},
    {Budget::kStoreWatchers, "store_watchers", BudgetKind::kLasting, fraction(24), undivided,
     "watchers and waiting calls of etcd stores"},
    {Budget::kTlsConnections, "tls_connections", BudgetKind::kLasting,
     fraction(8, 0, limits::kHttpConnectionsMax* kTlsConnectionBytes), undivided,
     "connections to the API of a secure node, estimated at 48 KiB each"},
    // The largest transaction locks 4 MiB of keys, and must fit into half of this.
    {Budget::kLocks, "locks", BudgetKind::kLasting, fraction(16, 16 * kMiB, 128 * kMiB), undivided,
     "locks of transactions"},
}};

std::string_view name_of_kind(BudgetKind kind) {
  return kind == BudgetKind::kFixed ? "fixed" : kind == BudgetKind::kNested ? "nested" : "shared";
}

std::string budget_line(std::string_view name, std::string_view kind, std::string_view mib,
                        std::string_view holds) {
  const auto padded = [](std::string_view text, size_t columns) {
    return std::string(text).append(columns - std::min(columns, text.size()) + 2, ' ');
  };
  return padded(name, 18) + padded(kind, 6) + padded(mib, 6).append(holds) + "\n";
}

}  // namespace

std::span<const BudgetRow> budget_table() { return kBudgetTable; }

uint64_t BudgetBytes::in_parent() const {
  uint64_t sum = 0;
  for (const BudgetRow& row : kBudgetTable) sum += row.counts_in_parent() ? (*this)[row.budget] : 0;
  return sum;
}

MemoryPlan::MemoryPlan(uint64_t total_bytes, uint64_t cache_bytes, uint64_t memtable_bytes,
                       uint64_t disk_scale)
    : total_bytes_(total_bytes) {
  for (const BudgetRow& row : kBudgetTable) {
    bytes_[row.budget] =
        std::clamp(total_bytes / row.size.divisor, row.size.bytes_min, row.size.bytes_max);
  }
  if (total_bytes >= kGrowingNodeBytesMin) {
    uint64_t& cache = bytes_[Budget::kBlockCache];
    uint64_t& history = bytes_[Budget::kWatchHistory];
    cache = std::min(cache * disk_scale, total_bytes / 3);
    history = std::min(history * disk_scale, total_bytes / 16);
  }
  if (cache_bytes != 0) bytes_[Budget::kBlockCache] = cache_bytes;
  bytes_[Budget::kMemtables] = std::max(bytes_[Budget::kMemtables], kMemtablesMax * memtable_bytes);
  // A large -cache_mb must not shrink the parent so far that idle clients could use it up. They
  // leave room for the largest body, also to tenants that cannot use the parent's reserve.
  const uint64_t needed = sum_of(BudgetKind::kLasting) + limits::kHttpBodyBytesMax + kMiB;
  const uint64_t least =
      std::max(kParentBytesMin, needed + needed / (admission::DividedLimit::kReserveDivisor - 1));
  const uint64_t set_aside = sum_of(BudgetKind::kFixed) + margin_bytes();
  parent_bytes_ = std::max(least, total_bytes - std::min(total_bytes, set_aside));
}

uint64_t MemoryPlan::sum_of(BudgetKind kind) const {
  uint64_t sum = 0;
  for (const BudgetRow& row : kBudgetTable) sum += row.kind == kind ? bytes_[row.budget] : 0;
  return sum;
}

uint64_t MemoryPlan::limit(Budget budget, uint32_t workers) const {
  return kBudgetTable[static_cast<size_t>(budget)].limit_with(bytes_[budget], workers);
}

// The smallest node has nothing to spare, which is why the manual asks for a higher hard limit.
uint64_t MemoryPlan::margin_bytes() const {
  return (total_bytes_ - std::min(total_bytes_, kSmallestNodeBytes)) / 8;
}

uint64_t MemoryPlan::excess_bytes() const {
  const uint64_t planned = sum_of(BudgetKind::kFixed) + parent_bytes_;
  return planned - std::min(planned, total_bytes_);
}

uint64_t MemoryPlan::request_bytes_per_worker() const {
  return request_bytes_each(bytes(Budget::kRequests));
}

uint64_t MemoryPlan::pending_requests_max() const {
  return std::max(total_bytes_, kSmallestNodeBytes) / (32 * kKiB);
}

uint32_t MemoryPlan::read_threads_max() const {
  return static_cast<uint32_t>(bytes(Budget::kSlowReads) / kSlowReadBytes);
}

uint32_t MemoryPlan::workers_max() const {
  return static_cast<uint32_t>(
      std::clamp<uint64_t>(bytes(Budget::kWritesInProgress) / host::kWorkerBufferBytesMin, 1, 64));
}

std::string MemoryPlan::describe(uint32_t workers) const {
  const auto mib = [](uint64_t bytes) { return std::to_string(bytes / kMiB); };
  std::string text = budget_line("BUDGET", "KIND", "MIB", "HOLDS");
  for (const BudgetRow& row : kBudgetTable) {
    text +=
        budget_line(row.name, name_of_kind(row.kind), mib(limit(row.budget, workers)), row.holds);
  }
  return text + budget_line("parent", "parent", mib(parent_bytes_), "all shared budgets together");
}

}  // namespace multiraft::server
