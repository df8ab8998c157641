#pragma once
// The stream of Keyspace::watch_events() and of a feed. After an outage it opens a new watch at its
// resume point.

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "client/core/resume_point.h"
#include "library/stream_reader.h"
#include "multiraft/keyspace.h"

namespace multiraft::library {

class ResumingStream final : public KeyEventStream {
 public:
  /// With a `checkpoint_ns`, or after open_feed(), the stream has the events of a feed.
  ResumingStream(Gate gate, KeySpan span, int64_t checkpoint_ns);

  // -- Call one of these, once.
  Status open_at(const KeyWatchPosition& position);
  /// Without a position, the stream begins with the first copy of the feed.
  Status open_feed(FeedSource feed, const KeyWatchPosition& position);
  /// The stream begins with the keys of the snapshot, which has the same span.
  Status open_with(std::unique_ptr<KeySnapshot> snapshot);

  Result<std::vector<KeyEvent>> next(int64_t timeout_ms) override;

 private:
  bool is_feed() const { return feed_ || checkpoint_ns_ != 0; }
  Status connect();
  Status list();
  Status read(int64_t timeout_ms);
  void take_position(KeyEvent event);
  void report_connection();

  const Gate gate_;
  const KeySpan span_;
  const int64_t checkpoint_ns_;
  std::optional<FeedSource> feed_;
  std::unique_ptr<KeySnapshot> snapshot_;  ///< Until all of its keys are delivered.
  KeySpan unlisted_;
  std::optional<StreamReader> reader_;  ///< Empty during an outage.
  client_core::ResumePoint<KeyEvent, KeyWatchPosition> point_;
  std::optional<bool> reported_connected_;
  std::vector<KeyEvent> ready_;
  Status end_;
};

}  // namespace multiraft::library
