#pragma once
// The snapshot that one replica is installing, and the log appends that wait for the installation.
//
//   arrived() --begin()--> under way --end()--> ready for the next one
//                              |
//                              '--no_space()--> the replica starts over; none accepted for a while

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "env/clock.h"
#include "multiraft/state_machine.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "raft/raft.h"

namespace multiraft::host {

class SnapshotInstall {
 public:
  /// kUnavailable: another snapshot is being installed. kNoSpace: the last one ran out of disk
  /// space a moment ago.
  Status admit(env::MonotonicTime now) const;

  /// A writer of this replica's state takes the chunks of the stream from now on.
  void expect(uint64_t stream) { expected_ = stream; }
  /// False for one whose writer belongs to a former replica with the same id, which a split has
  /// filled since: its state is gone.
  bool expects(uint64_t stream) const { return expected_ == stream; }
  /// A snapshot was received completely; `writer` has all of its chunks.
  void arrived(std::unique_ptr<SnapshotWriter> writer, raft::Snapshot position);
  /// The core rejected the snapshot.
  void refused() { writer_.reset(); }
  /// The core has accepted the snapshot that arrived() brought; its installation begins.
  void begin(const raft::Snapshot& position);
  bool under_way() const { return under_way_; }
  /// To be called once per installation: the writer that replaces the state.
  std::unique_ptr<SnapshotWriter> take_writer() { return std::move(writer_); }
  /// The state has been replaced.
  void end();

  /// It ran out of disk space. Returns how long no snapshot is accepted; longer each time.
  int64_t no_space(env::MonotonicTime now);
  /// The index of the last snapshot that ran out of space, or 0.
  LogIndex failed_index() const { return failed_index_; }
  /// A replica that starts over keeps the pause and the index of a failed installation.
  void wait_as(const SnapshotInstall& former);

  // -- Appends that belong after the snapshot in the log.
  /// Keeps the append until take_held(), but returns its vote responses at once. They depend only
  /// on term and vote, and without them a group that has lost another member would have no leader
  /// while the disk is busy. `self` is this replica.
  std::vector<raft::Message> hold(raft::StorageAppend append, ReplicaId self);
  /// In order of hold().
  std::vector<raft::StorageAppend> take_held() { return std::exchange(held_, {}); }

 private:
  std::optional<uint64_t> expected_;
  bool under_way_ = false;
  std::unique_ptr<SnapshotWriter> writer_;
  raft::Snapshot position_;  ///< Position of the state in writer_.
  std::vector<raft::StorageAppend> held_;
  uint32_t without_space_ = 0;  ///< Consecutive installations without enough space.
  env::MonotonicTime none_before_;
  LogIndex failed_index_;
};

}  // namespace multiraft::host
