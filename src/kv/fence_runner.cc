#include "kv/fence_runner.h"

#include <algorithm>
#include <vector>

#include "base/small_limits.h"
#include "base/span.h"
#include "kv/row_keys.h"
#include "kv/transaction_reads.h"
#include "kv/txn/txn_table.h"

namespace multiraft::kv {
namespace {

using FenceAction = FenceCommand::Action;

/// The registry has fewer fences. The others were lifted while the range was unavailable.
constexpr size_t kFenceMarksMax = 32;

/// True if the holder of `wanted` has closed all of its span, in at least this phase.
bool is_held(const FenceMark& wanted, FenceMark::Phase phase, const WriteFences& fences) {
  std::string_view next = wanted.start;
  for (const FenceMark& mark : fences.marks()) {
    if (!mark.contains(next)) continue;
    if (mark.id != wanted.id || mark.token != wanted.token) return false;
    if (mark.is_broken || mark.phase < phase) return false;
    if (!ends_before(mark.end, wanted.end)) return true;
    next = mark.end;
  }
  return false;
}

/// A cut (Step::Kind::kCut) takes its views of the ranges at different times. If it has one from
/// before this command, the holder must not write until it has them all.
bool is_in_use(const FenceMark& mark, const RangeDescriptor& range, const TxnTable& locks) {
  if (locks.empty()) return false;
  const std::optional<Fence> cut = locks.fence_at(range.start);
  return (cut && cut->version == range.version) || locks.first_lock(mark.start, mark.end);
}

Outcome place_fence(const FenceCommand& command, RangeDescriptor& range, const TxnTable& locks) {
  FenceMark wanted = command.mark;
  const WriteFences& fences = range.fences;
  if (fences.was_lifted(wanted.id)) return {.code = ResultCode::kEnded, .revision = {}};
  if (command.action == FenceAction::kAdvance &&
      !is_held(wanted, FenceMark::Phase::kWrites, fences)) {
    return {.code = ResultCode::kEnded, .revision = {}};
  }
  for (const FenceMark& mark : fences.marks()) {
    if (!mark.overlaps(wanted.start, wanted.end)) continue;
    if (mark.id != wanted.id) return refusal_by_fence(mark.id);
    if (mark.token > wanted.token || (mark.token == wanted.token && mark.is_broken)) {
      return {.code = ResultCode::kEnded, .revision = {}};
    }
    wanted.phase = std::max(wanted.phase, mark.phase);
  }
  const std::span<const FenceMark> marks = fences.marks();
  if (marks.size() >= kFenceMarksMax && std::ranges::count(marks, wanted.id, &FenceMark::id) == 0) {
    return refusal_by_fence(std::ranges::min(marks, {}, &FenceMark::id).id);
  }
  range.fences = fences.with(wanted);
  const bool must_wait = is_in_use(wanted, range, locks);
  return {.code = must_wait ? ResultCode::kLocked : ResultCode::kApplied, .revision = {}};
}

/// What a write of the holder replaces.
struct ReplacedRow {
  bool exists = false;
  WallTime expires_at{};
  size_t value_bytes = 0;
};

void write_fenced_row(const FenceWrite& write, const ReplacedRow& old, Revision revision,
                      RowStore& rows) {
  if (old.expires_at) rows.erase(Space::kExpiry, expiry_row(old.expires_at, write.key), revision);
  if (old.exists) rows.count_erased(old.value_bytes);
  if (!write.value) {
    if (old.exists) rows.erase(Space::kData, write.key, revision);
    return;
  }
  rows.put(Space::kData, write.key, ValueHead(revision, write.expires_at), *write.value);
  if (!write.expires_at) return;
  rows.put(Space::kExpiry, expiry_row(write.expires_at, write.key), ValueHead(revision), {});
}

/// All rows are read before any is written, because the command may still be refused.
Result<Outcome> write_behind_fence(const FenceCommand& command, Revision revision, RowStore& rows) {
  const size_t bytes_max = limit_of("bytes that a fence's write replaces", kFenceReplacedBytesMax);
  Outcome outcome;
  std::vector<ReplacedRow> replaced;
  size_t old_bytes = 0;
  size_t new_bytes = 0;
  for (const FenceWrite& write : command.writes) {
    if (old_bytes >= bytes_max) {
      outcome.results.push_back({.value = SharedBytes::copy_of(write.key)});
      break;
    }
    const Result<std::optional<StoredValue>> present =
        present_of(rows.find(Space::kData, write.key));
    if (!present) return present.status();
    ReplacedRow& old = replaced.emplace_back();
    if (*present) old = {true, (*present)->expires_at, (*present)->value.size()};
    if (old.exists) old_bytes += write.key.size() + old.value_bytes;
    if (write.value) new_bytes += write.key.size() + write.value->size();
  }
  if (command.must_not_grow && new_bytes > old_bytes) {
    return Outcome{.code = ResultCode::kTooLarge, .revision = {}};
  }
  for (size_t i = 0; i < replaced.size(); ++i) {
    write_fenced_row(command.writes[i], replaced[i], revision, rows);
  }
  return outcome;
}

Result<Outcome> run_fence_action(const FenceCommand& command, Revision revision,
                                 RangeDescriptor& descriptor, RowStore& rows) {
  const auto refusal = [](ResultCode code) { return Outcome{.code = code, .revision = {}}; };
  const FenceMark& mark = command.mark;
  if (descriptor.kind != RangeDescriptor::Kind::kRange) return refusal(ResultCode::kBadCommand);
  if (!descriptor.owns(mark.start, mark.end)) return refusal(ResultCode::kNotInRange);
  if (command.action == FenceAction::kLift) {
    descriptor.fences = descriptor.fences.without(mark.id);
    return Outcome();
  }
  if (descriptor.restore.closes_span(mark.start, mark.end)) return refusal(ResultCode::kRestoring);
  const TxnTable& locks = *rows.transactions();
  if (command.action != FenceAction::kWrite) return place_fence(command, descriptor, locks);
  if (descriptor.fences.was_lifted(mark.id) || !is_held(mark, mark.phase, descriptor.fences)) {
    return refusal(ResultCode::kEnded);
  }
  if (locks.first_lock(mark.start, mark.end)) return refusal(ResultCode::kLocked);
  return write_behind_fence(command, revision, rows);
}

}  // namespace

void spare_fenced_keys(CommandView& command, const WriteFences& fences) {
  if (command.kind != CommandKind::kExpire) return;
  std::erase_if(command.expiring,
                [&](const ExpiringKey& each) { return fences.blocking_write(each.key) != 0; });
}

uint64_t fence_against(const CommandView& command, const WriteFences& fences) {
  // A retry of a write from before the fence must still find its response.
  if (command.stamp && command.stamp->only_looks_up) return 0;
  if (command.kind == CommandKind::kPut || command.kind == CommandKind::kDelete) {
    return fences.blocking_write(command.key);
  }
  if (command.kind == CommandKind::kDeleteRange) {
    return fences.blocking_write(command.key, command.end);
  }
  if (command.kind == CommandKind::kTransaction) return fences.blocking(command.transaction);
  if (command.kind == CommandKind::kLoad) {
    for (const LoadedRow& row : command.load.rows) {
      if (const uint64_t fence = fences.blocking_write(row.key)) return fence;
    }
  }
  return 0;
}

bool is_in_effect(const FenceCommand& command, const RangeDescriptor& range,
                  const TxnTable& locks) {
  const FenceMark& mark = command.mark;
  if (command.action == FenceAction::kWrite || !range.owns(mark.start, mark.end)) return false;
  if (command.action == FenceAction::kLift) return range.fences == range.fences.without(mark.id);
  return !range.fences.was_lifted(mark.id) && is_held(mark, mark.phase, range.fences) &&
         !is_in_use(mark, range, locks);
}

Result<Outcome> run_fence_command(const FenceCommand& command, Revision revision,
                                  RangeDescriptor& descriptor, RowStore& rows) {
  Result<Outcome> outcome = run_fence_action(command, revision, descriptor, rows);
  if (outcome && outcome->code != ResultCode::kWriteFenced) outcome->revision = revision;
  return outcome;
}

}  // namespace multiraft::kv
