#pragma once
// The effects of the steps of transactions, and of their locks on other commands.

#include <optional>

#include "kv/applier.h"
#include "kv/txn/txn_rows.h"

namespace multiraft::kv {

/// True if the range owns all that the step names.
bool owns_step(const RangeDescriptor& descriptor, const Step& step);
/// Before a split at `key`: gives each half a row for its part of a span lock.
void divide_span_lock(std::string_view key, RowStore& rows);

/// True if a command that is no step must be refused, because it names a locked key. A kExpire is
/// never refused: its locked keys are taken out, and are found again later.
bool meets_lock(const TxnTable& table, CommandView& command);
/// An upper limit for what the step writes beyond the size of its command, given these locks.
size_t effect_bytes(const TxnTable& table, std::string_view step);
/// The locked keys whose effects the step may write.
std::vector<std::string> finished_keys(const TxnTable& table, std::string_view step);

/// Executes one step that the range owns, as the entry of this revision. The Applier handles the
/// idempotency key.
class StepRunner {
 public:
  StepRunner(RowStore& rows, RangeDescriptor& descriptor, const Step& step, Revision revision)
      : rows_(rows),
        table_(*rows.transactions()),
        descriptor_(descriptor),
        step_(step),
        revision_(revision) {}

  Result<Outcome> run();
  /// True if the record exists and has not committed.
  Result<bool> is_pending(const TxnId& id);
  Result<Outcome> abort();

 private:
  Outcome answer(ResultCode code) const { return {.code = code, .revision = revision_}; }
  Result<Outcome> lock();
  Result<Outcome> commit();
  Status finish(const TxnPart& part, bool succeeded);
  Status take_effect(const std::string& key, bool succeeded);
  void write_effect(std::string_view key, const Effect& effect, Revision written);
  Result<Outcome> decide();
  Status forget(const TxnId& id);
  Outcome cut();
  Outcome uncut();

  /// Sets `revision` to that of the row.
  Result<std::optional<RecordRow>> find_record(const TxnId& id, Revision& revision);
  void remove_record(const TxnId& id);
  void void_ticket(const TxnId& id);
  /// The fence of the range, if it holds.
  std::optional<Fence> standing_fence() const;

  RowStore& rows_;
  TxnTable& table_;
  RangeDescriptor& descriptor_;
  const Step& step_;
  const Revision revision_;
};

}  // namespace multiraft::kv
