#pragma once
// The effects of the steps of transactions, and of their locks on other commands.

#include <optional>

#include "kv/applier.h"
#include "kv/txn/txn_rows.h"

namespace multiraft::kv {

/// True if the range owns all that the step names.
bool owns_step(const RangeDescriptor& descriptor, const Step& step);

/// True if a command that is no step must be refused, because it names a locked key. A kExpire is
/// never refused: its locked keys are taken out, and are found again later.
bool meets_lock(const TxnTable& table, CommandView& command);
/// An upper limit for what the step writes beyond the size of its command, given these locks.
size_t effect_bytes(const TxnTable& table, std::string_view step);

/// Executes one step that the range owns, as the entry of this revision. The Applier handles the
/// idempotency key.
class StepRunner {
 public:
  StepRunner(RowStore& rows, const RangeDescriptor& descriptor, const Step& step, Revision revision)
      : rows_(rows),
        table_(*rows.transactions()),
        descriptor_(descriptor),
        step_(step),
        revision_(revision) {}

  Result<Outcome> run();
  /// True if the step's record exists and has not committed.
  Result<bool> is_pending();
  Result<Outcome> abort();

 private:
  Outcome answer(ResultCode code) const { return {.code = code, .revision = revision_}; }
  Result<Outcome> lock();
  Result<Outcome> commit();
  Status finish(const TxnPart& part, bool succeeded);
  Status take_effect(const std::string& key, bool succeeded);
  Result<Outcome> forget();
  Outcome cut();
  Outcome uncut();

  /// Sets `revision` to that of the row.
  Result<std::optional<RecordRow>> find_record(Revision& revision);
  void remove_record();
  /// The fence of the range, if it holds.
  std::optional<Fence> standing_fence() const;

  RowStore& rows_;
  TxnTable& table_;
  const RangeDescriptor& descriptor_;
  const Step& step_;
  const Revision revision_;
};

}  // namespace multiraft::kv
