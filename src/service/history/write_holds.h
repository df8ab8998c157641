#pragma once
// The holds of one node: while a cut is made, leaders keep changes of its span out of their logs.
// Holds only help a cut to succeed, so they live in memory and expire automatically.
// The class is thread-safe.

#include <absl/functional/function_ref.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "env/clock.h"
#include "host/write_gate.h"
#include "kv/command.h"
#include "kv/txn/step.h"

namespace multiraft::service {

class WriteHolds final : public host::WriteGate {
 public:
  /// On average over this time, holds delay the writes of a range for at most one part in so many.
  static constexpr int64_t kWindowNs = 60 * env::kSecond;
  /// The most that Payer::waited_ns counts for.
  static constexpr int64_t kSeniorityNsMax = kWindowNs / 2;
  static constexpr int64_t kRangeShare = 20;
  static constexpr int64_t kTenantShare = 40;
  static constexpr int64_t kLeastSnapshotShare = 100;
  static constexpr int64_t kBackupCheckpointShare = 20;
  static constexpr int64_t kBackupSnapshotShare = 40;

  /// Decides which shares a hold uses.
  /// - The checkpoints of backups have a share of their own, and so have their snapshots.
  /// - Other checkpoints get kRangeShare, and those of one tenant kTenantShare.
  /// - Other snapshots get what the checkpoints leave of these, but at least kLeastSnapshotShare.
  struct Payer {
    std::string tenant;
    bool is_checkpoint = false;
    bool is_backup = false;
    /// A checkpoint may exceed a used-up share by the time for which it has waited. As the share
    /// recovers, the longest waiter is thus the first to be admitted, in all ranges alike.
    int64_t waited_ns = 0;
  };

  struct Hold {
    uint64_t attempt = 0;
    std::string start;
    std::string end;  ///< Empty: the end of the keyspace.
    Payer payer;
    env::MonotonicTime until;
    bool drains = false;  ///< It only refuses new locks.
    uint32_t worker = 0;  ///< That of the range.
  };
  /// Whether a hold that has spread since `began` applies to a range. It is called on the worker of
  /// that range, and must not call this object.
  using Covers = std::function<bool(GroupId range, env::MonotonicTime began)>;

  /// `clock` must outlive this object.
  explicit WriteHolds(const env::Clock& clock) : clock_(clock) {}

  /// False if no further hold may begin. An attempt that has a hold may always continue, because
  /// its delay would otherwise have been in vain.
  bool has_time(GroupId range, const Payer& payer, uint64_t attempt = 0) const;
  /// Replaces an earlier hold of the same attempt. The caller must call expire() at `until`.
  void hold(GroupId range, Hold hold);
  /// From now on the hold counts as a delay, even if it stops no write.
  void count_delay(GroupId range, uint64_t attempt);
  /// Returns true if writes may have been waiting.
  bool release(GroupId range, uint64_t attempt);
  /// Like release(), unless the hold was replaced by one that lasts longer than `until`.
  bool expire(GroupId range, uint64_t attempt, env::MonotonicTime until);

  // -- A hold that spreads over a worker passes to each range that it covers, at the first write
  // which it would stop. Idle ranges thus cost nothing, and new leaders and the children of splits
  // are held too. It also owns the holds that hold() begins for its attempt. The results name the
  // ranges whose writes may have been waiting.
  /// Replaces an earlier one of the same attempt. The caller must call lift() at `hold.until`.
  std::vector<GroupId> spread(Hold hold, Covers covers);
  /// Releases all ranges that are not kept, and continues with other ranges until a new time.
  /// nullopt if the attempt has no hold on this worker.
  std::optional<std::vector<GroupId>> narrow(uint32_t worker, uint64_t attempt,
                                             env::MonotonicTime until, Covers covers,
                                             absl::FunctionRef<bool(GroupId)> keeps);
  /// Ends what lasts no longer than `until`.
  std::vector<GroupId> lift(uint32_t worker, uint64_t attempt,
                            env::MonotonicTime until = env::MonotonicTime{INT64_MAX});

  /// A drain has run out although this transaction was being ended.
  void note_stuck(GroupId range, kv::TxnId id);
  /// The last transaction that was noted, for at least kWindowNs. It may have ended since.
  std::optional<kv::TxnId> stuck_in(GroupId range) const;

  bool is_guarding(GroupId group) const override;
  Verdict judge(GroupId group, std::string_view command) override;

 private:
  struct Standing {
    Hold hold;
    std::optional<env::MonotonicTime> delays_since{};
  };
  struct Spread {
    Hold hold;
    Covers covers;
    env::MonotonicTime began;
    std::set<GroupId> ranges{};  ///< Some of them may have been released.
  };
  enum class Account : uint8_t {
    kBackupCheckpoints,
    kBackupSnapshots,
    kCheckpoints,
    kTenantCheckpoints,
    kAll,  ///< Snapshots and checkpoints, except those of backups.
    kTenantAll,
    kSnapshots,
  };
  /// The tenant is empty unless the account is that of one tenant.
  using DebtKey = std::tuple<GroupId, Account, std::string>;
  struct Stuck {
    kv::TxnId id;
    env::MonotonicTime noted;
  };

  static int64_t share_of(Account account);
  static std::vector<DebtKey> charged_for(GroupId range, const Payer& payer);
  static DebtKey key_of(GroupId range, Account account, const Payer& payer);
  /// Null if the attempt has no hold.
  const Standing* find(GroupId range, uint64_t attempt) const MR_REQUIRES(mutex_);
  /// Since when the standing holds of this account have delayed writes without being charged.
  std::optional<env::MonotonicTime> uncharged_since(const DebtKey& key) const MR_REQUIRES(mutex_);
  int64_t debt_ns(const DebtKey& key, env::MonotonicTime now) const MR_REQUIRES(mutex_);
  std::vector<GroupId> ranges_of(uint32_t worker, uint64_t attempt) const;
  void inherit(GroupId range, const kv::CommandView& command);
  void charge(GroupId range, const Standing& standing) MR_REQUIRES(mutex_);

  const env::Clock& clock_;
  std::atomic<bool> is_empty_ = true;
  mutable Mutex mutex_;
  std::map<GroupId, std::vector<Standing>> holds_ MR_GUARDED_BY(mutex_);
  /// By worker and attempt.
  std::map<std::pair<uint32_t, uint64_t>, Spread> spreads_ MR_GUARDED_BY(mutex_);
  /// When the delays so far will be within the share.
  std::map<DebtKey, env::MonotonicTime> paid_at_ MR_GUARDED_BY(mutex_);
  /// Holds that overlap in time delay the writes of a range once, and are charged once.
  std::map<DebtKey, env::MonotonicTime> charged_until_ MR_GUARDED_BY(mutex_);
  std::map<GroupId, Stuck> stuck_ MR_GUARDED_BY(mutex_);
  size_t sweep_at_ MR_GUARDED_BY(mutex_) = 0;  ///< Doubles, so that sweeps are not quadratic.
};

}  // namespace multiraft::service
