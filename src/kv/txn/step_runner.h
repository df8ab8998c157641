#pragma once
// The effects of the steps of transactions.

#include <optional>

#include "kv/applier.h"
#include "kv/txn/txn_rows.h"

namespace multiraft::kv {

class DryRun;

/// True if the range owns all that the step names.
bool owns_step(const RangeDescriptor& descriptor, const Step& step);
/// Before a split at `key`: gives each half a row for its part of each span lock.
void divide_span_locks(std::string_view key, RowStore& rows);

/// An upper limit for what the step writes beyond the size of its command, given these locks.
size_t effect_bytes(const TxnTable& table, const Step& step);
/// The locked keys whose rows the step may read: counters, and changed keys that are pinned.
std::vector<std::string> finished_keys(const TxnTable& table, const Pins& pins, const Step& step);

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
  /// The claims of the step's keys, with the modes that they get. `own` is set for a retry.
  Result<std::vector<Claim>> choose_modes(const TxnId* own);
  void write_locks(const Holder& holder, const std::vector<Claim>& keys, DryRun& dry_run);
  Result<Outcome> commit();
  Status finish(const TxnPart& part, bool succeeded);
  Status take_effect(const std::string& key, const Lock& lock, bool succeeded);
  Status add_to_counter(std::string_view key, const Effect& add);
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
