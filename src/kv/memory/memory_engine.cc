// This file is long because the engine, its state machine and its snapshot writer share private
// types.

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "admission/meter.h"
#include "base/assert.h"
#include "base/mutex.h"
#include "base/span.h"
#include "base/thread_role.h"
#include "kv/answer_budget.h"
#include "kv/command.h"
#include "kv/kv_engine.h"
#include "kv/memory/idempotency_table.h"
#include "kv/memory/memory_state.h"
#include "kv/range_merge.h"
#include "kv/range_split.h"
#include "kv/row_keys.h"
#include "kv/snapshot_stream.h"
#include "kv/txn/step_runner.h"

namespace multiraft::kv {
namespace {

/// A copy of a range that is about to be absorbed.
struct FrozenRange {
  GroupId group;
  RangeDescriptor descriptor;
  RowMaps rows;
};

/// Accesses the maps of a state. Its mutex must be held as long as this object is used.
class MemoryRows final : public RowStore {
 public:
  MemoryRows(MemoryState& state, CheckpointSink* sink, const std::optional<FrozenRange>& neighbour,
             std::optional<IdempotencyTable>& executed, std::atomic<uint64_t>& surplus_bytes)
      MR_REQUIRES(state.mutex)
      : state_(state),
        rows_(state.rows),
        store_effects_(state.store_effects),
        sink_(sink),
        neighbour_(neighbour),
        executed_(executed),
        surplus_bytes_(surplus_bytes) {}

  Result<std::string_view> find(Space space, std::string_view key) override {
    return rows_.find(space, key);
  }
  Status walk(std::string_view start, std::string_view end, VisitRow visit) override {
    return rows_.walk(start, end, visit);
  }
  void put(Space space, std::string_view key, const ValueHead& head,
           std::string_view value) override {
    if (space == Space::kData) rows_.drop_expiry(key);
    rows_.put(space, key, head.view(), value);
    if (space == Space::kExpiry) state_.schedule.expect(state_.group, decode_expiry_row(key)->at);
    if (space != Space::kData || !state_.watched) return;
    const CowMap::Entry* entry = rows_.of(space).find(key);
    state_.unreported.push_back({decode_stored(head.view())->revision, entry->key, entry->value});
  }
  void report_at(Revision at) override {
    if (state_.watched) state_.unreported.back().revision = at;
  }
  TxnTable* transactions() override { return state_.locks.get(); }
  void erase(Space space, std::string_view key, Revision at) override {
    const bool there = rows_.of(space).erase(key);
    if (there && space == Space::kData) note_removed(SharedBytes::copy_of(key), at);
  }
  Status erase_range(std::string_view start, std::string_view end, Revision at) override {
    CowMap& map = rows_.of(Space::kData);
    std::vector<SharedBytes> keys;
    for (auto it = map.lower_bound(start);
         !it.at_end() && Span(start, end).ends_after(it->key.view()); it.advance()) {
      keys.push_back(it->key);
    }
    size_t key_bytes = 0;
    for (const SharedBytes& key : keys) {
      key_bytes += key.size();
      rows_.drop_expiry(key.view());
      map.erase(key.view());
    }
    admission::Meter::count(keys.size() * admission::kRowCost + key_bytes);
    if (keys.size() > kRangeChangesMax || key_bytes > kRangeChangeBytesMax) {
      forget_changes(at);
      return Status::ok();
    }
    for (SharedBytes& key : keys) note_removed(std::move(key), at);
    return Status::ok();
  }
  void forget_changes(Revision at) override {
    state_.unreported.clear();
    state_.changed_after = at;
  }
  Result<RangeDescriptor> take_rows(const MergeStep& step) override {
    if (!neighbour_ || !is_frozen_for(step, neighbour_->descriptor)) return neighbour_missing(step);
    rows_.append(neighbour_->rows);
    executed_.reset();
    state_.locks->add(neighbour_->rows.transactions());
    return neighbour_->descriptor;
  }
  void note(const StateReport& report) override {
    if (sink_ != nullptr) sink_->on_report(state_.group, report);
  }
  Result<IdempotencyIndex*> idempotency_index() override {
    if (executed_) return &*executed_;
    IdempotencyLoader loader;
    for (auto at = rows_.of(Space::kIdempotency).begin(); !at.at_end(); at.advance()) {
      MR_RETURN_IF_ERROR(loader.add({Space::kIdempotency, at->key.view(), at->value.view()}));
    }
    return &executed_.emplace(loader.sort(), loader.merged_at(), surplus_bytes_);
  }
  std::unique_ptr<StoreRows> store_rows() override { return rows_of_store(rows_.of(Space::kData)); }
  void report(std::unique_ptr<StoreEffect> effect) override {
    store_effects_.push_back(std::move(effect));
  }

