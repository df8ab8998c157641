#include "split_rows.h"

#include <algorithm>

#include "base/assert.h"
#include "base/limits.h"
#include "kv/row_keys.h"
#include "kv/snapshot_format.h"
#include "kv/txn/txn_rows.h"
#include "kv/txn/txn_table.h"

namespace multiraft::sim {
namespace {

bool belongs_above(std::string_view border, kv::Space space, std::string_view row) {
  if (space != kv::Space::kData && space != kv::Space::kExpiry)
    return row >= kv::idempotency_bound(border);
  return (space == kv::Space::kExpiry ? kv::decode_expiry_row(row)->key : row) >= border;
}

void divide_span_locks(Rows& rows, const std::string& border) {
  constexpr kv::Space kSpace = kv::Space::kTransactions;
  kv::TxnRows locks;
  for (const auto& [row, stored] : rows.stored) {
    if (row.first == kSpace) MR_ASSERT(locks.add({kSpace, row.second, stored}).is_ok());
  }
  for (auto& [start, span] : locks.spans) {
    if (start >= border || span.end <= border) continue;
    std::string& lower =
        rows.stored.at({kSpace, kv::span_row_key(start, span.mode, span.revision)});
    rows.stored[{kSpace, kv::span_row_key(border, span.mode, span.revision)}] = lower;
    lower.resize(lower.size() - kv::encode_span_row(span).size());
    span.end = border;
    lower += kv::encode_span_row(span);
  }
}

std::string judge_halves(const Rows& whole, std::string_view border, const Rows& lower,
                         const Rows& upper) {
  const std::string start = "INVARIANT 24: the split or merge at \"" + std::string(border) + "\" ";
  for (const auto& [row, stored] : whole.stored) {
    const auto& half = belongs_above(border, row.first, row.second) ? upper.stored : lower.stored;
    const auto found = half.find(row);
    if (found == half.end()) return start + "does not give a row to the half that has its key";
    if (found->second != stored) return start + "changes a row";
  }
  return lower.stored.size() + upper.stored.size() == whole.stored.size()
             ? ""
             : start + "leaves a row in both halves";
}

}  // namespace

Rows rows_of(StateMachine& machine) {
  const auto reader = machine.snapshot();
  MR_ASSERT(reader.is_ok());
  Rows rows;
  kv::SnapshotDecoder decoder(machine.applied_index(), machine.applied_term());
  const auto keep = [&rows](const kv::Record& record) {
    // A merge rewrites these rows, and a split copies them.
    if (record.space == kv::Space::kIdempotency &&
        (kv::token_of_row(record.key) == kv::kMergeMarkToken ||
         kv::token_of_row(record.key) == kv::kHorizonToken)) {
      return Status::ok();
    }
    rows.stored.emplace(std::pair(record.space, record.key), record.stored);
    return Status::ok();
  };
  for (std::string chunk;;) {
    MR_ASSERT((*reader)->next(limits::kMiB, chunk).is_ok());
    if (chunk.empty()) break;
    MR_ASSERT_MSG(decoder.append(chunk, keep).is_ok(), "INVARIANT 24: a row is out of place");
  }
  rows.ticket_floor = decoder.descriptor().ticket_floor;
  return rows;
}

std::string judge_split_rows(Rows whole, std::string_view border, const Rows& lower,
                             const Rows& upper) {
  if (std::min(lower.ticket_floor, upper.ticket_floor) < whole.ticket_floor) {
    return "BACK: a split lowers the ticket floor";
  }
  divide_span_locks(whole, std::string(border));
  return judge_halves(whole, border, lower, upper);
}

std::string judge_merged_rows(const Rows& whole, std::string_view border, const Rows& lower,
                              const Rows& upper) {
  if (whole.ticket_floor < std::max(lower.ticket_floor, upper.ticket_floor)) {
    return "BACK: a merge lowers the ticket floor";
  }
  return judge_halves(whole, border, lower, upper);
}

}  // namespace multiraft::sim
