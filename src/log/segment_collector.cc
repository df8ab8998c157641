#include "log/segment_collector.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/limits.h"

namespace multiraft::log {
namespace {

/// Approximate size of a group's states in a copy.
constexpr uint64_t kStateBytes = 128;
/// How much is copied before waiting for the disk, ...
constexpr uint64_t kStepBytes = 256 * limits::kKiB;
/// ... and how many places are read for it.
constexpr size_t kCollectorReadsMax = 256;

bool has_states_in(const GroupState& group, uint64_t segment) {
  const StateSegments& states = group.state_segments();
  return states.hard_state == segment || states.log_start == segment || states.announced == segment;
}

}  // namespace

/// What is copied in one step.
struct SegmentCollector::Step {
  struct Part {
    EntryRead read;  ///< No places: copy only the group's states.
    /// The parts read so far.
    std::optional<Result<std::vector<raft::Entry>>> entries;
  };
  std::vector<Part> parts;
  uint64_t bytes = 0;
  size_t to_read = 0;  ///< Number of parts to read.

  /// Reads in the order of the file.
  void read_all() {
    std::vector<Part*> order;
    for (Part& part : parts) {
      if (!part.entries) order.push_back(&part);
    }
    std::sort(order.begin(), order.end(), [](const Part* a, const Part* b) {
      return a->read.places.front().offset < b->read.places.front().offset;
    });
    for (Part* part : order) part->entries.emplace(carry_out(part->read));
  }
};

SegmentCollector::SegmentCollector(const LogOptions& options, env::Executor& owner,
                                   env::BlockingPool& readers, const GroupMap& groups,
                                   SegmentTable& segments, RecordWriter& records,
                                   WritePipeline& pipeline, Copies& copies, Callbacks callbacks)
    : concurrency_(options.concurrency),
      segments_kept_(options.segments_kept),
      segment_bytes_(options.segment_bytes),
      owner_(owner),
      readers_(readers),
      groups_(groups),
      segments_(segments),
      records_(records),
      pipeline_(pipeline),
      copies_(copies),
      callbacks_(std::move(callbacks)) {}

void SegmentCollector::collect() {
  if (lifetime_.ended()) return;
  segments_.advance_needed();
  const uint64_t oldest = segments_.needed_id();
  if (collection_ || !worth_emptying(oldest)) return;
  collection_ = Collection{};
  collection_->segment = oldest;
  collection_->groups = segments_.at(oldest).groups;
  next_step();
}

bool SegmentCollector::worth_emptying(uint64_t id) const {
  const uint64_t count = segments_.active_id() - id + 1;
  const bool is_crowded = count > std::max<uint64_t>(segments_.size_max() / 2, 2);
  if (count <= segments_kept_ && !is_crowded) return false;
  const Segment& segment = segments_.at(id);
  // Copies fill segments as well. Copying at most as much as is newly written limits their cost,
  // and keeps the log from copying copies if each segment has space for only a little.
  const uint64_t credit = records_.new_bytes() - bytes_copied_;
  if (credit < segment.live_bytes + segment.pins * kStateBytes) return false;
  // Entries that are still in the oldest segment when the log is full will be deleted, even if a
  // member lacks them. Copying is cheaper than that, as long as it frees as much as it writes.
  if (is_crowded && (segment.live_bytes < segment_bytes_ / 2 ||
                     (count - 1) * segment_bytes_ > 2 * segments_.live_bytes())) {
    return true;
  }
  // Worthwhile if this segment contains little, or if most of all segments is not needed.
  return segment.live_bytes < segment_bytes_ / 4 ||
         count * segment_bytes_ > 3 * (segments_.live_bytes() + segment_bytes_);
}

void SegmentCollector::next_step() {
  Collection& collection = *collection_;
  auto step = std::make_shared<Step>();
  while (collection.next < collection.groups.size() && step->bytes < kStepBytes * concurrency_ &&
         step->to_read < kCollectorReadsMax * concurrency_ && !lifetime_.ended()) {
    GroupState* group = find_group(groups_, collection.groups[collection.next]);
    if (group && plan(*group, *step)) continue;
    ++collection.next;
    collection.from = LogIndex(0);
  }
  if (step->parts.empty()) {
    MR_COVERAGE("log.segment_rewritten");
    collection_.reset();
    segments_.advance_needed();
  } else if (step->to_read == 0) {
    copy(*step);
  } else {
    read(std::move(step));
  }
}

/// Plans the next part of the group's data in the segment. False if there is no more.
bool SegmentCollector::plan(GroupState& group, Step& step) {
  LogIndex& from = collection_->from;
  const uint64_t segment = collection_->segment;
  const auto range = group.entries_in(segment, from);
  Step::Part part;
  if (!range) {
    if (!has_states_in(group, segment) || from > LogIndex(0)) return false;
    part.read.group = group.group();
    part.entries.emplace(std::vector<raft::Entry>());
    from = LogIndex(1);
  } else if (group.is_cached(range->first)) {
    auto cached = group.entries(range->first, range->second, kStepBytes);
    if (!cached) return false;  // The log failed because of it.
    part.read = group.locate(range->first, range->first + cached->size());
    cached->resize(part.read.places.size());
    part.entries.emplace(std::move(cached));
    from = part.read.high();
  } else {
    part.read = group.plan_read(range->first, range->second, kStepBytes);
    ++step.to_read;
    from = part.read.high();
  }
  step.bytes += kStateBytes;
  for (const EntryRead::Place& place : part.read.places) {
    step.bytes += kEntryHeaderBytes + place.data_bytes;
  }
  step.parts.push_back(std::move(part));
  return true;
}

void SegmentCollector::read(std::shared_ptr<Step> step) {
  readers_.post(env::BlockingPool::Lane::kBulk,
                [this, step = std::move(step), owner = &owner_, watch = lifetime_.watch()] {
                  step->read_all();
                  owner->post(if_alive(watch, [this, step] { copy(*step); }));
                });
}

void SegmentCollector::copy(const Step& step) {
  uint64_t written = 0;
  for (const Step::Part& part : step.parts) {
    if (*part.entries) {
      written += copy_what_is_left(part.read, **part.entries);
      continue;
    }
    const GroupState* group = find_group(groups_, part.read.group);
    if (group && group->holds(part.read)) return callbacks_.failed(part.entries->status());
    // Some of it was removed meanwhile, perhaps just what cannot be read. The rest is read again
    // when this segment is collected the next time.
    MR_COVERAGE("log.rewrite_read_failed_of_what_has_gone");
  }
  if (written == 0) return next_step();  // Everything was removed meanwhile.
  Batch& batch = *pipeline_.gathering();
  batch.must_sync = true;
  // Wait for the disk before the next step.
  batch.callbacks.push_back([this] { next_step(); });
  callbacks_.flush();
}

/// Returns the number of bytes written.
uint64_t SegmentCollector::copy_what_is_left(const EntryRead& read,
                                             std::span<const raft::Entry> entries) {
  GroupState* group = find_group(groups_, read.group);
  if (!group) return 0;
  if (entries.empty()) {
    return has_states_in(*group, collection_->segment) ? copy(*group, {}) : 0;
  }
  // Entries removed meanwhile are missing at the start or the end, never in the middle.
  size_t first = 0;
  while (first < entries.size() && !group->is_at(read, first)) ++first;
  size_t end = first;
  while (end < entries.size() && group->is_at(read, end)) ++end;
  if (first == end) return 0;
  if (end - first < entries.size()) MR_COVERAGE("log.part_of_a_rewrite_has_gone");
  return copy(*group, entries.subspan(first, end - first));
}

uint64_t SegmentCollector::copy(GroupState& group, std::span<const raft::Entry> entries) {
  RecordParts parts{.type = RecordType::kRewrite,
                    .group = group.group(),
                    .replica = group.replica(),
                    .hard_state = &group.hard_state(),
                    .log_start = &group.log_start(),
                    .announced = group.announced_install().get()};
  parts.set_entries(entries);
  auto [batch, at] = records_.write(parts, entries);
  group.note_record_in(batch.segment());
  std::vector<uint32_t> offsets;
  offsets.reserve(entries.size());
  for (const raft::Entry& entry : entries) {
    offsets.push_back(static_cast<uint32_t>(at));
    at += kEntryHeaderBytes + entry.data.size();
  }
  entries_copied_ += entries.size();
  bytes_copied_ = std::min(bytes_copied_ + parts.bytes(), records_.new_bytes());
  // The index changes when the copy can be read.
  copies_.add({group.group(), collection_->segment, batch.segment(), group.state_segments(),
               parts.first_index, std::move(offsets)});
  batch.callbacks.push_back([this] { on_copy_durable(); });
  return parts.bytes();
}

void SegmentCollector::on_copy_durable() {
  const Copy copy = copies_.take_oldest();
  GroupState* state = find_group(groups_, copy.group);
  if (!state) return;
  // Data that changed meanwhile is in a newer segment and is not touched; neither is a group that
  // was removed and created again.
  state->move_states(copy.states, copy.to);
  state->relocate(copy.from, copy.to, copy.low, copy.offsets);
}

}  // namespace multiraft::log
