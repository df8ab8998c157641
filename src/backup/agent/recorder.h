#pragma once
// The stream of an active agent: from the feed into change files.

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "backup/agent/archiver.h"
#include "backup/agent/catalog.h"
#include "backup/agent/chain_writer.h"
#include "backup/agent/point_requests.h"
#include "backup/agent/workplace.h"
#include "backup/feed_reader.h"
#include "base/mutex.h"

namespace multiraft::agent {

/// Blocks; one thread, except for finish().
class Recorder final : private backup::FeedConsumer {
 public:
  /// The arguments outlive it.
  Recorder(Workplace& place, backup::SnapshotHolder& snapshots);

  /// Continues where the location ends, and runs until the turn ends, or until a failure that
  /// waiting cannot cure. Call it once.
  client_api::Failure run();
  /// Halts the stream, and saves a last point and the groups that have changed. The record has a
  /// `last_point_error` until that has succeeded. Call it once, on another thread, and end the turn
  /// afterwards.
  Status finish();
  /// May follow finish(), so that the next agent knows how old the files are.
  void save_ages() { archiver_.save_ages(); }

 private:
  Status await_chain();
  Status save_last_changes();
  Status save_last_groups();
  void report_last_point(std::string error);
  /// Nothing if the last point of the location cannot be restored.
  Result<std::optional<ChainEnd>> find_end(const Catalog& catalog);
  Status resume_chain();
  /// Follows the feed until a new segment or a new connection is needed.
  client_api::MaybeFailure read_feed();
  client_api::MaybeFailure begin_base(const RunId& base, backup::Snapshot& snapshot);
  client_api::MaybeFailure prepare_feed();
  /// Tells the other threads where the chain ends now.
  void publish_end();

  Status reset() override;
  Status resume(const std::string& position) override;
  Status take(std::span<const backup::KeyChange> changes) override;
  Status checkpoint(const backup::Checkpoint& checkpoint) override;
  Status note_idle(const backup::Checkpoint& checkpoint) override;
  void note_connection() override { point_requests_.note_connection(); }
  bool wants_checkpoint() override { return point_requests_.needs_connection(); }
  void note_outage(const client_api::Failure& failure) override;

  Workplace& place_;
  backup::SnapshotHolder& snapshots_;
  const std::unique_ptr<client::Client> stream_client_;
  const std::unique_ptr<client::Client> client_;
  ChainWriter chain_;
  std::optional<backup::FeedReader> reader_;  ///< Empty until the feed is taken over.
  env::MonotonicTime refresh_at_;
  bool is_caught_up_ = false;  ///< The current run of the reader has had a checkpoint.
  bool is_interrupted_ = false;
  bool is_outage_noted_ = false;
  bool is_out_of_room_ = false;
  std::atomic<bool> has_resumed_{false};
  std::atomic<bool> is_finishing_{false};  ///< The stream is halted.
  Mutex mutex_;
  std::optional<ChainEnd> end_ MR_GUARDED_BY(mutex_);
  Archiver archiver_;
  PointRequests point_requests_;
};

}  // namespace multiraft::agent
