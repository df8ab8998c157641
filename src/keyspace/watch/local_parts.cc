#include "keyspace/watch/local_parts.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"

namespace multiraft::keyspace {
namespace {

/// About what a change needs in a message or a batch, besides its key and value.
constexpr size_t kChangeOverheadBytes = 32;
/// Among very many parts, the later ones give fewer signs of life, so that idle ranges cost little.
constexpr size_t kPartsPerSlowdown = 2'048;
constexpr size_t kProgressSlowdownMax = 8;

}  // namespace

void LocalParts::add(PartRequest part) {
  const PartId id = part.id;
  auto charge = charge_part(caller_.account, part.start.size() + part.end.size());
  if (!charge || parts_.contains(id)) {
    verdicts_.push_back({id, PartUpdate::Kind::kRefused, {}, {}});
    return wake_();
  }
  parts_by_range_.emplace(part.group, id);
  parts_[id].group = part.group;
  parts_[id].charge = std::move(charge);
  service::WatchRequest request;
  request.key = std::move(part.start);
  request.end = std::move(part.end);
  request.from = part.from;
  request.patient = true;
  request.progress_slowdown =
      static_cast<uint32_t>(std::min(1 + parts_.size() / kPartsPerSlowdown, kProgressSlowdownMax));
  Task wake = [this, id] {
    // A watch wakes nobody after it is destroyed, but the part may be removed before it arrives.
    const auto found = parts_.find(id);
    if (found != parts_.end() && !found->second.is_ready) make_range_ready(found->second.group);
    wake_();
  };
  hub_.service.watch(caller_, part.group, std::move(request), if_alive(lifetime_, std::move(wake)),
                     if_alive(lifetime_, [this, id](service::Reply<service::WatchAnswer> reply) {
                       opened(id, std::move(reply));
                     }));
}

void LocalParts::remove(PartId id) {
  if (const auto part = parts_.extract(id)) parts_by_range_.erase({part.mapped().group, id});
}

void LocalParts::opened(PartId id, service::Reply<service::WatchAnswer> reply) {
  const auto found = parts_.find(id);
  if (found == parts_.end()) return;
  Part& part = found->second;
  if (reply.is_ok()) part.watch = std::move(std::get<service::WatchAnswer>(reply.result).watch);
  if (part.watch) {
    verdicts_.push_back({id, PartUpdate::Kind::kOpened, part.watch->from(), {}});
    make_range_ready(part.group);
  } else {
    const auto kind = reply.is_ok() ? PartUpdate::Kind::kNoHistory : PartUpdate::Kind::kRefused;
    verdicts_.push_back({id, kind, {}, {}});
    remove(id);
  }
  wake_();
}

void LocalParts::make_ready(PartId id, Part& part) {
  if (part.watch && !std::exchange(part.is_ready, true)) ready_.push_back(id);
}

/// A change wakes only the watch of its key. But the parts of a merged range can be joined only at
/// the same revision, so they all report their positions together.
void LocalParts::make_range_ready(GroupId group) {
  for (auto each = parts_by_range_.lower_bound({group, 0});
       each != parts_by_range_.end() && each->first == group; ++each) {
    make_ready(each->second, parts_.at(each->second));
  }
}

void LocalParts::report_positions() {
  must_report_ = true;
  for (auto& [id, part] : parts_) make_ready(id, part);
}

void LocalParts::report_position(PartId id) {
  const auto found = parts_.find(id);
  if (found == parts_.end()) return;
  must_report_ = true;
  make_ready(id, found->second);
}

bool LocalParts::next(size_t bytes_max, WatchUpdates& updates) {
  updates.parts = std::exchange(verdicts_, {});
  bool is_worth_sending = std::exchange(must_report_, false) || !updates.parts.empty();
  bytes_max = std::min(bytes_max, kUpdatesBytesMax);
  size_t bytes = 0;
  for (size_t turns = ready_.size(); turns > 0 && bytes < bytes_max; --turns) {
    const auto found = parts_.find(ready_.front());
    ready_.pop_front();
    // The part may have been removed since it was queued. Another node chooses the ids, so this one
    // may even belong to a new part that is not open yet.
    if (found == parts_.end() || !found->second.is_ready) continue;
    found->second.is_ready = false;
    is_worth_sending |= read(found->first, found->second, bytes_max - bytes, bytes, updates);
  }
  // A write to other keys of a range also advances the positions of its parts. That alone is not
  // worth a message, but it is sent with other updates, because neighbouring parts can be joined
  // only at the same revision.
  if (!is_worth_sending) updates = {};
  return true;
}

bool LocalParts::read(PartId id, Part& part, size_t bytes_max, size_t& bytes,
                      WatchUpdates& updates) {
  MR_ASSERT(part.watch != nullptr);
  MR_ASSERT(part.handed_out <= part.batch.changes.size());
  service::Watch::Batch& batch = part.batch;
  if (batch.changes.empty()) part.state = part.watch->next(bytes_max, batch);
  PartUpdate& out = updates.parts.emplace_back();
  out.id = id;
  for (; part.handed_out < batch.changes.size() && bytes < kUpdatesBytesMax; ++part.handed_out) {
    const kv::Change& change = out.changes.emplace_back(batch.changes[part.handed_out]);
    bytes += kChangeOverheadBytes + change.key.size() + change.value.size();
  }
  updates.owners.insert(updates.owners.end(), batch.owners.begin(), batch.owners.end());
  if (part.handed_out < batch.changes.size()) {
    MR_COVERAGE("watch: changes are handed out in pieces");
    // The next change may belong to the same entry as the last one that was handed out, so only the
    // revisions before it are known to be complete.
    out.through = kv::Revision(batch.changes[part.handed_out].revision.value - 1);
    part.is_ready = true;
    ready_.push_front(id);
    return true;
  }
  const service::Watch::Batch done = std::exchange(batch, {});
  part.handed_out = 0;
  out.through =
      std::max(done.through.value_or(kv::Revision()), done.reached.value_or(kv::Revision()));
  if (!done.changes.empty()) {
    const uint64_t complete = done.changes.back().revision.value - (done.ends_within_entry ? 1 : 0);
    out.through = std::max(out.through, kv::Revision(complete));
  }
  if (part.state != service::Watch::State::kOpen) {
    out.kind = PartUpdate::Kind::kEnded;
    remove(id);
    return true;
  }
  if (done.reached) {
    out.kind = PartUpdate::Kind::kCaughtUp;
  } else if (done.ends_within_entry) {
    // No position can be reported until the entry is complete, so this part keeps its turn.
    part.is_ready = true;
    ready_.push_front(id);
  } else if (!done.changes.empty()) {
    make_ready(id, part);
  }
  return done.progress || !done.changes.empty();
}

}  // namespace multiraft::keyspace
