#pragma once
// Remembers which requests a group has executed, so that a retry is not executed again.

#include <optional>
#include <string_view>

#include "kv/command.h"
#include "kv/idempotency.h"
#include "kv/idempotency_horizon.h"
#include "kv/outcome.h"
#include "kv/range_descriptor.h"

namespace multiraft::kv {

class RowStore;

/// A command with an idempotency key, at its place in the log. The references must stay valid.
struct KeyedRequest {
  const CommandView& command;
  std::string_view key;  ///< The first key of the request, under which it is remembered.
  uint64_t fingerprint = 0;
  const RangeDescriptor& descriptor;
  LogIndex index;

  Revision revision() const { return descriptor.revision_at(index); }
};

/// One per group. Its decisions are replicated state, so they depend only on the rows and the
/// commands. A group follows the rules of 0.2.0 until its first stamped command gives it a horizon.
/// By then all replicas know the newer rules.
class IdempotencyKeeper {
 public:
  /// The response if the request must not be executed: the stored one, kOtherRequest, kForgotten,
  /// or kEnded for a lookup. It writes nothing.
  Result<std::optional<ApplyResult>> recall(const KeyedRequest& request, RowStore& rows);
  /// The same for a request that will otherwise be executed. It first forgets what is overdue.
  Result<std::optional<ApplyResult>> begin(const KeyedRequest& request, RowStore& rows);
  /// Follows a begin() that has returned no response.
  Status remember(const KeyedRequest& request, Outcome outcome, RowStore& rows);
  /// A stamped piece of a backup is being applied. False if it must be refused (see Load).
  Result<bool> admit_load(const CommandView& command, const RangeDescriptor& descriptor,
                          Revision revision, RowStore& rows);

  /// False if the next command with an idempotency key reads the row of the horizon.
  bool has_read_horizon() const { return has_read_horizon_; }
  /// Call this after the rows or the boundaries have changed in any other way.
  void reset() { *this = IdempotencyKeeper(); }

 private:
  Status load_horizon(const RangeDescriptor& descriptor, RowStore& rows);
  Status load(const RangeDescriptor& descriptor, RowStore& rows);
  Result<std::optional<ApplyResult>> find_response(const KeyedRequest& request, RowStore& rows);
  /// The newest part of this deletion, if it shows whether the command's part is done or is next.
  Result<std::optional<Outcome>> find_newest_part(const KeyedRequest& request, RowStore& rows);
  Result<std::optional<ApplyResult>> sweep(const KeyedRequest& request, RowStore& rows);
  Status drop_oldest(const KeyedRequest& request, RowStore& rows);
  Status make_room(const KeyedRequest& request, size_t answer_bytes, RowStore& rows);
  void store_horizon(const RangeDescriptor& descriptor, Revision revision, RowStore& rows);

  IdempotencyIndex* index_ = nullptr;  ///< Belongs to the RowStore of the current command.
  bool has_read_horizon_ = false;
  std::optional<Horizon> horizon_;
  std::optional<Horizon> stored_horizon_;
};

/// Before a split at `key`: gives the upper half the horizon, and the mark of a merge.
Status share_idempotency_marks(const RangeDescriptor& descriptor, std::string_view key,
                               RowStore& rows);
/// After `left` has absorbed the range that began at `right_start`. `keeps_inherited`: the command
/// was a keeping absorb.
Status join_idempotency_marks(const RangeDescriptor& left, std::string_view right_start,
                              bool keeps_inherited, Revision revision, RowStore& rows);

}  // namespace multiraft::kv
