#include "log/log_filler.h"

#include <map>
#include <utility>

namespace multiraft::log {
namespace {

/// So many segments' worth of entries are in memory at once.
constexpr uint64_t kStagedSegmentsMax = 2;
/// About what an entry takes in a batch, besides its data.
constexpr uint64_t kStagedEntryBytes = 64;

}  // namespace

LogFiller::LogFiller(env::Environment& env, env::Executor& owner, std::string directory,
                     uint64_t segment_bytes)
    : env_(env), owner_(owner) {
  options_.directory = std::move(directory);
  options_.segment_bytes = segment_bytes;
  options_.full_scan_bytes = segment_bytes;
  options_.cache_bytes = 0;
  options_.writer = WriterKind::kPwrite;
}

Status LogFiller::create(GroupId id, ReplicaId replica, const raft::Snapshot& log_start,
                         const raft::HardState& hard_state, const raft::Snapshot* announced) {
  MR_RETURN_IF_ERROR(log_->create_group(id, replica, log_start).status());
  GroupAppend record;
  record.group = id;
  record.hard_state = hard_state;
  log_->stage(record, nullptr);
  if (announced != nullptr) log_->announce_install(id, *announced, nullptr);
  return Status::ok();
}

Status LogFiller::append(GroupId id, const raft::Entry& entry) {
  GroupAppend record;
  record.group = id;
  record.entries = {&entry, 1};
  log_->stage(record, nullptr);
  staged_bytes_ += kStagedEntryBytes + entry.data.size();
  return staged_bytes_ < kStagedSegmentsMax * options_.segment_bytes ? Status::ok() : sync();
}

LogFiller::Extent LogFiller::extent_of(const GroupLog& group) {
  return {group.last_index(), group.initial_state().hard_state,
          group.announced_install() != nullptr};
}

Status LogFiller::open() {
  log_.reset();
  staged_bytes_ = 0;
  // Whatever an open() finds, it makes durable.
  auto opened = Log::open(options_, env_, owner_, nullptr);
  if (opened) log_ = std::move(*opened);
  return opened.status();
}

Status LogFiller::sync() {
  const auto extents = [this] {
    std::map<GroupId, Extent> all;
    for (const GroupId id : log_->groups()) all[id] = extent_of(*log_->group(id));
    return all;
  };
  const std::map<GroupId, Extent> staged = extents();
  MR_RETURN_IF_ERROR(open());
  if (extents() == staged) return Status::ok();
  return {StatusCode::kIoError,
          options_.directory + " could not be written: the disk is full, or it fails"};
}

}  // namespace multiraft::log
