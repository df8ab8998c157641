#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "admission/apply_cost.h"
#include "base/assert.h"
#include "base/coverage.h"
#include "base/task.h"
#include "kv/command.h"
#include "kv/pins/pin_command.h"
#include "kv/range_merge.h"
#include "kv/range_split.h"
#include "kv/rocks/expiry_cursor.h"
#include "kv/rocks/rocks_counts.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/rocks/rocks_idempotency.h"
#include "kv/rocks/rocks_rows.h"
#include "kv/rocks/rocks_store.h"
#include "kv/rocks/wanted_data.h"
#include "kv/snapshot_stream.h"
#include "kv/txn/step_runner.h"

namespace multiraft::kv {
namespace {

/// A refused batch would be tried again forever, but one in which a read has failed is incomplete.
Status without_retry(Status failure) {
  if (failure.code() != StatusCode::kOverloaded) return failure;
  return {StatusCode::kIoError, failure.message()};
}

class RocksStateMachine final : public KvStateMachine {
 public:
  RocksStateMachine(std::shared_ptr<RocksState> state, std::optional<IndexHead> index)
      : state_(std::move(state)),
        engine_(state_->engine),
        layout_(state_->applied),
        idempotency_(*state_, layout_, std::move(index)) {}
  ~RocksStateMachine() override { engine_.closed(state_); }

  Status check(std::string_view command) const override { return applier_.store().check(command); }
  Status apply(std::span<const Command> commands, LogIndex last_index, Term last_term,
               std::span<ApplyResult> results) override;
  Status apply_split(const Command& command, ReplicaId newborn, ApplyResult& result) override;
  Prefetch prefetch(std::span<const Command> commands) override;

  LogIndex applied_index() const override {
    const MutexLock lock(state_->mutex);
    return state_->applied.position.index;
  }
  Term applied_term() const override {
    const MutexLock lock(state_->mutex);
    return state_->applied.position.term;
  }
  LogIndex durable_index() const override {
    const MutexLock lock(state_->mutex);
    return state_->durability.advance(engine_.tracker().durable_epoch());
  }

  Result<std::unique_ptr<SnapshotReader>> snapshot() override {
    RocksView view(*state_);
    MR_RETURN_IF_ERROR(view.open(ReadTier::kAny));
    if (view.at().absorbed) {
      return Status(StatusCode::kUnavailable, "the range was merged into its neighbour");
    }
    const rocksdb::Snapshot* snapshot = view.take();
    return make_snapshot_reader(
        view.at().position,
        with_expiry_rows(make_rocks_cursor(engine_, state_->group, view.at(), snapshot),
                         engine_.db(), view.at(), snapshot));
  }
  Result<std::unique_ptr<SnapshotWriter>> restore(LogIndex index, Term term) override {
    // The snapshot could not be installed, so it is refused before its transfer.
    MR_RETURN_IF_ERROR(engine_.can_flush());
    return make_rocks_writer(state_, index, term);
  }
  Result<uint64_t> hash() override {
    RocksView view(*state_);
    MR_RETURN_IF_ERROR(view.open(ReadTier::kAny));
    return hash_of(view.at().position,
                   make_rocks_cursor(engine_, state_->group, view.at(), view.take()));
  }
  std::shared_ptr<const KvReader> reader() const override { return state_; }

 private:
  bool is_pending() const {
    const MutexLock lock(state_->mutex);
    return state_->pending;
  }
  void begin_pending(const RocksBatch& batch);
  /// The state was replaced since the last apply().
  void look_again();
  /// False if the command absorbs a range that is not frozen here.
  bool find_neighbour(const Command& command);
  Status write_offspring(const StatePosition& child, const StateMachineEngine::Birth& birth,
                         RocksBatch& batch);
  Status drop_offspring(const StatePosition& child, RocksBatch& batch);
  /// Returns the size of the key's row, or the limit for values if that is not in memory.
  size_t want(std::string_view key, Wanted& wanted) const;
  void want_horizon(IndexReads& reads) const;
  /// For one command that discards the index of idempotency keys.
  Prefetch prefetch_spill();
  std::optional<size_t> take_ready_commands(LogIndex at);

