#include "host/snapshot/snapshot_install.h"

#include <utility>

#include "base/assert.h"
#include "base/backoff.h"

namespace multiraft::host {
namespace {

/// How long no snapshot is accepted after one ran out of disk space: doubles up to the
/// maximum.
constexpr int64_t kNoSpacePauseMinNs = 1 * env::kSecond;
constexpr int64_t kNoSpacePauseMaxNs = 30 * env::kSecond;

}  // namespace

Status SnapshotInstall::admit(env::MonotonicTime now) const {
  if (under_way_) return {StatusCode::kUnavailable, "another snapshot is being installed"};
  if (now < none_before_) {
    return {StatusCode::kNoSpace,
            "a snapshot could not be installed a moment ago for lack of disk space"};
  }
  return Status::ok();
}

void SnapshotInstall::arrived(std::unique_ptr<SnapshotWriter> writer, raft::Snapshot position) {
  writer_ = std::move(writer);
  position_ = std::move(position);
}

void SnapshotInstall::begin(const raft::Snapshot& position) {
  MR_ASSERT_MSG(!under_way_, "two snapshots at a time");
  MR_ASSERT_MSG(writer_ && position_ == position,
                "the core installs a snapshot that did not arrive");
  under_way_ = true;
}

void SnapshotInstall::end() {
  under_way_ = false;
  without_space_ = 0;
}

int64_t SnapshotInstall::no_space(env::MonotonicTime now) {
  const int64_t pause_ns =
      Backoff(kNoSpacePauseMinNs, kNoSpacePauseMaxNs).after_ns(without_space_++);
  none_before_ = now + pause_ns;
  failed_index_ = position_.index;
  return pause_ns;
}

void SnapshotInstall::wait_as(const SnapshotInstall& former) {
  without_space_ = former.without_space_;
  none_before_ = former.none_before_;
  failed_index_ = former.failed_index_;
}

std::vector<raft::Message> SnapshotInstall::hold(raft::StorageAppend append, ReplicaId self) {
  std::vector<raft::Message> votes;
  raft::StorageAppend behind;
  for (raft::Message& response : append.responses) {
    const bool vote = response.type == raft::MessageType::kVoteResp ||
                      response.type == raft::MessageType::kPreVoteResp;
    if (vote) {
      votes.push_back(std::move(response));
    } else if (response.to == self || !append.entries.empty()) {
      behind.responses.push_back(std::move(response));
    }  // Others would pile up. Dropped like lost messages, they are asked for again.
  }
  behind.hard_state = append.hard_state;
  behind.entries = std::move(append.entries);
  if (!behind.hard_state && behind.entries.empty() && behind.responses.empty()) return votes;
  if (!held_.empty() && held_.back().entries.empty() && behind.entries.empty()) {
    // The newer response confirms the same log end, and the newer commit index is higher.
    if (!behind.responses.empty()) held_.back().responses = std::move(behind.responses);
    if (behind.hard_state) held_.back().hard_state = behind.hard_state;
    return votes;
  }
  held_.push_back(std::move(behind));
  return votes;
}

}  // namespace multiraft::host
