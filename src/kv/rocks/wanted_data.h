#pragma once
// What commands need from the database, so that prefetch() can leave the waiting to the pool.

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/answer_budget.h"
#include "kv/command.h"
#include "kv/range_merge.h"
#include "kv/rocks/idempotency_disk.h"
#include "kv/rocks/rocks_counts.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {

/// Limit for keys that commands need. The worker looks them up together, and those on disk are also
/// read together, which takes milliseconds each.
inline constexpr size_t kKeysAtOnce = 1'024;
inline constexpr size_t kColdKeysAtOnce = 64;
/// Larger values are not kept but read again from the cache when they are needed.
inline constexpr size_t kStoredBytesKept = 4 * limits::kKiB;

/// The data that commands will need, as far as that is known before they are applied.
struct Wanted {
  RocksState::Rows known;
  std::vector<std::string> cold;                             ///< Keys of the database.
  std::optional<std::pair<std::string, std::string>> range;  ///< To be deleted.
  std::vector<CountedSpan> counts;
  std::vector<ListedSpan> listed;
  /// The size of the rows in `known` and `cold`; a guess for the latter. The worker reads these
  /// rows, and saves those that are pinned, however small the commands are.
  size_t row_bytes = 0;
  AnswerBudget answers;
  IndexReads index;  ///< For idempotency keys.

  bool enough() const {
    return cold.size() >= kColdKeysAtOnce || known.size() >= kKeysAtOnce || range ||
           row_bytes >= limits::kApplyBytesPerCommit || answers.used_up() ||
           index.hashes.size() >= kColdKeysAtOnce || index.commands >= kKeysAtOnce;
  }
  bool needs_disk() const { return !cold.empty() || range || !counts.empty() || !index.empty(); }
};

/// Calls `want` for each key whose row the command needs, or must save.
template <class Want>
void for_each_key(const CommandView& command, const Pins& pins, const Want& want) {
  switch (command.kind) {
    case CommandKind::kPut:
      if (command.options.ttl_seconds > 0 ||
          command.options.condition.kind != Condition::Kind::kNone || pins.contains(command.key)) {
        want(command.key);
      }
      return;
    case CommandKind::kDelete:
      want(command.key);
      return;
    case CommandKind::kTransaction:
    case CommandKind::kStep:
      for (const Compare& compare : command.transaction.compares) {
        if (!compare.is_count()) want(compare.key);
      }
      for (const auto* branch : {&command.transaction.then, &command.transaction.otherwise}) {
        for (const Operation& operation : *branch) {
          if (!operation.is_blind() || pins.contains(operation.key)) want(operation.key);
        }
      }
      return;
    case CommandKind::kFence:
      for (const Operation& operation : command.transaction.then) want(operation.key);
      return;
    case CommandKind::kExpire:
      for (const ExpiringKey& expiring : command.expiring) want(expiring.key);
      return;
    case CommandKind::kLoad:
      for (const LoadedRow& row : command.load.rows) want(row.key);
      return;
    case CommandKind::kDeleteRange:
    case CommandKind::kCheckpoint:
    case CommandKind::kReport:
    case CommandKind::kClaim:
    case CommandKind::kSplit:
    case CommandKind::kFreeze:
    case CommandKind::kAbsorb:
    case CommandKind::kCancelMerge:
    case CommandKind::kThaw:
    case CommandKind::kStore:
    case CommandKind::kPin:
      return;
  }
}

inline void want_counts(const CommandView& command, Wanted& wanted) {
  if (command.kind != CommandKind::kTransaction && command.kind != CommandKind::kStep) return;
  for (const Compare& compare : command.transaction.compares) {
    if (!compare.is_count()) continue;
    wanted.counts.push_back({std::string(compare.key), std::string(compare.end), compare.count});
  }
}

inline void keep(std::string_view key, std::string_view stored, RocksState::Rows& rows) {
  if (stored.size() <= kStoredBytesKept) rows.insert_or_assign(key, std::string(stored));
}

/// True for a split, a freeze or an absorb that takes effect in this range.
inline bool discards_index(const Command& command, const RangeDescriptor& range) {
  if (!is_split(command.data) && !is_merge_step(command.data)) return false;
  CommandView view;
  if (decode_command(command.data, view) != ResultCode::kApplied) return false;
  if (view.kind == CommandKind::kSplit) return fits(view.split, range);
  if (view.kind == CommandKind::kAbsorb) return is_undecided(view.merge, range);
  return view.kind == CommandKind::kFreeze && view.merge.right_version == range.version;
}

}  // namespace multiraft::kv
