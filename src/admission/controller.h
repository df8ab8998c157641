#pragma once
// The admission control of one node: its tenants, its parent budget, its pacer, the queues of each
// worker, and the read pool.

#include <memory>
#include <utility>
#include <vector>

#include "admission/accounts.h"
#include "admission/parent_budget.h"
#include "admission/read_pool.h"
#include "admission/scheduler.h"
#include "admission/tenants.h"
#include "admission/write_pacer.h"
#include "admission/write_windows.h"
#include "base/assert.h"

namespace multiraft::admission {

/// Thread-safe. The pool and the workers must be stopped before this object is destroyed.
class Controller {
 public:
  Controller(
      env::BlockingPool& pool, const env::Clock& clock, const std::vector<env::Executor*>& workers,
      size_t write_bytes_per_worker = limits::kPendingWriteBytesPerWorkerMax,
      WritePacer::Members members = [](GroupId) { return std::vector<NodeId>(); })
      : pacer_(clock, std::move(members)),
        parent_(clock),
        read_pool_(pool, clock, *workers.front()) {
    for (env::Executor* worker : workers) {
      schedulers_.push_back(std::make_unique<Scheduler>(*worker, clock));
      windows_.push_back(
          std::make_unique<WriteWindows>(*worker, clock, write_bytes_per_worker, &pacer_));
    }
  }

  const std::shared_ptr<Tenants>& tenants() const { return tenants_; }
  const Account& background() const { return background_; }
  ParentBudget& parent() { return parent_; }
  WritePacer& pacer() { return pacer_; }
  ReadPool& read_pool() { return read_pool_; }
  Scheduler& scheduler(size_t worker) const { return *schedulers_[worker]; }
  Scheduler& scheduler_of(const env::Executor& worker) const { return scheduler(index_of(worker)); }
  WriteWindows& windows_of(const env::Executor& worker) const {
    return *windows_[index_of(worker)];
  }
  uint64_t waiting_write_bytes() const {
    uint64_t sum = 0;
    for (const auto& windows : windows_) sum += windows->waiting_bytes();
    return sum;
  }

 private:
  size_t index_of(const env::Executor& worker) const {
    for (size_t i = 0; i < schedulers_.size(); ++i) {
      if (&schedulers_[i]->executor() == &worker) return i;
    }
    MR_UNREACHABLE("the executor is not a worker");
  }

  const std::shared_ptr<Tenants> tenants_ = std::make_shared<Tenants>();
  const Account background_ = open_background_account(*tenants_);
  WritePacer pacer_;
  std::vector<std::unique_ptr<Scheduler>> schedulers_;
  std::vector<std::unique_ptr<WriteWindows>> windows_;
  ParentBudget parent_;
  ReadPool read_pool_;
};

}  // namespace multiraft::admission
