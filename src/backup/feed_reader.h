#pragma once
// The consumer's side of a change feed.

#include <cstdint>
#include <span>
#include <string>

#include "backup/change_reader.h"
#include "backup/snapshot_holder.h"

namespace multiraft::backup {

/// When checkpoint() returns, the consumer must have stored the position durably, because the
/// reader then acknowledges it.
class FeedConsumer : public ChangeConsumer {
 public:
  /// The consumer must forget what it has. All keys of a snapshot follow, and then a checkpoint.
  virtual Status reset() = 0;
  /// The changes after this position follow.
  virtual Status resume(const std::string& position) = 0;
};

struct FeedOptions {
  std::string name;
  int64_t checkpoint_ns = 5 * env::kSecond;
  bool acknowledges = true;
};

/// Blocks; one thread.
class FeedReader final : private ChangeConsumer {
 public:
  /// All outlive it. The clients take no other calls meanwhile. `ack_client` is used while `client`
  /// reads the stream, which waits for it.
  FeedReader(client::Client& client, client::Client& ack_client, SnapshotHolder& snapshots,
             env::Environment& env, FeedOptions options, FeedConsumer& consumer);

  /// Delivers the changes after `position`. Without one it restarts the feed if that is lost, and
  /// begins with a snapshot. Once the feed is found, it waits through outages.
  ///
  /// If the result is_history_gone(), changes are missing, and the consumer can only run again
  /// without a position.
  Failure run(std::string position);

 private:
  MaybeFailure deliver_snapshot(const KeySpan& span, std::string& position);
  MaybeFailure deliver_keys(const Snapshot& snapshot);
  /// Repeats the step during an outage.
  template <class Step>
  MaybeFailure patiently(Step step);
  Status acknowledge();

  Status take(std::span<const KeyChange> changes) override;
  Status checkpoint(const Checkpoint& checkpoint) override;
  void note_outage(const Failure& failure) override { consumer_.note_outage(failure); }

  client::Client& client_;
  client::Client& ack_client_;
  SnapshotHolder& snapshots_;
  env::Environment& env_;
  const FeedOptions options_;
  const std::string path_;
  FeedConsumer& consumer_;
  std::string unacknowledged_;  ///< A position that the consumer has stored; or empty.
  MaybeFailure refused_ack_;
};

}  // namespace multiraft::backup
