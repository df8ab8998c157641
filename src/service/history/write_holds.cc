#include "service/history/write_holds.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/span.h"
#include "kv/command.h"
#include "kv/txn/step.h"

namespace multiraft::service {
namespace {

bool would_change(const kv::CommandView& command, const WriteHolds::Hold& span) {
  const auto is_inside = [&](const auto& item) { return span_of(span).contains(item.key); };
  const auto writes_inside = [&](const kv::Operation& operation) {
    return operation.kind != kv::Operation::Kind::kGet && operation.touches(span.start, span.end);
  };
  if (command.kind == kv::CommandKind::kPut || command.kind == kv::CommandKind::kDelete) {
    return is_inside(command);
  }
  if (command.kind == kv::CommandKind::kDeleteRange) {
    return span_of(span).meets({command.key, command.end});
  }
  // Of the steps, only those that lock or decide name any operations.
  return std::ranges::any_of(command.transaction.then, writes_inside) ||
         std::ranges::any_of(command.transaction.otherwise, writes_inside) ||
         std::ranges::any_of(command.expiring, is_inside) ||
         std::ranges::any_of(command.load.rows, is_inside);
}

int64_t debt_limit_ns(const WriteHolds::Payer& payer) {
  return WriteHolds::kWindowNs +
         (payer.is_checkpoint ? std::min(payer.waited_ns, WriteHolds::kSeniorityNsMax) : 0);
}

}  // namespace

int64_t WriteHolds::share_of(Account account) {
  switch (account) {
    case Account::kBackupCheckpoints:
      return kBackupCheckpointShare;
    case Account::kBackupSnapshots:
      return kBackupSnapshotShare;
    case Account::kCheckpoints:
    case Account::kAll:
      return kRangeShare;
    case Account::kTenantCheckpoints:
    case Account::kTenantAll:
      return kTenantShare;
    case Account::kSnapshots:
      return kLeastSnapshotShare;
  }
  MR_UNREACHABLE("account of holds");
}

WriteHolds::DebtKey WriteHolds::key_of(GroupId range, Account account, const Payer& payer) {
  const bool is_own = account == Account::kTenantCheckpoints || account == Account::kTenantAll;
  return {range, account, is_own ? payer.tenant : std::string()};
}

std::vector<WriteHolds::DebtKey> WriteHolds::charged_for(GroupId range, const Payer& payer) {
  const auto key = [&](Account account) { return key_of(range, account, payer); };
  if (payer.is_backup) {
    return {key(payer.is_checkpoint ? Account::kBackupCheckpoints : Account::kBackupSnapshots)};
  }
  if (payer.is_checkpoint) {
    return {key(Account::kAll), key(Account::kTenantAll), key(Account::kCheckpoints),
            key(Account::kTenantCheckpoints)};
  }
  return {key(Account::kAll), key(Account::kTenantAll), key(Account::kSnapshots)};
}

const WriteHolds::Standing* WriteHolds::find(GroupId range, uint64_t attempt) const {
  const auto found = holds_.find(range);
  if (found == holds_.end()) return nullptr;
  for (const Standing& each : found->second) {
    if (each.hold.attempt == attempt) return &each;
  }
  return nullptr;
}

std::optional<env::MonotonicTime> WriteHolds::uncharged_since(const DebtKey& key) const {
  const auto found = holds_.find(std::get<GroupId>(key));
  if (found == holds_.end()) return std::nullopt;
  std::optional<env::MonotonicTime> since;
  for (const Standing& each : found->second) {
    if (each.delays_since && (!since || *each.delays_since < *since) &&
        std::ranges::contains(charged_for(found->first, each.hold.payer), key)) {
      since = each.delays_since;
    }
  }
  const auto charged = charged_until_.find(key);
  return since && charged != charged_until_.end() ? std::max(*since, charged->second) : since;
}

int64_t WriteHolds::debt_ns(const DebtKey& key, env::MonotonicTime now) const {
  const auto paid = paid_at_.find(key);
  const int64_t ns = paid == paid_at_.end() ? 0 : std::max<int64_t>(paid->second - now, 0);
  // Holds that have not ended yet count too, or a chain of overlapping cuts could go on forever.
  return ns + share_of(std::get<Account>(key)) * (now - uncharged_since(key).value_or(now));
}

bool WriteHolds::has_time(GroupId range, const Payer& payer, uint64_t attempt) const {
  const MutexLock lock(mutex_);
  if (paid_at_.empty() || find(range, attempt) != nullptr) return true;
  const env::MonotonicTime now = clock_.now();
  if (payer.is_backup) return debt_ns(charged_for(range, payer).front(), now) < kWindowNs;
  const Account of_range = payer.is_checkpoint ? Account::kCheckpoints : Account::kAll;
  const Account of_tenant = payer.is_checkpoint ? Account::kTenantCheckpoints : Account::kTenantAll;
  const int64_t debt_ns_max = debt_limit_ns(payer);
  if (debt_ns(key_of(range, of_range, payer), now) < debt_ns_max &&
      debt_ns(key_of(range, of_tenant, payer), now) < debt_ns_max) {
    return true;
  }
  env::MonotonicTime paid_at = now;
  for (const Account account : {of_range, of_tenant}) {
    const auto found = paid_at_.find(key_of(range, account, payer));
    if (found != paid_at_.end()) paid_at = std::max(paid_at, found->second);
  }
  // A checkpoint that joins a standing one of its tenant adds little to the delay. That offer ends
  // with the first of them, whose release is charged for all.
  const auto admits_companion = [&](const Standing& each) {
    const Payer& other = each.hold.payer;
    if (!other.is_checkpoint || other.is_backup || other.tenant != payer.tenant) return false;
    return paid_at - now < debt_limit_ns(other);
  };
  if (const auto standing = holds_.find(range); payer.is_checkpoint && standing != holds_.end()) {
    return std::ranges::any_of(standing->second, admits_companion);
  }
  // A new consumer of a feed needs a snapshot, so checkpoints must not take all of the time.
  return !payer.is_checkpoint &&
         debt_ns(key_of(range, Account::kSnapshots, payer), now) < kWindowNs / 2;
}

void WriteHolds::hold(GroupId range, Hold hold) {
  const MutexLock lock(mutex_);
  is_empty_ = false;
  if (const auto owner = spreads_.find({hold.worker, hold.attempt}); owner != spreads_.end()) {
    owner->second.ranges.insert(range);
  }
  std::vector<Standing>& all = holds_[range];
  for (Standing& each : all) {
    if (each.hold.attempt != hold.attempt) continue;
    each.hold = std::move(hold);
    return;
  }
  all.push_back({std::move(hold)});
}

void WriteHolds::count_delay(GroupId range, uint64_t attempt) {
  const MutexLock lock(mutex_);
  const auto found = holds_.find(range);
  if (found == holds_.end()) return;
  for (Standing& each : found->second) {
    if (each.hold.attempt == attempt && !each.delays_since) each.delays_since = clock_.now();
  }
}

bool WriteHolds::expire(GroupId range, uint64_t attempt, env::MonotonicTime until) {
  if (is_empty_) return false;
  {
    const MutexLock lock(mutex_);
    const Standing* const standing = find(range, attempt);
    if (standing == nullptr || until < standing->hold.until) return false;
  }
  return release(range, attempt);
}

bool WriteHolds::release(GroupId range, uint64_t attempt) {
  if (is_empty_) return false;
  const MutexLock lock(mutex_);
  const auto found = holds_.find(range);
  if (found == holds_.end()) return false;
  std::vector<Standing>& all = found->second;
  const auto own =
      std::ranges::find(all, attempt, [](const Standing& each) { return each.hold.attempt; });
  if (own == all.end()) return false;
  const bool has_delayed = own->delays_since.has_value();
  if (has_delayed) charge(range, *own);
  all.erase(own);
  if (all.empty()) holds_.erase(found);
  is_empty_ = holds_.empty() && spreads_.empty();
  return has_delayed;
}

std::vector<GroupId> WriteHolds::spread(Hold hold, Covers covers) {
  const MutexLock lock(mutex_);
  is_empty_ = false;
  Spread& own =
      spreads_.try_emplace({hold.worker, hold.attempt}, Spread{{}, {}, clock_.now()}).first->second;
  std::vector<GroupId> delayed;
  for (const GroupId range : own.ranges) {
    const auto found = holds_.find(range);
    if (found == holds_.end()) continue;
    for (Standing& each : found->second) {
      if (each.hold.attempt != hold.attempt) continue;
      each.hold = hold;
      if (hold.drains) delayed.push_back(range);
    }
  }
  own.hold = std::move(hold);
  own.covers = std::move(covers);
  return delayed;
}

std::vector<GroupId> WriteHolds::ranges_of(uint32_t worker, uint64_t attempt) const {
  const MutexLock lock(mutex_);
  const auto own = spreads_.find({worker, attempt});
  if (own == spreads_.end()) return {};
  return {own->second.ranges.begin(), own->second.ranges.end()};
}

std::optional<std::vector<GroupId>> WriteHolds::narrow(uint32_t worker, uint64_t attempt,
                                                       env::MonotonicTime until, Covers covers,
                                                       absl::FunctionRef<bool(GroupId)> keeps) {
  {
    const MutexLock lock(mutex_);
    const auto own = spreads_.find({worker, attempt});
    if (own == spreads_.end()) return std::nullopt;
    own->second.covers = std::move(covers);
    own->second.hold.until = std::max(own->second.hold.until, until);
  }
  std::vector<GroupId> ranges = ranges_of(worker, attempt);
  std::erase_if(ranges, [&](GroupId range) { return keeps(range) || !release(range, attempt); });
  return ranges;
}

std::vector<GroupId> WriteHolds::lift(uint32_t worker, uint64_t attempt, env::MonotonicTime until) {
  if (is_empty_) return {};
  std::vector<GroupId> ranges = ranges_of(worker, attempt);
  std::erase_if(ranges, [&](GroupId range) { return !expire(range, attempt, until); });
  const MutexLock lock(mutex_);
  const auto own = spreads_.find({worker, attempt});
  if (own != spreads_.end() && own->second.hold.until <= until) spreads_.erase(own);
  is_empty_ = holds_.empty() && spreads_.empty();
  return ranges;
}

/// A range whose share is used up takes its writes, and the cut then fails at its check.
void WriteHolds::inherit(GroupId range, const kv::CommandView& command) {
  std::vector<Hold> inherited;
  {
    const MutexLock lock(mutex_);
    for (const auto& [owner, each] : spreads_) {
      if (find(range, each.hold.attempt) == nullptr && would_change(command, each.hold) &&
          each.covers(range, each.began)) {
        inherited.push_back(each.hold);
      }
    }
  }
  for (Hold& each : inherited) {
    if (!has_time(range, each.payer)) continue;
    MR_COVERAGE("cut: a range inherits a hold");
    hold(range, std::move(each));
  }
}

void WriteHolds::charge(GroupId range, const Standing& standing) {
  const env::MonotonicTime now = clock_.now();
  const env::MonotonicTime ended = std::min(now, standing.hold.until);
  for (const DebtKey& key : charged_for(range, standing.hold.payer)) {
    const int64_t delay_ns = std::max<int64_t>(ended - uncharged_since(key).value_or(ended), 0);
    // Some accounts are charged for holds that they have not admitted. Without a limit, their debts
    // would outlast the load by hours.
    const Account account = std::get<Account>(key);
    const int64_t debt_ns_max = account == Account::kSnapshots ? kWindowNs : 2 * kWindowNs;
    env::MonotonicTime& paid_at = paid_at_.try_emplace(key, now).first->second;
    paid_at = std::min(std::max(paid_at, now) + share_of(account) * delay_ns, now + debt_ns_max);
    env::MonotonicTime& charged = charged_until_.try_emplace(key, ended).first->second;
    charged = std::max(charged, ended);
  }
  if (paid_at_.size() <= sweep_at_) return;
  std::erase_if(paid_at_, [now](const auto& debt) { return debt.second <= now; });
  std::erase_if(charged_until_, [now](const auto& each) { return now - each.second > kWindowNs; });
  sweep_at_ = 2 * paid_at_.size();
}

void WriteHolds::note_stuck(GroupId range, kv::TxnId id) {
  const MutexLock lock(mutex_);
  const env::MonotonicTime now = clock_.now();
  std::erase_if(stuck_, [now](const auto& each) { return now - each.second.noted > kWindowNs; });
  stuck_.insert_or_assign(range, Stuck{std::move(id), now});
}

std::optional<kv::TxnId> WriteHolds::stuck_in(GroupId range) const {
  const MutexLock lock(mutex_);
  const auto found = stuck_.find(range);
  return found == stuck_.end() ? std::nullopt : std::optional(found->second.id);
}

bool WriteHolds::is_guarding(GroupId group) const {
  if (is_empty_) return false;
  const MutexLock lock(mutex_);
  return holds_.contains(group) || std::ranges::any_of(spreads_, [group](const auto& each) {
           return each.second.covers(group, each.second.began);
         });
}

host::WriteGate::Verdict WriteHolds::judge(GroupId group, std::string_view command) {
  const std::optional<kv::Step::Kind> step = kv::step_kind(command);
  // The decoder reads log entries, to which the leader has appended its time.
  SharedBytes entry;
  if (kv::takes_time(command)) entry = kv::with_time(command, kv::WallTime(1));
  kv::CommandView view;
  if (kv::decode_command(entry.empty() ? command : entry.view(), view) !=
      kv::ResultCode::kApplied) {
    return {};
  }
  inherit(group, view);
  const env::MonotonicTime now = clock_.now();
  const MutexLock lock(mutex_);
  const auto found = holds_.find(group);
  if (found == holds_.end()) return {};
  const bool takes_locks = step == kv::Step::Kind::kBegin || step == kv::Step::Kind::kLock;
  bool is_held = false;
  for (Standing& each : found->second) {
    if (now >= each.hold.until || !would_change(view, each.hold)) continue;
    if (each.hold.drains && !takes_locks) continue;
    if (!each.delays_since) each.delays_since = now;
    is_held = true;
  }
  if (!is_held) return {};
  // Its transaction may have locks in other ranges of the span, which would wait for it. A decide
  // step must not be refused in this way, because only the log can void its ticket.
  if (takes_locks) {
    MR_COVERAGE("cut: a hold refuses a lock");
    return {.refusal = static_cast<uint64_t>(kv::ResultCode::kFenced)};
  }
  MR_COVERAGE("cut: a write is held");
  return {.waits = true};
}

}  // namespace multiraft::service
