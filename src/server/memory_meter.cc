#include "server/memory_meter.h"

#include <algorithm>

#include "http/access_stats.h"

namespace multiraft::server {
namespace {

std::string budget_family(const std::string& name, const char* help, const BudgetBytes& bytes) {
  std::string text = "# HELP " + name + " " + help + "\n# TYPE " + name + " gauge\n";
  for (const BudgetRow& row : budget_table()) {
    text.append(name).append("{budget=\"").append(row.name).append("\"} ");
    text.append(std::to_string(bytes[row.budget])).append("\n");
  }
  return text;
}

}  // namespace

void MemoryMeter::start(const rest::RestServer& rest, bool uses_tls) {
  uses_tls_ = uses_tls;
  rest_ = &rest;
  node_.admission().parent().start(plan_.parent_bytes(),
                                   [this] { return read_work().in_parent(); });
}

BudgetBytes MemoryMeter::read_work() const {
  BudgetBytes used;
  const node::WorkMemory work = node_.work_memory();
  used[Budget::kRequests] = work.request_bytes;
  // This estimate is the worst case, and must not use up the parent if -read_threads is high.
  used[Budget::kSlowReads] =
      std::min(work.slow_reads * kSlowReadBytes, plan_.bytes(Budget::kSlowReads));
  used[Budget::kWaitingWrites] = work.waiting_write_bytes;
  used[Budget::kWritesInProgress] = work.write_bytes;
  used[Budget::kSendQueues] = work.send_queue_bytes;
  used[Budget::kPeerResponses] = work.peer_response_bytes;
  used[Budget::kBackground] = work.background_bytes;
  used[Budget::kLocks] = work.lock_bytes;
  const etcd::StoresStats stores = node_.stores().stats();
  used[Budget::kStoreResponses] = stores.response_bytes;
  used[Budget::kStoreEffects] = node_.stores().machine().effect_budget().used();
  used[Budget::kStoreWatchers] = stores.bytes_held;
  used[Budget::kStoreConnections] = ports_.memory_bytes();
  if (const rest::RestServer* rest = rest_) {
    const http::ConnectionLoad load = rest->load();
    used[Budget::kWaitingResponses] = load.backlog_bytes;
    used[Budget::kTlsConnections] = uses_tls_ ? load.connections * kTlsConnectionBytes : 0;
  }
  return used;
}

std::string MemoryMeter::metrics(const host::HostStats& host) const {
  BudgetBytes used = read_work();
  const kv::KvEngineStats engine = node_.engine().stats();
  used[Budget::kBlockCache] = engine.block_cache_bytes;
  used[Budget::kMemtables] = engine.memtable_bytes;
  used[Budget::kIdempotencyTables] = node_.engine().idempotency_memory().used_bytes;
  used[Budget::kLogCache] = host.log.cache_bytes;
  used[Budget::kWatchHistory] = node_.watch_feed().history_bytes();
  BudgetBytes allowed;
  for (const BudgetRow& row : budget_table()) {
    allowed[row.budget] = plan_.limit(row.budget, node_.node().host().workers());
  }
  return budget_family("multiraft_memory_budget_used_bytes", "Memory that a budget holds", used) +
         budget_family("multiraft_memory_budget_limit_bytes", "The limit of a budget", allowed) +
         http::metric_text("multiraft_memory_parent_used_bytes", "gauge",
                           "Memory that all shared budgets hold together", used.in_parent()) +
         http::metric_text("multiraft_memory_parent_limit_bytes", "gauge",
                           "The use of the shared budgets at which new requests are refused",
                           plan_.parent_bytes()) +
         http::metric_text("multiraft_memory_parent_refusals_total", "counter",
                           "Requests that were refused because of the sum of the shared budgets",
                           node_.admission().parent().refusals());
}

}  // namespace multiraft::server
