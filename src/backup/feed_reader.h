#pragma once
// The consumer's side of a change feed.

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "backup/change_reader.h"
#include "client/api/retry.h"

namespace multiraft::responses {
struct Feed;
}

namespace multiraft::backup {

/// When checkpoint() returns, the consumer must have stored the position durably, because the
/// reader then acknowledges it.
class FeedConsumer : public ChangeConsumer {
 public:
  /// Comes before reset() or resume(), once the kind of the feed is known.
  virtual void note_compact() {}
  /// The consumer must forget what it has. The first copy of all keys follows, and then a
  /// checkpoint. It can be mixed with changes of the keys that it has delivered.
  virtual Status reset() = 0;
  /// The changes after this position follow.
  virtual Status resume(const std::string& position) = 0;
  /// Offers a position between checkpoints: the first of each run, and then at most one per second.
  /// Return true if no later run needs the changes before it, so that it is acknowledged.
  virtual Result<bool> keep_progress(const std::string& /*position*/) { return false; }
};

struct FeedOptions {
  std::string name;
  int64_t checkpoint_ns = 5 * env::kSecond;
  bool acknowledges = true;
  /// The reader becomes the feed's one consumer. Otherwise it only looks.
  bool is_exclusive = true;
  bool takes_over = false;
  bool reports_idle = false;
  bool makes_compact = false;
  bool has_heartbeats = false;  ///< For a consumer that implements wants_checkpoint().
  /// For a run without a position: any position that this consumer has had, which identifies it.
  std::string former_position{};
  std::optional<uint32_t> part{};  ///< Of a feed that workers share.
  uint64_t ranges = 0;             ///< See client_api::Call::for_ranges().
};

/// Blocks; one thread.
class FeedReader final : private ChangeConsumer {
 public:
  /// All outlive it. The clients take no other calls meanwhile. `ack_client` is used while `client`
  /// reads the stream, which waits for it.
  FeedReader(client::Client& client, client::Client& ack_client, env::Environment& env,
             FeedOptions options, FeedConsumer& consumer);

  /// Delivers the changes after `position`. Without one it begins with the first copy, after
  /// an exclusive reader has restarted a lost feed. Once the feed is found, it waits through
  /// outages.
  ///
  /// If the result is_history_gone(), changes are missing, and the consumer can only run again
  /// without a position. The code `feed_in_use` means that the feed has another consumer, and
  /// `feed_taken_over` that it has got one. Further runs with a position continue the same session,
  /// so a reader that has lost the feed does not take it back.
  client_api::Failure run(std::string position);
  /// True if the last run asked for a first copy, and has ended before FeedConsumer::reset().
  bool owes_reset() const { return owes_reset_; }

 private:
  client_api::MaybeFailure prepare_stream(const responses::Feed& feed, const std::string& position);
  client_api::MaybeFailure make_compact(const responses::Feed& feed);
  client_api::MaybeFailure open_session(const std::string& position);
  Status acknowledge();

  Status take(std::span<const KeyChange> changes) override;
  Status checkpoint(const Checkpoint& checkpoint) override;
  Status pass(const std::string& position) override;
  Status note_idle(const Checkpoint& checkpoint) override {
    return consumer_.note_idle(checkpoint);
  }
  void note_connection() override { consumer_.note_connection(); }
  bool wants_checkpoint() override { return consumer_.wants_checkpoint(); }
  void note_outage(const client_api::Failure& failure) override { consumer_.note_outage(failure); }

  client::Client& client_;
  client::Client& ack_client_;
  env::Environment& env_;
  const FeedOptions options_;
  FeedConsumer& consumer_;
  const client_api::Patience patience_;
  bool owes_reset_ = false;
  std::string session_;
  std::string offered_;  ///< The last position that the consumer could store in this run.
  env::MonotonicTime offer_at_;
  std::string unacknowledged_;  ///< A position that the consumer has stored; or empty.
  client_api::MaybeFailure refused_ack_;
};

}  // namespace multiraft::backup
