#pragma once
// Limits the answers of commands that are applied together.

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "base/limits.h"
#include "kv/command.h"
#include "kv/range_descriptor.h"

namespace multiraft::kv {

/// The host holds the results of all commands of one apply(), and a transaction of a few bytes can
/// read megabytes. So prefetch() adds up what the commands may return, and ends with the one that
/// uses up the budget.
class AnswerBudget {
 public:
  /// A result is copied several times, so it costs the worker at least as much as an entry.
  static constexpr size_t kBytesMax = limits::kApplyBytesPerCommit;

  /// The rows of transactions that a group applies in one turn. Other groups wait that long.
  static constexpr size_t kRowsMax = 1'024;

  bool used_up() const { return bytes_ >= kBytesMax || rows_ >= kRowsMax; }

  /// Counts rows that a command writes and that are not a part of the command itself.
  void add_effects(size_t bytes) { bytes_ += bytes; }

  /// Counts a command that may be a retry, which gets a stored response of up to this size.
  void add_retry(size_t answer_bytes) { bytes_ += answer_bytes; }
  /// Counts a command that may delete thousands of overdue idempotency keys.
  void add_overdue() { bytes_ += kBytesMax / 4; }
  /// Counts a command whose idempotency key cannot be looked up yet.
  void add_unknown() { bytes_ += kBytesMax; }

  /// `stored_bytes(key)` is the size of the key's value before these commands, or an upper limit.
  template <class StoredBytes>
  void add(const CommandView& command, const StoredBytes& stored_bytes) {
    if (command.kind == CommandKind::kPut) note_put(command.value);
    if (command.kind == CommandKind::kLoad) put_bytes_max_ = limits::kValueBytesMax;
    const bool is_step = command.kind == CommandKind::kStep;
    // A step that locks nothing may write what an earlier one has locked.
    if (is_step && remembering_key(command.transaction).empty()) {
      put_bytes_max_ = limits::kValueBytesMax;
    }
    if (command.kind != CommandKind::kTransaction && command.kind != CommandKind::kFence &&
        !is_step)
      return;
    rows_ += command.transaction.counted_keys();
    for (const auto* branch : {&command.transaction.then, &command.transaction.otherwise}) {
      for (const Operation& operation : *branch) {
        if (operation.has_value()) note_put(operation.value);
        if (operation.kind != Operation::Kind::kGet || used_up()) continue;
        bytes_ += std::max(put_bytes_max_, size_t{stored_bytes(operation.key)});
      }
      rows_ += branch->size();
    }
  }

 private:
  void note_put(std::string_view value) { put_bytes_max_ = std::max(put_bytes_max_, value.size()); }

  size_t bytes_ = 0;
  size_t rows_ = 0;
  size_t put_bytes_max_ = 0;  ///< A get may find what an earlier one of these commands has put.
};

}  // namespace multiraft::kv