  std::shared_ptr<RocksState> state_;
  RocksEngine& engine_;
  Applier applier_{engine_.listeners().stores, state_->group, engine_.listeners().pins};
  StatePosition layout_;  ///< Descriptor and extents, with uncommitted effects.
  RangeDescriptor& descriptor_ = layout_.position.descriptor;
  RocksIdempotency idempotency_;
  std::optional<StatePosition> neighbour_;  ///< For the next apply().
  uint64_t moves_ = 0;                      ///< The state's count when the applier was last loaded.
  RocksState::Rows prefetched_;             ///< For the current apply().
};

/// The batch contains nothing of this state yet.
void RocksStateMachine::begin_pending(const RocksBatch& batch) {
  ChangeObserver* feed = engine_.listeners().changes;
  state_->watched = feed != nullptr && feed->wants(state_->group);
  state_->first_pending_row = batch.rows.size();
  state_->expires_first = {};
  state_->checkpoint = {};
}

void RocksStateMachine::look_again() {
  applier_.forget();
  const MutexLock lock(state_->mutex);
  layout_ = state_->applied;
}

bool RocksStateMachine::find_neighbour(const Command& command) {
  const std::optional<MergeStep> step = absorb_of(command.data);
  if (!step || !is_undecided(*step, descriptor_)) return true;
  if (!neighbour_ || !is_frozen_for(*step, neighbour_->position.descriptor)) {
    neighbour_ = engine_.frozen_range(*step);
  }
  return neighbour_.has_value();
}

Status RocksStateMachine::apply(std::span<const Command> commands, LogIndex last_index,
                                Term last_term, std::span<ApplyResult> results) {
  RocksBatch& batch = engine_.batch_of_caller();
  MR_RETURN_IF_ERROR(batch.failure);
  LogIndex before;
  bool pending = false;
  std::vector<ListedSpan> listed;
  std::shared_ptr<FetchedIndex> index;
  {
    const MutexLock lock(state_->mutex);
    before = state_->applied.position.index;
    pending = state_->pending;
    RocksState::Prefetched prefetched = std::exchange(state_->prefetched, {});
    prefetched_.clear();
    if (prefetched.at == before) {
      prefetched_ = std::move(prefetched.rows);
      listed = std::move(prefetched.spans);
      index = std::move(prefetched.index);
    }
  }
  MR_ASSERT_MSG(last_index > before, "applied twice");
  MR_ASSERT(commands.empty() ||
            (commands.front().index > before && commands.back().index <= last_index));
  if (std::exchange(moves_, state_->moves) != state_->moves) look_again();
  if (!pending) begin_pending(batch);
  idempotency_.follow(layout_.tablet, before);
  idempotency_.begin_apply(batch.rows, pending, index.get());

  const size_t first_row = batch.rows.size();
  const size_t bytes_before = batch.rows.bytes() + batch.copies.added_bytes();
  const Revision after = descriptor_.revision_at(before);
  if (commands.empty()) note_recovery(before, last_index, descriptor_);
  if (!commands.empty()) (void)find_neighbour(commands.front());
  const std::optional<StatePosition> neighbour = std::exchange(neighbour_, std::nullopt);
  RocksRows rows(*state_, batch, prefetched_, layout_, neighbour, idempotency_);
  rows.set_listed(std::move(listed));
  batch.failure = without_retry(applier_.apply(commands, descriptor_, rows, results));
  MR_RETURN_IF_ERROR(batch.failure);
  admission::ApplyCost::count_buffered(batch.rows.bytes() + batch.copies.added_bytes() -
                                       bytes_before);
  // The tablet of a frozen range may be its neighbour's by now, so nothing may be written to it.
  // A store can advance its position without a batch, which the index could not follow.
  if (descriptor_.frozen || descriptor_.kind == RangeDescriptor::Kind::kStore) {
    batch.failure = without_retry(idempotency_.discard(layout_));
    MR_RETURN_IF_ERROR(batch.failure);
  }
  idempotency_.end_apply(last_index);
  if (rows.expires_first() &&
      (!state_->expires_first || rows.expires_first() < state_->expires_first)) {
    state_->expires_first = rows.expires_first();
  }
  if (!commands.empty()) state_->checkpoint = applier_.checkpoint();
  if (state_->watched && rows.is_untold()) {
    // Watchers find a gap, and history begins again behind it.
    const Revision now = descriptor_.revision_at(last_index);
    batch.watched.push_back({state_, first_row, first_row, now, now});
  } else if (state_->watched) {
    batch.watched.push_back(
        {state_, first_row, batch.rows.size(), after, descriptor_.revision_at(last_index)});
  }
  if (neighbour && state_->watched && descriptor_.contains(neighbour->position.descriptor.start)) {
    engine_.listeners().changes->absorbed(
        state_->group, after, absorb_of(commands.front().data)->right,
        neighbour->position.descriptor, descriptor_.revision_at(commands.front().index));
  }

  const MutexLock lock(state_->mutex);
  state_->applied.position.index = last_index;
  state_->applied.position.term = last_term;
  const RangeDescriptor& before_it = state_->applied.position.descriptor;
  const bool reshaped =
      descriptor_.version != before_it.version || descriptor_.base != before_it.base ||
      descriptor_.kind != before_it.kind || descriptor_.restore != before_it.restore ||
      descriptor_.fences != before_it.fences || descriptor_.pins != before_it.pins ||
      descriptor_.saving_limit_bytes != before_it.saving_limit_bytes;
  // These change too often to give readers a new descriptor each time.
  const bool has_new_floor = descriptor_.ticket_floor != before_it.ticket_floor ||
                             descriptor_.last_append != before_it.last_append ||
                             descriptor_.saved_through != before_it.saved_through ||
                             descriptor_.marks != before_it.marks;
  state_->applied.position.descriptor.marks = descriptor_.marks;
  state_->applied.position.descriptor.saved_through = descriptor_.saved_through;
  state_->applied.position.descriptor.ticket_floor = descriptor_.ticket_floor;
  state_->applied.position.descriptor.last_append = descriptor_.last_append;
  if (reshaped) {
    state_->applied.position.descriptor = descriptor_;
    state_->applied.further = layout_.further;
    state_->applied.expires |= layout_.expires;
    state_->reshaped = true;
    // Keys that expire may have come with a merge, or have been left alone during one.
    if (state_->applied.expires) state_->expires_first = WallTime(1);
  }
  if (reshaped || has_new_floor || (rows.expires_first() && !state_->applied.expires)) {
    state_->applied.expires = state_->applied.expires || bool(rows.expires_first());
    state_->stored_position = encode_position(state_->applied);
  } else {
    move_position(last_index, last_term, state_->stored_position);
  }
  // The commands for which it was read may come in several calls.
  if (!prefetched_.empty()) state_->prefetched = {last_index, std::exchange(prefetched_, {}), {}};
  if (!state_->pending) batch.dirty.push_back(state_);
  state_->pending = true;
  return Status::ok();
}

Status RocksStateMachine::apply_split(const Command& command, ReplicaId newborn,
                                      ApplyResult& result) {
  CommandView view;
  MR_ASSERT(decode_command(command.data, view) == ResultCode::kApplied);
  const SplitRange& split = view.split;
  StatePosition child;
  RocksState::Prefetched prefetched;
  {
    const MutexLock lock(state_->mutex);
    prefetched = std::exchange(state_->prefetched, {});  // It was read for the whole range.
    child = state_->applied;
  }
  moves_ = state_->moves;
  look_again();
  const bool divides = fits(split, descriptor_);
  result = {static_cast<uint64_t>(divides ? ResultCode::kApplied : ResultCode::kStaleRange), {}};
  if (divides) {
    RocksBatch& batch = engine_.batch_of_caller();
    MR_RETURN_IF_ERROR(batch.failure);
    idempotency_.follow(layout_.tablet, child.position.index);
    idempotency_.begin_apply(
        batch.rows, is_pending(),
        prefetched.at == child.position.index ? prefetched.index.get() : nullptr);
    batch.failure = without_retry(idempotency_.discard(layout_));
    MR_RETURN_IF_ERROR(batch.failure);
    const std::optional<StatePosition> no_neighbour;
    RocksRows rows(*state_, batch, prefetched_, layout_, no_neighbour, idempotency_);
    batch.failure = share_idempotency_marks(descriptor_, split.key, rows);
    MR_RETURN_IF_ERROR(batch.failure);
    divide_span_locks(split.key, rows);
    child.position = {kOffspringIndex, kOffspringTerm,
                      offspring_descriptor(descriptor_, split, command.index)};
    const bool cuts = divide_extents(split.key, layout_, child);
    if (cuts && newborn) engine_.shared_tablets().join(child.tablet);
    if (ChangeObserver* feed = engine_.listeners().changes; feed && feed->wants(state_->group)) {
      feed->divided(state_->group, layout_.position.revision(), split.child.group,
                    child.position.descriptor);
    }
    batch.failure = newborn ? write_offspring(child, {newborn, split.child}, batch)
                            : drop_offspring(child, batch);
    state_->locks->drop_from(split.key);
    divide(split, descriptor_);
  }
  return apply({}, command.index, command.term, {});
}

/// Its rows are not moved.
Status RocksStateMachine::write_offspring(const StatePosition& child,
                                          const StateMachineEngine::Birth& birth,
                                          RocksBatch& batch) {
  const GroupId group = birth.group.group;
  rocksdb::WriteBatch& writes = batch.rows.batch();
  rocksdb::Status buffered = writes.Put(position_key(group), encode_position(child));
  if (buffered.ok()) buffered = writes.Put(birth_key(group), encode_birth(birth));
  return from_rocks(buffered, "buffer a split");
}

/// This node has no replica that would use them.
Status RocksStateMachine::drop_offspring(const StatePosition& child, RocksBatch& batch) {
  MR_COVERAGE("kv: a split drops the part that leaves");
  state_->expiry_doubts = kExpiryDoubtsMax;
  batch.deleted_bytes += GarbageCollector::kFlushBytesMax;
  for (const StatePosition& extent : extents_of(child)) {
    engine_.expiry().disown(extent);
    for (const DbSpan& span : erasable_spans(extent, /*shared=*/true)) {
      const rocksdb::Status buffered =
          batch.rows.batch().DeleteRange(to_slice(span.begin), to_slice(span.end));
      MR_RETURN_IF_ERROR(from_rocks(buffered, "buffer a split"));
    }
  }
  return Status::ok();
}

size_t RocksStateMachine::want(std::string_view key, Wanted& wanted) const {
  rocksdb::PinnableSlice found;
  const TabletPrefix prefix(tablet_of_row(layout_, Space::kData, key), Space::kData);
  // After so many misses the other keys of the command are probably not in memory either. The same
  // holds for so many bytes, which the worker must not copy out of the memtables either.
  if (wanted.cold.size() < kColdKeysAtOnce && wanted.row_bytes <= kLookedBytesMax) {
    const Result<std::string_view> stored =
        find_committed(*state_, prefix.view(), key, read_options(ReadTier::kCached), found);
    if (stored) {
      keep(key, *stored, wanted.known);
      wanted.row_bytes += stored->size();
      return stored->size();
    }
    if (stored.status().code() != StatusCode::kUnavailable) return limits::kValueBytesMax;
  }
  wanted.cold.push_back(prefix.with(key));
  wanted.row_bytes += state_->cold_row_bytes;
  return limits::kValueBytesMax;
}

void RocksStateMachine::want_horizon(IndexReads& reads) const {
  if (applier_.idempotency().has_read_horizon()) return;
  const TabletPrefix prefix(layout_.tablet, Space::kIdempotency);
  const std::string row = idempotency_row(descriptor_.start, kHorizonToken);
  rocksdb::PinnableSlice found;
  if (!find_committed(*state_, prefix.view(), row, read_options(ReadTier::kCached), found)) {
    reads.horizon = prefix.with(row);
  }
}

StateMachine::Prefetch RocksStateMachine::prefetch_spill() {
  const LogIndex at = applied_index();
  idempotency_.follow(layout_.tablet, at);
  IndexReads reads;
  reads.is_committed = !is_pending();
  idempotency_.want_spill(reads);
  if (reads.empty()) return {nullptr, 1};
  Task spill = [state = state_, at, reads = std::move(reads)]() mutable {
    std::shared_ptr<FetchedIndex> index = fetch_index(*state, std::move(reads));
    const MutexLock lock(state->mutex);
    state->prefetched = {at, {}, std::move(index)};
  };
  return {std::move(spill), 1};
}

std::optional<size_t> RocksStateMachine::take_ready_commands(LogIndex at) {
  const MutexLock lock(state_->mutex);
  if (state_->prefetched.at != at) return std::nullopt;
  return std::exchange(state_->prefetched.ready_commands, std::nullopt);
}

StateMachine::Prefetch RocksStateMachine::prefetch(std::span<const Command> commands) {
  if (std::exchange(moves_, state_->moves) != state_->moves) look_again();
  // A step of a merge is applied alone: it changes which rows the other commands see.
  if (is_merge_step(commands.front().data)) {
    if (!find_neighbour(commands.front())) return {};
    return discards_index(commands.front(), descriptor_) ? prefetch_spill() : Prefetch{nullptr, 1};
  }
  if (is_store_command(commands.front().data)) {
    const bool is_readable = descriptor_.kind == RangeDescriptor::Kind::kStore && !is_pending();
    return applier_.store().prefetch(commands, is_readable ? state_ : nullptr, spilling_of(state_));
  }
  const LogIndex at = applied_index();
  if (const std::optional<size_t> ready = take_ready_commands(at)) {
    if (*ready > 0) return {nullptr, std::min(*ready, commands.size())};
    commands = commands.first(1);
  }
  idempotency_.follow(layout_.tablet, at);
  Wanted wanted;
  absl::flat_hash_map<std::string_view, size_t> sizes;  // Including values too large to keep.
  CommandView view;
  size_t covered = 0;
  while (covered < commands.size() && !wanted.enough() && !is_merge_step(commands[covered].data) &&
         !is_store_command(commands[covered].data)) {
    if (decode_command(commands[covered++].data, view) != ResultCode::kApplied) continue;
    if (view.kind == CommandKind::kLoad && view.load.rows.size() >= kColdKeysAtOnce) {
      // read_rows() needs a single seek if none of the keys exists, instead of a lookup for each.
      for (const LoadedRow& row : view.load.rows) {
        const TabletPrefix prefix(tablet_of_row(layout_, Space::kData, row.key), Space::kData);
        wanted.cold.push_back(prefix.with(row.key));
      }
      break;
    }
    for_each_key(view, descriptor_.pins, [&](std::string_view key) {
      if (const auto [it, is_new] = sizes.try_emplace(key); is_new) it->second = want(key, wanted);
    });
    want_counts(view, wanted);
    if (!view.options.token.empty() && !descriptor_.frozen) {
      if (wanted.index.commands == 0) wanted.index.is_committed = !is_pending();
      idempotency_.want_token(view, wanted.index, wanted.answers);
      if (view.kind == CommandKind::kDeleteRange && idempotency_.has_passed(view, wanted.index)) {
        break;
      }
    }
    wanted.answers.add(view, [&](std::string_view key) { return sizes[key]; });
    if (view.kind == CommandKind::kStep) {
      const Step& step = *view.step;
      wanted.answers.add_effects(effect_bytes(*state_->locks, step));
      for (const std::string& key : finished_keys(*state_->locks, descriptor_.pins, step)) {
        if (!sizes.contains(key)) (void)want(key, wanted);
      }
    }
    if (view.kind == CommandKind::kDeleteRange && descriptor_.pins.overlaps(view.key, view.end)) {
      const std::string_view end = closed_end(view.end);
      wanted.counts.push_back(
          {std::string(view.key), std::string(end), kErasedPieceKeysMax, kErasedPieceBytesMax});
      break;
    }
    if (view.kind == CommandKind::kDeleteRange) wanted.range.emplace(view.key, view.end);
    // The state is read at this command, so nothing may be applied together with it.
    if (view.kind == CommandKind::kCheckpoint) break;
    // Later commands are for half of the state and need the committed split.
    if (view.kind == CommandKind::kSplit) break;
    // Later commands save rows that have not been counted here.
    if (adds_pin(commands[covered - 1].data)) break;
  }
  if (wanted.index.commands > 0) {
    idempotency_.want_oldest(commands[covered - 1].index, wanted.index);
    want_horizon(wanted.index);
  }
  if (discards_index(commands[covered - 1], descriptor_)) {
    wanted.index.is_committed = !is_pending();
    idempotency_.want_spill(wanted.index);
  }
  if (!wanted.counts.empty() &&
      list_counted(*state_, at, ReadTier::kCached, wanted.counts, wanted.listed)) {
    wanted.counts.clear();
  }
  if (!wanted.needs_disk()) {
    const MutexLock lock(state_->mutex);
    state_->prefetched = {at, std::move(wanted.known), {}, std::move(wanted.listed)};
    return {nullptr, covered};
  }
  // The sizes of rows on the disk are a guess, and a commit that saves large ones delays all groups
  // of the worker. So the host asks again when the sizes are known.
  const bool asks_again = covered > 1 && !wanted.cold.empty() &&
                          descriptor_.pins.overlaps(descriptor_.start, descriptor_.end);
  Task reads = [state = state_, at, covered, asks_again, wanted = std::move(wanted)]() mutable {
    // Errors are ignored here: apply() meets and reports them again.
    wanted.known.reserve(wanted.known.size() + wanted.cold.size());
    std::optional<size_t> largest;
    // A transaction that needs more than its limits is refused or drops its pins, and then reads
    // nothing more. If the host asks again, it is enough to know that one commit cannot hold all.
    const size_t bytes_max = asks_again ? admission::ApplyCost::kBytesMax
                                        : covered * (kLookedBytesMax + kSavingLimitBytes);
    size_t bytes = 0;
    read_rows(*state, std::move(wanted.cold), bytes_max,
              [&](std::string_view key, std::string_view stored) {
                keep(key.substr(kTabletPrefixBytes), stored, wanted.known);
                largest = std::max(largest.value_or(0), stored.size());
                bytes += stored.size();
              });
    if (largest) state->cold_row_bytes = *largest;
    std::vector<ListedSpan> spans;
    if (wanted.range) {
      spans = list_keys(*state, at, covered == 1, wanted.range->first, wanted.range->second);
    }
    std::ranges::move(wanted.listed, std::back_inserter(spans));
    if (!wanted.counts.empty())
      (void)list_counted(*state, at, ReadTier::kAny, wanted.counts, spans);
    std::shared_ptr<FetchedIndex> index;
    if (!wanted.index.empty()) index = fetch_index(*state, std::move(wanted.index));
    const MutexLock lock(state->mutex);
    state->prefetched = {at, std::move(wanted.known), std::move(index), std::move(spans)};
    if (asks_again) state->prefetched.ready_commands = bytes < bytes_max ? covered : 0;
  };
  return {std::move(reads), asks_again ? 0 : covered};
}

}  // namespace

std::unique_ptr<KvStateMachine> make_rocks_state_machine(std::shared_ptr<RocksState> state,
                                                         std::optional<IndexHead> index) {
  return std::make_unique<RocksStateMachine>(std::move(state), std::move(index));
}

}  // namespace multiraft::kv
