#pragma once
// The stream of an active follower: from the feed into change files.

#include <cstdint>
#include <optional>
#include <string>

#include "backup/clients.h"
#include "backup/feed_reader.h"
#include "base/backoff.h"
#include "continuous/archiver.h"
#include "continuous/catalog.h"
#include "continuous/segment_writer.h"

namespace multiraft::continuous {

/// Blocks; one thread.
class Recorder final : private backup::FeedConsumer {
 public:
  /// All arguments outlive it. It stops `clients` when it ends.
  Recorder(backup::Clients& clients, storage::Storage& storage, backup::SnapshotHolder& snapshots,
           Reporter& reporter, const FollowOptions& options, Identity identity);

  /// Continues where the location ends, and runs until the clients are stopped, or until a failure
  /// that waiting cannot cure. Call it once.
  backup::Failure run();

 private:
  /// Begins a segment after the last point of the location, if that can be restored.
  Status resume_chain(const Catalog& catalog);
  /// Follows the feed until a new segment or a new connection is needed.
  backup::MaybeFailure read_feed();
  backup::MaybeFailure give_up_chain(const backup::Failure& cause);
  backup::MaybeFailure begin_base(const RunId& base, backup::Snapshot& snapshot);
  backup::MaybeFailure prepare_feed();
  Status begin_segment(SegmentStart start, uint64_t time_ms);
  /// The label of a checkpoint or a snapshot, which is after all earlier labels.
  Result<uint64_t> next_time(const std::string& cluster_time);

  Status reset() override;
  Status resume(const std::string& position) override;
  Status take(std::span<const backup::KeyChange> changes) override;
  Status checkpoint(const backup::Checkpoint& checkpoint) override;
  Status note_idle(const backup::Checkpoint& checkpoint) override;
  void note_outage(const backup::Failure& failure) override;

  backup::Clients& clients_;
  env::Environment& env_;
  storage::Storage& storage_;
  backup::SnapshotHolder& snapshots_;
  Reporter& reporter_;
  FollowOptions options_;
  const Identity identity_;
  const std::unique_ptr<client::Client> stream_client_;
  const std::unique_ptr<client::Client> client_;
  std::optional<SegmentWriter> writer_;       ///< Empty while there is no chain to continue.
  std::optional<backup::FeedReader> reader_;  ///< Empty until the feed is taken over.
  uint64_t latest_ms_ = 0;                    ///< The time of the last point in the location.
  env::MonotonicTime calm_at_;  ///< A loss of the feed before this time is a repeated one.
  Backoff loss_pauses_{5 * env::kSecond, 300 * env::kSecond};
  env::MonotonicTime refresh_at_;
  bool is_caught_up_ = false;  ///< The current run of the reader has had a checkpoint.
  bool is_interrupted_ = false;
  bool is_outage_noted_ = false;
  bool is_skew_noted_ = false;
  std::optional<Archiver> archiver_;
};

/// Repeats `step` for as long as it returns kUnavailable, and logs the first failure.
Status retry_while_unavailable(const backup::Clients& clients, const backup::Progress& log,
                               absl::FunctionRef<Status()> step);

}  // namespace multiraft::continuous
