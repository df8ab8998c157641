#pragma once
// The snapshot files of a node, and all slow work on snapshots, on a thread of its own.
//
//   state_dir/snap/state-G-R              saved state of an in-memory state machine of replica R
//   state_dir/snap/received-G-STREAM.tmp  one on its way in; garbage after a restart
//
// An arriving snapshot is written straight into the SnapshotWriter of its state machine, which
// keeps it separate from the current state until it is complete:
//
//   on_snapshot() --Hooks::admit--> writer takes the chunks --Hooks::arrived-->
//       install_received() --> SnapshotWriter::finish() replaces the state
//
// For an in-memory state machine it is also written to a file, which becomes the saved state. A
// group receives one snapshot at a time: a newer one replaces one that is still arriving, and none
// is accepted while another is being installed.
//
// Only a few snapshots arrive at a time; the others wait in a queue, in order of arrival. So a node
// with a new disk is refilled at full speed, and no group is forgotten.

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/env.h"
#include "host/snapshot/snapshot_file.h"
#include "multiraft/state_machine.h"
#include "multiraft/types.h"
#include "transport/transport.h"

namespace multiraft::host {

class SnapshotStore final : public transport::SnapshotReceiver {
 public:
  /// Where an arriving snapshot is written to.
  struct Destination {
    std::unique_ptr<SnapshotWriter> writer;
    bool in_memory = false;  ///< StateMachine::in_memory().
  };
  /// Calls to the group's worker, made on the snapshot thread. Callbacks may come on any thread.
  struct Hooks {
    /// Asks where to write the snapshot. An error is the reason why it is not wanted.
    std::function<void(const wire::SnapshotHeader&, Callback<void(Result<Destination>)>)> admit;
    /// The writer has received everything. `taken` gets the decision of the core. If it is ok, the
    /// group calls install_received().
    std::function<void(const wire::SnapshotHeader&, std::unique_ptr<SnapshotWriter>,
                       Callback<void(Status)>)>
        arrived;
    /// kNoSpace while arriving snapshots must not use the remaining disk space, which the logs
    /// need. May be null.
    std::function<Status()> check_headroom;
  };

  SnapshotStore(env::FileSystem& fs, std::string directory, env::Executor& executor, Hooks hooks);
  ~SnapshotStore() override;

  /// Creates the directory and deletes incomplete files of an earlier process. Blocks.
  Status open();
  env::Executor& executor() { return executor_; }

  /// Loads the saved state into an in-memory state machine; ok if there is none. kCorruption if the
  /// file belongs to another replica. Blocks; at start only.
  /// A state that was saved at index `ignored` counts as absent.
  Status load_state(GroupId group, ReplicaId replica, StateMachine& state_machine,
                    LogIndex ignored = {});
  /// Durably deletes the saved states of all replicas that are not listed: a crash interrupted
  /// their removal. Spares groups for which `keeps` returns true. Blocks; at start only.
  Status retain(const std::vector<std::pair<GroupId, ReplicaId>>& replicas,
                const std::function<bool(GroupId)>& keeps);
  /// `bytes`: the size of the chunks that were written.
  using Saved = Callback<void(Status, uint64_t bytes)>;
  /// Any thread; `done` comes on the snapshot thread.
  void save_state(GroupId group, ReplicaId replica, const raft::Snapshot& position,
                  std::unique_ptr<SnapshotReader> reader, Saved done);
  /// Completes what began with Hooks::arrived: the writer replaces the state. Slow. After an error
  /// nothing of the new state is left. Any thread; `done` comes on the snapshot thread.
  void install_received(GroupId group, std::unique_ptr<SnapshotWriter> writer,
                        Callback<void(Status)> done);
  /// Deletes the files of a destroyed replica, later and durably, and after all earlier requests
  /// for it. Any thread.
  void forget(GroupId group, ReplicaId replica);

  // -- transport::SnapshotReceiver, on the snapshot thread.
  void on_snapshot(NodeId from, const wire::SnapshotHeader& header,
                   Callback<void(Result<std::unique_ptr<transport::ChunkSink>>)> done) override;

 private:
  class Sink;
  struct Saving;
  using Answer = Callback<void(Result<std::unique_ptr<transport::ChunkSink>>)>;
  /// The snapshot that a group is receiving.
  struct Incoming {
    wire::SnapshotHeader header;
    Sink* sink = nullptr;  ///< Null once complete: it is being installed.
  };
  struct Waiting {
    wire::SnapshotHeader header;
    Answer done;
  };

  std::string state_name(GroupId group, ReplicaId replica) const;
  std::string state_path(GroupId group, ReplicaId replica) const;
  /// Syncs the directory once, after all removals that are already queued.
  void sync_later();

  /// Writes the next chunk of the first state in saves_.
  void save_chunk();
  bool is_saving(GroupId group) const;

  bool has_place(GroupId group) const;
  /// Checks whether this snapshot may be received, given those of other groups and of its own.
  Status check(const wire::SnapshotHeader& header) const;
  void admit(const wire::SnapshotHeader& header, Answer done);
  Result<std::unique_ptr<transport::ChunkSink>> take(const wire::SnapshotHeader& header,
                                                     Destination destination);
  void next_in_line();
  void next_in_line_later();
  /// True if this stream is the one its group is receiving.
  bool is_current(const wire::SnapshotHeader& header) const;
  void forget_incoming(const wire::SnapshotHeader& header);
  Status check_headroom() const {
    return hooks_.check_headroom ? hooks_.check_headroom() : Status::ok();
  }

  env::FileSystem& fs_;
  const std::string directory_;
  env::Executor& executor_;
  Hooks hooks_;
  // -- Snapshot thread only.
  bool sync_queued_ = false;
  /// States to save, one after the other: each needs space for a second file.
  std::deque<std::unique_ptr<Saving>> saves_;
  /// By group.
  absl::flat_hash_map<uint64_t, Incoming> incoming_;
  size_t asking_ = 0;  ///< Groups whose worker was asked, without an answer yet.
  std::deque<Waiting> line_;
};

}  // namespace multiraft::host
