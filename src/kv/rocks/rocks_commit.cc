// The part of RocksEngine that writes the batch of a worker, and tells the listeners about it.

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/thread_role.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {

RocksBatch& RocksEngine::batch_of_caller() {
  const MutexLock lock(mutex_);
  auto& batch = batches_[thread_role()];
  if (batch == nullptr) batch = std::make_unique<RocksBatch>();
  return *batch;
}

Status RocksEngine::commit(uint32_t) { return write(batch_of_caller(), /*no_slowdown=*/true); }

Status RocksEngine::write(RocksBatch& batch, bool no_slowdown) {
  MR_RETURN_IF_ERROR(batch.failure);
  if (batch.dirty.empty()) return Status::ok();
  if (!batch.copies.empty()) {
    size_t bytes = 0;
    const Status copied = batch.copies.write(*db_, unlogged(no_slowdown), bytes);
    listener_->pace().count_write(bytes);
    if (copied.code() == StatusCode::kOverloaded) listener_->pace().note_progress();
    MR_RETURN_IF_ERROR(copied);
  }
  // Positions are written last, once per turn, in the same batch as the effects (trap 41).
  rocksdb::WriteBatch& writes = batch.rows.batch();
  writes.SetSavePoint();
  for (const auto& state : batch.dirty) writes.Put(state->position_key, state->pending_position());
  for (const auto& state : batch.dirty) state->begin_reshape();
  std::shared_lock<ExpiryIndex::WriteGate> indexing;
  if (batch.has_expiry_rows) indexing = expiry_->writing();
  const rocksdb::Status written = db_->Write(unlogged(no_slowdown), &writes);
  if (indexing && written.ok()) expiry_->committed(batch.rows);
  indexing = {};
  for (const auto& state : batch.dirty) state->end_reshape(written.ok());
  if (!written.ok()) {
    writes.RollbackToSavePoint();
    if (written.IsIncomplete()) {
      MR_COVERAGE("kv: commit met a write stall");
      batches_refused_.fetch_add(1, std::memory_order_relaxed);
      listener_->pace().note_progress();
    }
    return from_rocks(written, "write to " + options_.directory);
  }
  listener_->pace().count_write(writes.GetDataSize());
  committed(batch);
  return Status::ok();
}

void RocksEngine::committed(RocksBatch& batch) {
  const uint64_t epoch = tracker().open_epoch();
  for (const auto& state : batch.dirty) {
    const MutexLock lock(state->mutex);
    state->durability.written(epoch, state->applied.position.index,
                              std::exchange(state->pending_bytes, {}));
    state->locks->settle();
    state->pending = false;
    if (state->closed) continue;
    // Only now, because the search for the first expired key sees committed rows only.
    if (state->expires_first) schedule_.expect(state->group, state->expires_first);
    if (state->expiry_doubts >= kExpiryDoubtsMax) {
      state->expiry_doubts = 0;
      expiry_->doubt(state->applied);
    }
    if (state->checkpoint && listeners().checkpoints != nullptr) take_checkpoint(*state);
  }
  if (!batch.watched.empty()) tell_watchers(batch);
  if (std::exchange(batch.has_store_effects, false)) tell_stores(batch);
  if (batch.deleted_bytes > 0) garbage_->deleted(std::exchange(batch.deleted_bytes, 0));
  batch.has_expiry_rows = false;
  batch.dirty.clear();
  batch.watched.clear();
  batch.rows.clear();
}

/// The state is still at the checkpoint, since the worker applies nothing before this returns.
void RocksEngine::take_checkpoint(const RocksState& state) {
  Position position = state.applied.position;
  position.index = state.checkpoint;
  listeners().checkpoints->on_checkpoint(
      state.group, state.checkpoint,
      std::make_unique<StateHash>(
          position, make_rocks_cursor(*this, state.group, state.applied, db_->GetSnapshot())));
}

void RocksEngine::tell_watchers(const RocksBatch& batch) {
  std::vector<Change> changes;
  for (const RocksBatch::Segment& segment : batch.watched) {
    if (segment.state->closed) continue;
    changes.clear();
    for (size_t i = segment.begin; i < segment.end; ++i) {
      const PendingRows::Row row = batch.rows.row(i);
      if (row.key[kTabletPrefixBytes - 1] != static_cast<char>(Space::kData)) continue;
      const std::string_view key = row.key.substr(kTabletPrefixBytes);
      if (row.stored.empty()) {
        changes.push_back({row.removed_at, key, {}, true});
        continue;
      }
      const std::optional<StoredValue> stored = decode_stored(row.stored);
      MR_ASSERT(stored);
      changes.push_back({stored->revision, key, stored->value, false, {}, stored->expires_at});
      if (row.removed_at)
        changes.back().written = std::exchange(changes.back().revision, row.removed_at);
    }
    listeners().changes->committed(segment.state->group, segment.after, segment.through, changes);
  }
}

void RocksEngine::tell_stores(const RocksBatch& batch) {
  for (const auto& state : batch.dirty) {
    const auto effects = std::exchange(state->store_effects, {});
    if (!effects.empty() && !state->closed) listeners().stores->committed(state->group, effects);
  }
}

Status RocksEngine::settle(RocksState& state) {
  {
    const MutexLock lock(state.mutex);
    if (!state.pending) return Status::ok();
  }
  RocksBatch& batch = batch_of_caller();
  const bool ours = std::any_of(batch.dirty.begin(), batch.dirty.end(),
                                [&](const auto& dirty) { return dirty.get() == &state; });
  if (!ours) {
    return {StatusCode::kUnavailable,
            "group " + to_string(state.group) + " has effects that are not committed"};
  }
  return write(batch, /*no_slowdown=*/false);
}

}  // namespace multiraft::kv
