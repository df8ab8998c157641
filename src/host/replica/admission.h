#pragma once
// Limits how many requests wait in a worker and in each of its groups. The decision is made when a
// request arrives; a request that was admitted is never refused later for lack of space. Each limit
// has a reserve for modest tenants (admission/divided_limit.h).

#include <absl/container/flat_hash_map.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "base/counter.h"
#include "base/limits.h"
#include "base/small_limits.h"
#include "multiraft/status.h"
#include "raft/raft.h"

namespace multiraft::host {

/// Limits of one worker; see base/limits.h.
struct AdmissionLimits {
  size_t writes = limits::kPendingWritesPerWorkerMax;
  size_t writes_of_group = limit_of("writes of a group", limits::kPendingWritesPerGroupMax, 4);
  size_t write_bytes = limits::kPendingWriteBytesPerWorkerMax;
  size_t write_bytes_of_group = limits::kPendingWriteBytesPerGroupMax;
  size_t reads = limits::kWaitingReadsPerWorkerMax;
  size_t reads_of_group = limit_of("reads of a group", limits::kWaitingReadsPerGroupMax, 4);
  size_t uncommitted_bytes = limits::kUncommittedBytesPerWorkerMax;
  size_t uncommitted_bytes_of_group = limits::kUncommittedBytesMax;
  size_t inflight_bytes = limits::kInflightBytesPerWorkerMax;
};

/// What is waiting at the moment.
struct Load {
  size_t writes = 0;
  size_t write_bytes = 0;
  size_t reads = 0;
  size_t uncommitted_bytes = 0;
};

struct WorkerLoad : Load {
  Counter published_write_bytes;  ///< A copy of `write_bytes` that other threads may read.
  absl::flat_hash_map<uint64_t, Load> by_tenant;  ///< Only those with waiting requests.
};

/// Counts the waiting requests of one worker. On the worker's thread only.
class Admission {
 public:
  /// The requests of one group.
  class Account {
   public:
    explicit Account(std::shared_ptr<WorkerLoad> all) : all_(std::move(all)) {}
    ~Account() { all_->uncommitted_bytes -= own_.uncommitted_bytes; }
    Account(const Account&) = delete;
    Account& operator=(const Account&) = delete;
    const Load& load() const { return own_; }

   private:
    friend class Admission;
    std::array<Load*, 3> loads(uint64_t tenant) {
      return {&own_, all_.get(), &all_->by_tenant[tenant]};
    }

    std::shared_ptr<WorkerLoad> all_;
    Load own_;
  };

  /// An admitted request. It counts until the ticket is destroyed, wherever it was moved to.
  class Ticket {
   public:
    Ticket() = default;
    Ticket(Ticket&& other) noexcept = default;
    Ticket& operator=(Ticket&& other) noexcept;
    ~Ticket() { release(); }

   private:
    friend class Admission;
    Ticket(std::shared_ptr<Account> account, uint64_t tenant, Load part);
    void release();

    std::shared_ptr<Account> account_;
    uint64_t tenant_ = 0;
    Load part_;
  };

  explicit Admission(const AdmissionLimits& limits = {})
      : limits_(limits),
        all_(std::make_shared<WorkerLoad>()),
        window_{.bytes_max = limits.inflight_bytes} {}

  std::shared_ptr<Account> open_account() const;
  /// kOverloaded: the message names the limit. If nothing waits, any single write is admitted.
  Result<Ticket> admit_write(const std::shared_ptr<Account>& account, size_t bytes,
                             uint64_t tenant = 0) const;
  Result<Ticket> admit_read(const std::shared_ptr<Account>& account, uint64_t tenant = 0) const;
  /// Records how many bytes this group, which leads, has proposed but not committed.
  void note_uncommitted(Account& account, size_t bytes) const;
  /// How many bytes of writes the group may propose now. If everything is committed, one write of
  /// any size is allowed.
  size_t proposal_room(const Account& account) const;
  /// Limits the unacknowledged appends of all groups of the worker together.
  raft::SharedWindow& window() { return window_; }
  const Load& load() const { return *all_; }
  Load load_of(uint64_t tenant) const;
  /// Any thread.
  uint64_t write_bytes() const { return all_->published_write_bytes.value(); }

 private:
  const AdmissionLimits limits_;
  std::shared_ptr<WorkerLoad> all_;
  raft::SharedWindow window_;
};

}  // namespace multiraft::host
