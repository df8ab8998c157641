#include "kv/store/store_runner.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <string>
#include <utility>

#include "admission/meter.h"
#include "base/coverage.h"
#include "base/task.h"
#include "kv/answer_budget.h"
#include "kv/applier.h"
#include "kv/kv_engine.h"
#include "kv/store.h"
#include "kv/store/spill_retries.h"

namespace multiraft::kv {
namespace {

/// For one task of the pool, which gets a copy of the commands.
constexpr size_t kColdCommandsMax = 256;
constexpr size_t kColdCommandBytesMax = 1 * limits::kMiB;

bool is_too_late(const Command& entry, const CommandView& command) {
  return command.last_term && entry.term > command.last_term;
}

/// The state is unchanged, and the command can succeed once space or descriptors are free.
bool is_shortage(const Status& status) {
  return status.code() == StatusCode::kNoSpace || status.code() == StatusCode::kOverloaded;
}

ApplyResult result_with(ResultCode code, SharedBytes receipt = {}) {
  return {static_cast<uint64_t>(code), std::move(receipt)};
}

size_t memory_of(const StoreEffect& effect) {
  size_t bytes = effect.other_bytes;
  for (const auto& change : effect.rows) bytes += change.first.size() + change.second.size();
  return bytes;
}

Result<std::unique_ptr<StoreEffect>> run_metered(const StoreMachine& machine,
                                                 std::string_view command, StoreRows& rows,
                                                 const StoreInterest& interest) {
  const admission::Cost before = admission::Meter::thread_total();
  Result<std::unique_ptr<StoreEffect>> made = machine.run(command, rows, interest);
  if (!made) return made;
  StoreEffect& effect = **made;
  effect.cost = admission::Meter::thread_total() - before +
                effect.rows.size() * admission::kRowCost + memory_of(effect);
  return made;
}

}  // namespace

/// The effects of successive commands.
struct StoreRunner::Prepared {
  struct Item {
    LogIndex index;
    std::unique_ptr<StoreEffect> effect;  ///< Null if the command is not to be run.
  };

