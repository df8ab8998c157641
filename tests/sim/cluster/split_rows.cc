#include "split_rows.h"

#include "base/assert.h"
#include "base/limits.h"
#include "kv/row_keys.h"
#include "kv/snapshot_format.h"

namespace multiraft::sim {
namespace {

bool belongs_above(std::string_view border, kv::Space space, std::string_view row) {
  if (space == kv::Space::kIdempotency || space == kv::Space::kTransactions)
    return row >= kv::idempotency_bound(border);
  return (space == kv::Space::kExpiry ? kv::decode_expiry_row(row)->key : row) >= border;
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
    rows.emplace(std::pair(record.space, record.key), record.stored);
    return Status::ok();
  };
  for (std::string chunk;;) {
    MR_ASSERT((*reader)->next(limits::kMiB, chunk).is_ok());
    if (chunk.empty()) return rows;
    MR_ASSERT_MSG(decoder.append(chunk, keep).is_ok(), "INVARIANT 24: a row is out of place");
  }
}

std::string judge_halves(const Rows& whole, std::string_view border, const Rows& lower,
                         const Rows& upper) {
  const std::string start = "INVARIANT 24: the split or merge at \"" + std::string(border) + "\" ";
  for (const auto& [row, stored] : whole) {
    const Rows& half = belongs_above(border, row.first, row.second) ? upper : lower;
    const auto found = half.find(row);
    if (found == half.end()) return start + "does not give a row to the half that has its key";
    if (found->second != stored) return start + "changes a row";
  }
  return lower.size() + upper.size() == whole.size() ? "" : start + "leaves a row in both halves";
}

}  // namespace multiraft::sim