 private:
  void note_removed(SharedBytes key, Revision at) {
    if (state_.watched) state_.unreported.push_back({at, std::move(key), {}});
  }
  MemoryState& state_;
  RowMaps& rows_;
  std::vector<std::unique_ptr<StoreEffect>>& store_effects_;
  CheckpointSink* const sink_;
  const std::optional<FrozenRange>& neighbour_;
  std::optional<IdempotencyTable>& executed_;
  std::atomic<uint64_t>& surplus_bytes_;
};

class MemoryWriter final : public SnapshotWriter {
 public:
  MemoryWriter(std::shared_ptr<MemoryState> state, const KvListeners& listeners, LogIndex index,
               Term term)
      : state_(std::move(state)), listeners_(listeners), decoder_(index, term) {}

  Status append(std::string_view chunk) override {
    return decoder_.append(chunk, [this](const Record& record) {
      // The sender's may be outdated, so they are made from the data.
      if (record.space == Space::kExpiry) return Status::ok();
      staged_.put(record.space, record.key, record.stored, {});
      const StoredValue stored = *decode_stored(record.stored);
      if (record.space == Space::kData && stored.expires_at) {
        staged_.put(Space::kExpiry, expiry_row(stored.expires_at, record.key),
                    ValueHead(stored.revision).view(), {});
      }
      return Status::ok();
    });
  }

  Status finish() override {
    MR_RETURN_IF_ERROR(decoder_.finish());
    MR_RETURN_IF_ERROR(replace_state());
    const bool is_store = decoder_.descriptor().kind == RangeDescriptor::Kind::kStore;
    if (listeners_.stores != nullptr && is_store) listeners_.stores->replaced(state_->group);
    return Status::ok();
  }

 private:
  Status replace_state() {
    const MutexLock lock(state_->mutex);
    if (state_->closed) return closed_status();
    std::swap(state_->rows, staged_);
    state_->position = decoder_.position();
    state_->locks->replace(state_->rows.transactions());
    ++state_->restores;
    state_->unreported.clear();
    state_->changed_after = state_->revision();
    state_->schedule.forget(state_->group);
    const auto first = state_->rows.of(Space::kExpiry).begin();
    if (!first.at_end()) {
      state_->schedule.expect(state_->group, decode_expiry_row(first->key.view())->at);
    }
    if (listeners_.changes) listeners_.changes->replaced(state_->group, state_->revision());
    state_->store_effects.clear();
    return Status::ok();
  }

  std::shared_ptr<MemoryState> state_;
  const KvListeners listeners_;
  SnapshotDecoder decoder_;
  RowMaps staged_;
};

class MemoryEngine final : public KvEngine {
 public:
  explicit MemoryEngine(const KvListeners& listeners) : listeners_(listeners) {}
  ~MemoryEngine() override { MR_ASSERT_MSG(open_groups_.empty(), "state machines outlive it"); }

  Result<std::unique_ptr<KvStateMachine>> open_kv(GroupId group) override;
  Status destroy(std::span<const GroupId> groups) override {
    const MutexLock lock(mutex_);
    for (const GroupId group : groups) {
      if (!open_groups_.contains(group)) continue;
      return {StatusCode::kConflict, "group " + to_string(group) + " is open"};
    }
    for (const GroupId group : groups) offspring_.erase(group);
    return Status::ok();
  }
  Status commit(uint32_t) override;
  void request_flush() override {}
  Status flush() override { return Status::ok(); }
  KvEngineStats stats() const override { return {}; }
  std::vector<GroupId> groups_with_expired(WallTime now) const override {
    return schedule_.due(now);
  }
  WallTime next_expiry(WallTime after) const override { return schedule_.next(after); }

  const KvListeners& listeners() const { return listeners_; }
  /// Call this before commands are applied, so that commit() tells the listeners about them.
  void will_change(const std::shared_ptr<MemoryState>& state, bool has_store_commands = false);
  void closed(GroupId group);
  /// The right range of the step, if it is open and frozen.
  std::optional<FrozenRange> frozen_range(const MergeStep& step);
  /// Keeps a state until open_kv() takes it.
  void add_offspring(std::shared_ptr<MemoryState> state) {
    const MutexLock lock(mutex_);
    offspring_[state->group] = std::move(state);
  }
  ExpirySchedule& schedule() { return schedule_; }
  std::atomic<uint64_t>& surplus_bytes() { return surplus_bytes_; }
  IdempotencyMemory idempotency_memory() const override {
    return {.surplus_bytes = surplus_bytes_, .surplus_bytes_max = kSurplusBytesMax};
  }