  /// Runs on the rows that readers see. A command with too many changes ends the run.
  void read_and_run(StoreMachine& machine, const StoreInterest& interest,
                    std::span<const Command> commands, const KvReader& reader, ReadTier tier) {
    if (const auto rows = reader.store_rows(tier)) run(machine, interest, commands, **rows);
    charge_or_drop(machine.effect_budget());
    is_ready = true;
  }
  /// Leaves the first command for a later task if it is long and gets no permit, or if the disk or
  /// the memory has no room for its changes.
  void run_on_pool(StoreMachine& machine, GroupId group, const StoreInterest& interest,
                   std::span<const Command> commands, const Spilling& spilling) {
    LongCommands::Permit permit(machine.long_commands(), group);
    // Many stores see the same room and start a task, and only the first few can use it.
    needs_memory = needs_memory && !machine.effect_budget().has_room();
    if (!needs_memory && (!needs_permit || permit.try_acquire())) {
      const auto may_continue = [&](admission::Cost cost) {
        return cost < LongCommands::kCostMin || permit.try_acquire();
      };
      const admission::Meter meter(may_continue);
      run_and_install(machine, interest, commands, spilling);
      const bool must_retry = items.empty() && is_shortage(error);
      if (must_retry) retries.note_failure(error, spilling.now_ns());
      needs_permit = must_retry || (items.empty() && meter.has_stopped());
      charge_or_drop(machine.effect_budget());
    }
    is_ready = true;
  }
  /// The size of an effect is known only after its command has run. Dropping it is safe, because
  /// nothing has been written, unless the command was installed.
  void charge_or_drop(EffectBudget& budget) {
    size_t bytes = 0;
    bool is_installed = false;
    for (const Item& item : items) {
      if (item.effect == nullptr) continue;
      bytes += memory_of(*item.effect) + item.effect->rows.size() * kChangeOverheadBytes;
      is_installed = is_installed || item.effect->has_spilled_rows;
    }
    needs_memory = !is_installed && !budget.allows(bytes);
    if (needs_memory) return items.clear();
    charge.emplace(budget.charge(bytes));
  }
  /// The first command may have any number of changes.
  void run_and_install(const StoreMachine& machine, const StoreInterest& interest,
                       std::span<const Command> commands, const Spilling& spilling) {
    const Result<std::unique_ptr<SpillingRows>> opened = spilling.open();
    if (!opened) {
      error = opened.status();
      return;
    }
    SpillingRows& rows = **opened;
    if (retries.has_failed()) rows.enlarge_buffer();
    run(machine, interest, commands.first(1), rows);
    if (rows.has_spilled()) {
      if (!items.empty()) install(commands.front(), rows);
      // apply() must not run this command again, because it would keep all changes in memory.
      if (!is_shortage(error) && error.code() != StatusCode::kUnavailable) failure = error;
    } else if (!items.empty()) {
      run(machine, interest, commands, rows);
    }
  }
  void install(const Command& entry, SpillingRows& rows) {
    StoreEffect& effect = *items.front().effect;
    if (!effect.has_spilled_rows) return;
    error = rows.spill(std::exchange(effect.rows, {}));
    if (error.is_ok()) error = rows.install(entry);
    if (!error.is_ok()) items.clear();
  }
  /// Continues after the commands that have items. Stops at an error, and when the effects take too
  /// much memory or are enough for one turn.
  void run(const StoreMachine& machine, const StoreInterest& interest,
           std::span<const Command> commands, StoreRows& below) {
    RowChanges changes;
    size_t bytes = 0;
    size_t rows = 0;
    CommandView view;
    for (const Command& command : commands.subspan(items.size())) {
      if (!is_store_command(command.data)) break;
      if (!items.empty() && items.back().effect != nullptr) {
        const StoreEffect& previous = *items.back().effect;
        bytes += memory_of(previous);
        rows += previous.rows.size();
        if (bytes > AnswerBudget::kBytesMax || rows >= AnswerBudget::kRowsMax) break;
        for (const auto& change : previous.rows) changes[change.first] = change.second;
      }
      const bool is_valid = decode_command(command.data, view) == ResultCode::kApplied;
      // apply() is not called for such a command, so it would not release the earlier effects.
      if (!is_valid && !items.empty()) break;
      if (!is_valid || is_too_late(command, view)) {
        items.push_back({command.index, nullptr});
        continue;
      }
      // ChangedRows cannot spill, because the effects of the earlier commands are not written yet.
      ChangedRows changed(below, changes);
      Result<std::unique_ptr<StoreEffect>> effect =
          run_metered(machine, view.value, items.empty() ? below : changed, interest);
      if (!effect) {
        error = effect.status();
        break;
      }
      items.push_back({command.index, std::move(*effect)});
    }
  }
  /// How many effects there are from this command on; 0 if it has none.
  size_t skip_to(LogIndex index) {
    if (!is_ready) return 0;
    while (next < items.size() && items[next].index < index) ++next;
    return next < items.size() && items[next].index == index ? items.size() - next : 0;
  }

