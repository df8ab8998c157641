// Staging: puts what the owner passes into a record and into the index at the same time.

#include <algorithm>

#include "base/assert.h"
#include "base/coverage.h"
#include "log/log_impl.h"
#include "raft/entry_checksum.h"

namespace multiraft::log {
namespace {

std::shared_ptr<const raft::Snapshot> share(const raft::Snapshot& snapshot) {
  return std::make_shared<const raft::Snapshot>(snapshot);
}

}  // namespace

GroupState& LogImpl::must_find(GroupId group) const {
  GroupState* state = find_group(groups_, group);
  MR_ASSERT_MSG(state != nullptr, "no such group in this log");
  return *state;
}

Result<GroupLog*> LogImpl::create_group(GroupId group, ReplicaId replica,
                                        const raft::Snapshot& log_start) {
  if (find_group(groups_, group)) {
    return Status(StatusCode::kAlreadyExists, "group " + to_string(group) + " is in this log");
  }
  return begin_group(group, replica, log_start);
}

GroupLog* LogImpl::replace_group(GroupId group, ReplicaId replica,
                                 const raft::Snapshot& log_start) {
  MR_ASSERT_MSG(must_find(group).replica() != replica, "a replica cannot replace itself");
  old_entries_->forget(group);
  // A single record, and therefore atomic: it voids what was recorded under this number before.
  return begin_group(group, replica, log_start);
}

GroupLog* LogImpl::begin_group(GroupId group, ReplicaId replica, const raft::Snapshot& log_start) {
  RecordParts parts{
      .type = RecordType::kCreate, .group = group, .replica = replica, .log_start = &log_start};
  Batch& batch = records_->write(parts, {}).batch;
  batch.must_sync = true;
  auto state = std::make_unique<GroupState>(group, context_);
  state->set_created(replica, batch.segment());
  state->reset(share(log_start), batch.segment());
  state->note_record_in(batch.segment());
  return (groups_[group] = std::move(state)).get();
}

Status LogImpl::remove_group(GroupId group, Callback<void()> durable) {
  GroupState* state = find_group(groups_, group);
  if (!state) return {StatusCode::kNotFound, "group " + to_string(group) + " is not in this log"};
  RecordParts parts{.type = RecordType::kRemove, .group = group, .replica = state->replica()};
  Batch& batch = records_->write(parts, {}).batch;
  batch.must_sync = true;
  if (durable) batch.callbacks.push_back(std::move(durable));
  context_.segments.at(batch.segment()).removed.push_back(group);
  groups_.erase(group);
  old_entries_->forget(group);
  return Status::ok();
}

/// The number of entries that fit into one record; at least one.
size_t LogImpl::piece_length(std::span<const raft::Entry> entries) const {
  // The other half is for the other parts that a record may have.
  const size_t limit = std::min(kBatchBytesTarget, records_->record_bytes_max() / 2);
  size_t bytes = 0;
  size_t n = 0;
  for (; n < entries.size(); ++n) {
    bytes += kEntryHeaderBytes + entries[n].data.size();
    if (bytes > limit && n > 0) break;
  }
  return n;
}

/// A changed entry ends the log: it must not be acknowledged to anybody.
void LogImpl::check_entries(const GroupState& group, std::span<const raft::Entry> entries) {
  for (const raft::Entry& entry : entries) {
    if (raft::is_intact(group.checksum_seed(), entry)) continue;
    MR_COVERAGE("log.entry_changed_in_memory");
    fail(group.changed_in_memory(entry.index, "before it was written to the log"));
    return;
  }
}

void LogImpl::stage(const GroupAppend& append, Callback<void()> durable) {
  GroupState& group = must_find(append.group);
  MR_ASSERT(!lifetime_.ended());
  // After a failure nothing is written any more: what is staged stays in memory.
  check_entries(group, append.entries);
  std::span<const raft::Entry> entries = append.entries;
  if (!entries.empty()) {
    const uint64_t first =
        append.snapshot ? append.snapshot->index.value + 1 : group.first_index().value;
    const uint64_t last = append.snapshot ? first : group.last_index().value + 1;
    MR_ASSERT_MSG(entries.front().index.value >= first && entries.front().index.value <= last,
                  "entries leave a gap or overwrite what is compacted");
  }
  const raft::HardState* hard_state = append.hard_state ? &*append.hard_state : nullptr;
  std::shared_ptr<const raft::Snapshot> snapshot = append.snapshot;
  size_t n = piece_length(entries);
  while (n < entries.size()) {
    // A crash may leave only some of the pieces. Each one must be a valid state by itself, so its
    // commit index is not beyond its last entry.
    raft::HardState part = hard_state ? *hard_state : raft::HardState{};
    part.commit = std::min(part.commit, entries[n - 1].index);
    stage_piece(group, hard_state ? &part : nullptr, snapshot, entries.first(n));
    snapshot.reset();
    entries = entries.subspan(n);
    n = piece_length(entries);
  }
  if (hard_state || snapshot || !entries.empty()) {
    stage_piece(group, hard_state, snapshot, entries);
  }
  // If there is nothing to write, the callback still keeps its place in the order.
  Batch& batch = pipeline_->gathering() ? *pipeline_->gathering() : pipeline_->begin_batch();
  batch.must_sync |= append.must_sync;
  if (durable) batch.callbacks.push_back(std::move(durable));
}

void LogImpl::stage_piece(GroupState& group, const raft::HardState* hard_state,
                          const std::shared_ptr<const raft::Snapshot>& snapshot,
                          std::span<const raft::Entry> entries) {
  RecordParts parts{.type = RecordType::kAppend,
                    .group = group.group(),
                    .replica = group.replica(),
                    .hard_state = hard_state,
                    .log_start = snapshot.get()};
  parts.set_entries(entries);
  auto [batch, at] = records_->write(parts, entries);
  const uint64_t segment = batch.segment();
  group.note_record_in(segment);
  if (hard_state) group.set_hard_state(*hard_state, segment);
  if (snapshot) group.reset(snapshot, segment);
  if (!entries.empty()) group.truncate_from(entries.front().index);
  for (const raft::Entry& entry : entries) {
    MR_ASSERT_MSG(entry.index == group.last_index() + 1, "entries are not in a row");
    group.append(entry, {segment, static_cast<uint32_t>(at)});
    at += kEntryHeaderBytes + entry.data.size();
  }
}

void LogImpl::announce_install(GroupId group, const raft::Snapshot& snapshot,
                               Callback<void()> durable) {
  GroupState& state = must_find(group);
  RecordParts parts{.type = RecordType::kAnnounce,
                    .group = group,
                    .replica = state.replica(),
                    .announced = &snapshot};
  Batch& batch = records_->write(parts, {}).batch;
  batch.must_sync = true;
  if (durable) batch.callbacks.push_back(std::move(durable));
  state.note_record_in(batch.segment());
  state.set_announced(share(snapshot), batch.segment());
}

void LogImpl::compact(GroupId group, const raft::Snapshot& log_start) {
  GroupState& state = must_find(group);
  if (log_start.index <= state.log_start().index) return;
  MR_ASSERT(log_start.index <= state.last_index());
  RecordParts parts{.type = RecordType::kCompact,
                    .group = group,
                    .replica = state.replica(),
                    .log_start = &log_start};
  Batch& batch = records_->write(parts, {}).batch;
  state.note_record_in(batch.segment());
  state.drop_through(log_start.index);
  state.set_log_start(share(log_start), batch.segment());
  collector_->collect();
}

}  // namespace multiraft::log