 private:
  /// Enough for about 5,000 writes per second. The maps and tables take three times as much.
  static constexpr uint64_t kSurplusBytesMax = 64 * limits::kMiB;

  std::atomic<uint64_t> surplus_bytes_{0};
  const KvListeners listeners_;
  ExpirySchedule schedule_;
  Mutex mutex_;
  absl::flat_hash_map<GroupId, std::shared_ptr<MemoryState>> open_groups_ MR_GUARDED_BY(mutex_);
  /// States made by splits, until they are opened.
  absl::flat_hash_map<GroupId, std::shared_ptr<MemoryState>> offspring_ MR_GUARDED_BY(mutex_);
  /// Watched groups and stores with uncommitted changes, by the thread that has applied them. A
  /// state may occur several times.
  absl::flat_hash_map<const void*, std::vector<std::shared_ptr<MemoryState>>> changed_
      MR_GUARDED_BY(mutex_);
};

class MemoryStateMachine final : public KvStateMachine {
 public:
  MemoryStateMachine(MemoryEngine& engine, std::shared_ptr<MemoryState> state)
      : engine_(engine), state_(std::move(state)) {}
  ~MemoryStateMachine() override {
    {
      const MutexLock lock(state_->mutex);
      state_->closed = true;
      state_->locks->close();
    }
    engine_.closed(state_->group);
  }

  Status check(std::string_view command) const override { return applier_.store().check(command); }
  Status apply(std::span<const Command> commands, LogIndex last_index, Term last_term,
               std::span<ApplyResult> results) override;
  Status apply_split(const Command& command, ReplicaId newborn, ApplyResult& result) override;
  Prefetch prefetch(std::span<const Command> commands) override;

  LogIndex applied_index() const override {
    const MutexLock lock(state_->mutex);
    return state_->position.index;
  }
  Term applied_term() const override {
    const MutexLock lock(state_->mutex);
    return state_->position.term;
  }
  LogIndex durable_index() const override { return LogIndex(0); }
  bool in_memory() const override { return true; }

  Result<std::unique_ptr<SnapshotReader>> snapshot() override {
    const MutexLock lock(state_->mutex);
    return make_snapshot_reader(state_->position, make_memory_cursor(state_->rows.freeze()));
  }
  Result<std::unique_ptr<SnapshotWriter>> restore(LogIndex index, Term term) override {
    return {std::make_unique<MemoryWriter>(state_, engine_.listeners(), index, term)};
  }
  Result<uint64_t> hash() override {
    const MutexLock lock(state_->mutex);
    return hash_of(state_->position, make_memory_cursor(state_->rows.freeze()));
  }
  std::shared_ptr<const KvReader> reader() const override { return state_; }

 private:
  /// False if the command absorbs a range that is not frozen here.
  bool find_neighbour(const Command& command);
  Prefetch prefetch_store(std::span<const Command> commands);
  /// Call this after the state was replaced or divided.
  void forget() {
    applier_.forget();
    executed_.reset();
  }
  void add_token(const CommandView& command, AnswerBudget& answers);