  std::vector<Item> items;
  size_t next = 0;
  LogIndex first_on_pool;     ///< The first command of the pool's task, if there is such a task.
  bool needs_permit = false;  ///< That command is known to be long, and has not run yet.
  bool needs_memory = false;  ///< The effects were dropped because the budget was used up.
  SpillRetries retries;       ///< Of that command, over all of its tasks.
  Status error;               ///< Why a command has no item.
  Status failure;             ///< Stops the node. An installation may have changed the state.
  std::optional<MemoryCharge> charge;
  std::atomic<bool> is_ready = false;
};

Status StoreRunner::check(std::string_view command) const {
  if (machine_ != nullptr || !is_store_command(command)) return check_known(command);
  return {StatusCode::kUnsupported, "this binary does not run the commands of etcd stores"};
}

StateMachine::Prefetch StoreRunner::prefetch(std::span<const Command> commands,
                                             std::shared_ptr<const KvReader> applied,
                                             Spilling spilling) {
  const auto ready = [&] { return prepared_ ? prepared_->skip_to(commands.front().index) : 0; };
  // A replica that starts over asks again while its former task may still install the command.
  if (prepared_.use_count() > 1 && !prepared_->is_ready) return {nullptr, 0};
  if (ready() > 0) return {nullptr, std::min(ready(), commands.size())};
  const bool was_on_pool =
      prepared_ && prepared_->is_ready && prepared_->first_on_pool == commands.front().index;
  const bool needs_permit = was_on_pool && prepared_->needs_permit;
  const bool needs_memory = prepared_ && prepared_->is_ready && prepared_->needs_memory;
  // The task has met an error. apply() meets it again, and reports it.
  if (was_on_pool && !needs_permit && !needs_memory) return {nullptr, 1};
  const SpillRetries retries = was_on_pool ? prepared_->retries : SpillRetries();
  const bool is_due = !retries.has_failed() || retries.is_due(spilling.now_ns());
  if (!is_due || (needs_memory && !machine_->effect_budget().has_room()) ||
      (needs_permit && !machine_->long_commands().poll(group_))) {
    return {nullptr, 0, retries.obstacle()};
  }
  forget();
  if (machine_ == nullptr || applied == nullptr) return {nullptr, 1};
  const StoreInterest interest = machine_->interest(group_);
  prepared_ = std::make_shared<Prepared>();
  prepared_->read_and_run(*machine_, interest, commands, *applied, ReadTier::kCached);
  if (ready() > 0 || prepared_->needs_memory) return {nullptr, ready()};
  // The host first applies the entries without a command that precede this one. Applying them after
  // an installation would move the stored position back.
  if (spilling.open && commands.front().index.value != spilling.applied.value + 1) {
    return {nullptr, 0};
  }

  MR_COVERAGE("kv: commands of a store run on the pool");
  std::vector<Command> cold;
  std::vector<SharedBytes> copies;
  size_t bytes = 0;
  for (const Command& command : commands.first(std::min(commands.size(), kColdCommandsMax))) {
    if (!is_store_command(command.data) || bytes > kColdCommandBytesMax) break;
    bytes += copies.emplace_back(SharedBytes::copy_of(command.data)).size();
    cold.push_back({command.index, command.term, copies.back().view()});
  }
  prepared_ = std::make_shared<Prepared>();
  prepared_->first_on_pool = commands.front().index;
  prepared_->needs_permit = needs_permit;
  prepared_->needs_memory = needs_memory;
  prepared_->retries = retries;
  Task run = [prepared = prepared_, machine = machine_, group = group_, interest,
              applied = std::move(applied), cold = std::move(cold), copies = std::move(copies),
              spilling = std::move(spilling)] {
    if (spilling.open) return prepared->run_on_pool(*machine, group, interest, cold, spilling);
    prepared->read_and_run(*machine, interest, cold, *applied, ReadTier::kAny);
  };
  // Only the task learns how many effects there are. The next call announces them.
  return {std::move(run), 0, retries.obstacle()};
}

Result<ApplyResult> StoreRunner::apply(const Command& entry, const CommandView& command,
                                       RangeDescriptor& descriptor, RowStore& rows) {
  if (prepared_ && prepared_->is_ready) MR_RETURN_IF_ERROR(prepared_->failure);
  std::unique_ptr<StoreEffect> effect;
  const size_t ready = prepared_ ? prepared_->skip_to(entry.index) : 0;
  if (ready > 0) effect = std::move(prepared_->items[prepared_->next].effect);
  if (ready <= 1) forget();
  if (descriptor.kind == RangeDescriptor::Kind::kRange) return result_with(ResultCode::kBadCommand);
  if (is_too_late(entry, command)) return result_with(ResultCode::kEnded);
  if (effect == nullptr) {
    Result<std::unique_ptr<StoreEffect>> made =
        run_metered(*machine_, command.value, *rows.store_rows(), machine_->interest(group_));
    if (!made) return made.status();
    effect = std::move(*made);
  }
  const Revision revision = descriptor.revision_at(entry.index);
  if (!effect->rows.empty()) {
    descriptor.kind = RangeDescriptor::Kind::kStore;
    descriptor.restore = {};
  }
  for (const auto& change : effect->rows) {
    if (change.second.empty()) {
      rows.erase(Space::kData, change.first, revision);
    } else {
      rows.put(Space::kData, change.first, ValueHead(revision), change.second);
    }
  }
  effect->rows.clear();
  rows.count_erased(effect->removed_bytes);
  rows.forget_changes(revision);
  ApplyResult result = result_with(ResultCode::kApplied, std::move(effect->receipt));
  rows.report(std::move(effect));
  return result;
}

}  // namespace multiraft::kv
