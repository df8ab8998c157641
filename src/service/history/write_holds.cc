#include "service/history/write_holds.h"

#include <algorithm>

#include "base/coverage.h"
#include "kv/command.h"
#include "kv/txn/step.h"

namespace multiraft::service {
namespace {

bool would_change(const kv::CommandView& command, const WriteHolds::Hold& span) {
  const auto is_inside = [&](const auto& item) {
    return span.start <= item.key && (span.end.empty() || item.key < span.end);
  };
  const auto writes_inside = [&](const kv::Operation& operation) {
    return operation.kind != kv::Operation::Kind::kGet && is_inside(operation);
  };
  if (command.kind == kv::CommandKind::kPut || command.kind == kv::CommandKind::kDelete) {
    return is_inside(command);
  }
  if (command.kind == kv::CommandKind::kDeleteRange) {
    return (span.end.empty() || command.key < span.end) &&
           (command.end.empty() || span.start < command.end);
  }
  // Of the steps, only those that lock or decide name any operations.
  return std::ranges::any_of(command.transaction.then, writes_inside) ||
         std::ranges::any_of(command.transaction.otherwise, writes_inside) ||
         std::ranges::any_of(command.expiring, is_inside) ||
         std::ranges::any_of(command.load.rows, is_inside);
}

}  // namespace

int64_t WriteHolds::debt_ns(const DebtKey& key, env::MonotonicTime now) const {
  const auto found = paid_at_.find(key);
  return found == paid_at_.end() ? 0 : std::max<int64_t>(found->second - now, 0);
}

bool WriteHolds::has_time(GroupId range, std::string_view tenant, bool is_checkpoint) const {
  const MutexLock lock(mutex_);
  if (paid_at_.empty()) return true;
  const env::MonotonicTime now = clock_.now();
  int64_t of_range_ns = debt_ns({range, std::nullopt}, now);
  int64_t of_tenant_ns = debt_ns({range, std::string(tenant)}, now);
  // Holds that have not ended yet count too, or many concurrent cuts could all begin.
  if (const auto found = holds_.find(range); found != holds_.end()) {
    for (const Standing& each : found->second) {
      const int64_t delay_ns = now - each.delays_since.value_or(now);
      of_range_ns += kRangeShare * delay_ns;
      if (each.hold.tenant == tenant) of_tenant_ns += kTenantShare * delay_ns;
    }
  }
  return std::max(of_range_ns, of_tenant_ns) < (is_checkpoint ? kWindowNs / 2 : kWindowNs);
}

void WriteHolds::hold(GroupId range, Hold hold) {
  const MutexLock lock(mutex_);
  is_empty_ = false;
  std::vector<Standing>& all = holds_[range];
  for (Standing& each : all) {
    if (each.hold.attempt != hold.attempt) continue;
    each.hold = std::move(hold);
    return;
  }
  all.push_back({std::move(hold)});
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
  is_empty_ = holds_.empty();
  return has_delayed;
}

void WriteHolds::charge(GroupId range, const Standing& standing) {
  const env::MonotonicTime now = clock_.now();
  const int64_t delay_ns = std::min(now, standing.hold.until) - standing.delays_since.value_or(now);
  const auto add = [&](env::MonotonicTime& paid_at, int64_t share) {
    paid_at = std::max(paid_at, now) + share * delay_ns;
  };
  add(paid_at_.try_emplace({range, std::nullopt}, now).first->second, kRangeShare);
  add(paid_at_.try_emplace({range, standing.hold.tenant}, now).first->second, kTenantShare);
  if (paid_at_.size() <= sweep_at_) return;
  std::erase_if(paid_at_, [now](const auto& debt) { return debt.second <= now; });
  sweep_at_ = 2 * paid_at_.size();
}

bool WriteHolds::is_guarding(GroupId group) const {
  if (is_empty_) return false;
  const MutexLock lock(mutex_);
  return holds_.contains(group);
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
  const env::MonotonicTime now = clock_.now();
  const MutexLock lock(mutex_);
  const auto found = holds_.find(group);
  if (found == holds_.end()) return {};
  bool is_held = false;
  for (Standing& each : found->second) {
    if (now >= each.hold.until || !would_change(view, each.hold)) continue;
    if (step == kv::Step::Kind::kDecide && each.hold.drains) continue;
    if (!each.delays_since) each.delays_since = now;
    is_held = true;
  }
  if (!is_held) return {};
  // Its transaction may have locks in other ranges of the span, which would wait for it. A decide
  // step must not be refused in this way, because only the log can void its ticket.
  if (step == kv::Step::Kind::kBegin || step == kv::Step::Kind::kLock) {
    MR_COVERAGE("cut: a hold refuses a lock");
    return {.refusal = static_cast<uint64_t>(kv::ResultCode::kFenced)};
  }
  MR_COVERAGE("cut: a write is held");
  return {.waits = true};
}

}  // namespace multiraft::service