  MemoryEngine& engine_;
  std::shared_ptr<MemoryState> state_;
  Applier applier_{engine_.listeners().stores, state_->group, engine_.listeners().pins};
  std::optional<IdempotencyTable> executed_;  ///< Built for the first idempotency key.
  uint64_t restores_ = 0;                 ///< The state's count when the applier was last loaded.
  std::optional<FrozenRange> neighbour_;  ///< For the next apply().
};

bool MemoryStateMachine::find_neighbour(const Command& command) {
  const std::optional<MergeStep> step = absorb_of(command.data);
  if (!step || !is_undecided(*step, state_->descriptor())) return true;
  if (!neighbour_ || !is_frozen_for(*step, neighbour_->descriptor)) {
    neighbour_ = engine_.frozen_range(*step);
  }
  return neighbour_.has_value();
}

StateMachine::Prefetch MemoryStateMachine::prefetch_store(std::span<const Command> commands) {
  bool is_store = false;
  {
    const MutexLock lock(state_->mutex);
    if (std::exchange(restores_, state_->restores) != state_->restores) forget();
    is_store = state_->position.descriptor.kind == RangeDescriptor::Kind::kStore;
  }
  return applier_.store().prefetch(commands, is_store ? state_ : nullptr);
}

void MemoryStateMachine::add_token(const CommandView& command, AnswerBudget& answers) {
  if (!executed_) return answers.add_unknown();
  if (const std::optional<RememberedRequest> former = *executed_->find(command.options.token)) {
    answers.add_retry(former->answer_bytes);
  }
  if (executed_->overdue(command.time)) answers.add_overdue();
}

/// Nothing has to be read. But a checkpoint must be the last command of its batch, and so must a
/// split, which is committed first. A step of a merge is applied alone.
StateMachine::Prefetch MemoryStateMachine::prefetch(std::span<const Command> commands) {
  if (is_merge_step(commands.front().data)) {
    return {nullptr, find_neighbour(commands.front()) ? size_t{1} : 0};
  }
  if (is_store_command(commands.front().data)) return prefetch_store(commands);
  size_t covered = 0;
  AnswerBudget answers;
  CommandView view;
  const MutexLock lock(state_->mutex);
  const auto stored_bytes = [maps = &state_->rows](std::string_view key) {
    return maps->find(Space::kData, key).size();
  };
  while (covered < commands.size() && !answers.used_up() &&
         !is_merge_step(commands[covered].data) && !is_store_command(commands[covered].data)) {
    const std::string_view command = commands[covered++].data;
    if (decode_command(command, view) == ResultCode::kApplied) {
      if (!view.options.token.empty()) add_token(view, answers);
      answers.add(view, stored_bytes);
    }
    if (is_checkpoint(command) || is_split(command)) break;
  }
  return {nullptr, covered};
}

Status MemoryStateMachine::apply(std::span<const Command> commands, LogIndex last_index,
                                 Term last_term, std::span<ApplyResult> results) {
  const auto is_for_store = [](const Command& each) { return is_store_command(each.data); };
  engine_.will_change(state_, std::ranges::any_of(commands, is_for_store));
  if (!commands.empty()) (void)find_neighbour(commands.front());
  const std::optional<FrozenRange> neighbour = std::exchange(neighbour_, std::nullopt);
  const MutexLock lock(state_->mutex);
  MR_ASSERT_MSG(last_index > state_->position.index, "applied twice");
  MR_ASSERT(commands.empty() || (commands.front().index > state_->position.index &&
                                 commands.back().index <= last_index));
  if (std::exchange(restores_, state_->restores) != state_->restores) forget();
  MemoryRows rows(*state_, engine_.listeners().checkpoints, neighbour, executed_,
                  engine_.surplus_bytes());
  RangeDescriptor& descriptor = state_->position.descriptor;
  const uint64_t version = descriptor.version;
  if (commands.empty()) note_recovery(state_->position.index, last_index, descriptor);
  MR_RETURN_IF_ERROR(applier_.apply(commands, descriptor, rows, results));
  state_->locks->settle();
  if (descriptor.version != version) {
    // Keys that expire may have come with a merge, or have been left alone during one.
    if (state_->rows.of(Space::kExpiry).size() > 0)
      state_->schedule.expect(state_->group, WallTime(1));
    if (neighbour && state_->watched && descriptor.contains(neighbour->descriptor.start)) {
      engine_.listeners().changes->absorbed(state_->group, state_->changed_after, neighbour->group,
                                            neighbour->descriptor,
                                            descriptor.revision_at(commands.front().index));
    }
  }
  state_->position.index = last_index;
  state_->position.term = last_term;
  if (!commands.empty() && applier_.checkpoint() && engine_.listeners().checkpoints != nullptr) {
    Position position = state_->position;
    position.index = applier_.checkpoint();
    engine_.listeners().checkpoints->on_checkpoint(
        state_->group, position.index,
        std::make_unique<StateHash>(position, make_memory_cursor(state_->rows.freeze())));
  }
  return Status::ok();
}

Status MemoryStateMachine::apply_split(const Command& command, ReplicaId newborn,
                                       ApplyResult& result) {
  engine_.will_change(state_);
  CommandView view;
  MR_ASSERT(decode_command(command.data, view) == ResultCode::kApplied);
  const SplitRange& split = view.split;
  auto child = std::make_shared<MemoryState>(split.child.group, engine_.schedule(),
                                             engine_.listeners().transactions);
  {
    const MutexLock lock(state_->mutex);
    MR_ASSERT_MSG(command.index > state_->position.index, "applied twice");
    RangeDescriptor& descriptor = state_->position.descriptor;
    const bool divides = fits(split, descriptor);
    result = {static_cast<uint64_t>(divides ? ResultCode::kApplied : ResultCode::kStaleRange), {}};
    state_->position.index = command.index;
    state_->position.term = command.term;
    if (!divides) return Status::ok();
    const MutexLock child_lock(child->mutex);
    child->position = {kOffspringIndex, kOffspringTerm,
                       offspring_descriptor(descriptor, split, command.index)};
    const std::optional<FrozenRange> no_neighbour;
    MemoryRows rows(*state_, nullptr, no_neighbour, executed_, engine_.surplus_bytes());
    MR_RETURN_IF_ERROR(share_idempotency_marks(descriptor, split.key, rows));
    divide_span_locks(split.key, rows);
    child->rows = state_->rows.split_off(split.key);
    state_->locks->drop_from(split.key);
    state_->locks->settle();
    divide(split, descriptor);
    forget();
    if (state_->watched) {
      engine_.listeners().changes->divided(state_->group, state_->changed_after, split.child.group,
                                           child->position.descriptor);
    }
  }
  if (newborn) engine_.add_offspring(std::move(child));
  return Status::ok();
}

Result<std::unique_ptr<KvStateMachine>> MemoryEngine::open_kv(GroupId group) {
  const MutexLock lock(mutex_);
  if (open_groups_.contains(group)) {
    return Status(StatusCode::kConflict, "group " + to_string(group) + " is open already");
  }
  std::shared_ptr<MemoryState> state;
  if (const auto born = offspring_.find(group); born != offspring_.end()) {
    state = std::move(born->second);
    offspring_.erase(born);
    const MutexLock state_lock(state->mutex);
    state->locks->add(state->rows.transactions());
    // The first search will find out when the first key expires.
    if (state->rows.of(Space::kExpiry).size() > 0) schedule_.expect(group, WallTime(1));
  } else {
    state = std::make_shared<MemoryState>(group, schedule_, listeners_.transactions);
  }
  open_groups_[group] = state;
  return {std::make_unique<MemoryStateMachine>(*this, std::move(state))};
}

std::optional<FrozenRange> MemoryEngine::frozen_range(const MergeStep& step) {
  std::shared_ptr<MemoryState> state;
  {
    const MutexLock lock(mutex_);
    const auto found = open_groups_.find(step.right);
    if (found == open_groups_.end()) return std::nullopt;
    state = found->second;
  }
  const MutexLock lock(state->mutex);
  if (!is_frozen_for(step, state->position.descriptor)) return std::nullopt;
  return FrozenRange{step.right, state->position.descriptor, state->rows.freeze()};
}

void MemoryEngine::will_change(const std::shared_ptr<MemoryState>& state, bool has_store_commands) {
  if (listeners_.changes != nullptr && !state->watched && listeners_.changes->wants(state->group)) {
    const MutexLock lock(state->mutex);
    state->watched = true;
    state->changed_after = state->revision();
  } else if (!has_store_commands) {
    return;
  }
  const MutexLock lock(mutex_);
  changed_[thread_role()].push_back(state);
}

Status MemoryEngine::commit(uint32_t) {
  std::vector<std::shared_ptr<MemoryState>> changed;
  {
    const MutexLock lock(mutex_);
    const auto it = changed_.find(thread_role());
    if (it != changed_.end()) changed.swap(it->second);
  }
  for (const auto& state : changed) {
    std::vector<std::unique_ptr<StoreEffect>> effects;
    bool is_closed = false;
    {
      const MutexLock lock(state->mutex);
      effects.swap(state->store_effects);
      is_closed = state->closed;
    }
    if (!effects.empty() && !is_closed) listeners_.stores->committed(state->group, effects);
  }
  std::vector<Change> changes;
  for (const auto& state : changed) {
    if (!std::exchange(state->watched, false)) continue;
    Revision through;
    {
      const MutexLock lock(state->mutex);
      if (state->closed) continue;
      through = state->revision();
    }
    changes.clear();
    for (const OwnedChange& change : state->unreported) {
      Change& reported = changes.emplace_back(Change{change.revision, change.key.view()});
      reported.removed = change.stored.empty();
      if (reported.removed) continue;
      const StoredValue stored = *decode_stored(change.stored.view());
      reported.value = stored.value;
      reported.expires_at = stored.expires_at;
      if (stored.revision != change.revision) reported.written = stored.revision;
    }
    listeners_.changes->committed(state->group, state->changed_after, through, changes);
    state->unreported.clear();
  }
  return Status::ok();
}

void MemoryEngine::closed(GroupId group) {
  schedule_.forget(group);
  if (listeners_.changes != nullptr) listeners_.changes->closed(group);
  if (listeners_.stores != nullptr) listeners_.stores->closed(group);
  const MutexLock lock(mutex_);
  open_groups_.erase(group);
}

}  // namespace

std::unique_ptr<KvEngine> make_memory_engine(const KvListeners& listeners) {
  return std::make_unique<MemoryEngine>(listeners);
}

}  // namespace multiraft::kv
