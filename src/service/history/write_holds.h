#pragma once
// The holds of one node: while a cut is made, leaders keep changes of its span out of their logs.
// Holds only help a cut to succeed, so they live in memory and expire automatically.
// The class is thread-safe.

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "env/clock.h"
#include "host/write_gate.h"

namespace multiraft::service {

class WriteHolds final : public host::WriteGate {
 public:
  /// On average over this time, holds delay the writes of a range for at most a twentieth of it.
  /// One tenant can cause half of that.
  static constexpr int64_t kWindowNs = 60 * env::kSecond;
  static constexpr int64_t kRangeShare = 20;
  static constexpr int64_t kTenantShare = 40;

  struct Hold {
    uint64_t attempt = 0;
    std::string start;
    std::string end;  ///< Empty: the end of the keyspace.
    std::string tenant;
    env::MonotonicTime until;
    /// Decide steps pass, because they lead to the release of locks in other ranges.
    bool drains = false;
  };

  /// `clock` must outlive this object.
  explicit WriteHolds(const env::Clock& clock) : clock_(clock) {}

  /// False if no further hold may begin. A checkpoint gets only half of the time.
  bool has_time(GroupId range, std::string_view tenant, bool is_checkpoint) const;
  /// Replaces an earlier hold of the same attempt. The caller must call release() by `until`.
  void hold(GroupId range, Hold hold);
  /// Returns true if writes have been waiting.
  bool release(GroupId range, uint64_t attempt);

  bool is_guarding(GroupId group) const override;
  Verdict judge(GroupId group, std::string_view command) override;

 private:
  struct Standing {
    Hold hold;
    std::optional<env::MonotonicTime> delays_since{};
  };
  /// For a range and a tenant, or without one for all tenants.
  using DebtKey = std::pair<GroupId, std::optional<std::string>>;

  int64_t debt_ns(const DebtKey& key, env::MonotonicTime now) const MR_REQUIRES(mutex_);
  void charge(GroupId range, const Standing& standing) MR_REQUIRES(mutex_);

  const env::Clock& clock_;
  std::atomic<bool> is_empty_ = true;
  mutable Mutex mutex_;
  std::map<GroupId, std::vector<Standing>> holds_ MR_GUARDED_BY(mutex_);
  /// When the delays so far will be within the share.
  std::map<DebtKey, env::MonotonicTime> paid_at_ MR_GUARDED_BY(mutex_);
  size_t sweep_at_ MR_GUARDED_BY(mutex_) = 0;  ///< Doubles, so that sweeps are not quadratic.
};

}  // namespace multiraft::service
