#pragma once
// A client that creates a feed, starts at a snapshot, and then follows a watch with checkpoints. It
// stores and acknowledges positions, stalls, stays away, and resumes on other nodes. It must get
// each change once, and may learn that the changes are gone only if its feed has lost a pin.
//
// Most consumers open their feeds instead, and get their first copy from the stream. Their feeds
// may be compact, or become so. Some feeds have parts, which the consumer reads in turn, so that
// each part must keep its changes while the others are acknowledged.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "change_judge.h"
#include "copy_judge.h"
#include "history_scene.h"
#include "keyspace/history/feeds.h"

namespace multiraft::sim {

class FeedConsumer {
 public:
  /// The names of its feeds begin with `prefix`.
  FeedConsumer(HistoryScene& scene, std::string prefix)
      : scene_(scene),
        prefix_(std::move(prefix)),
        is_slow_(scene.random().chance(0.4)),
        opens_(scene.random().chance(0.7)) {}

  void begin() { create_next(); }
  /// From now on it keeps its feed and its stream.
  void calm_down() { is_calm_ = true; }
  /// Acknowledges a checkpoint that covers every change so far. True once that has succeeded;
  /// otherwise `missing` says what it lacks.
  bool has_caught_up(std::string& missing);
  /// Watches once more from the snapshot at which it has started, and then resumes.
  void rewind();
  /// Stops the consumer permanently without deleting its feed.
  void end();
  /// The process is gone, and with it its streams.
  void process_ended(uint64_t node);
  const std::string& feed() const { return feed_.name; }

 private:
  /// The members of these names, for a part that is not being read.
  struct RestingPart {
    uint64_t pinned_at = 0;
    keyspace::FeedSession session;
    uint64_t stored_consumer = 0;
    bool takes_over = false;
    keyspace::WatchPosition first, stored, acknowledged;
  };

  // -- The feed.
  void create_next();
  void draw_parts();
  void turn_to_next_part();
  bool has_part_caught_up(std::string& missing);
  void create();
  void restart();
  void start_at_snapshot();
  void open();
  void convert();
  void remove();
  void acknowledge(const keyspace::WatchPosition& position, keyspace::FeedSession session);
  void acknowledge_later(const keyspace::WatchPosition& position);
  void check_status();
  /// The cluster says that the feed has another consumer.
  void judge_refusal(const service::Error& error);
  /// The cluster says that the feed is lost, and it was complete at the moment `since`.
  void judge_loss(uint64_t number, uint64_t since, const std::string& detail);

  // -- The stream.
  void disconnect();
  void resume_later();
  void connect(bool rewinds);
  void leave_later();
  void opened(service::Reply<std::unique_ptr<keyspace::ChangeStream>> reply);
  void wake();
  void read();
  void take_position(bool is_checkpoint);
  void failed(const service::Error& error);

  /// A callback that does nothing after the next disconnect().
  template <class Work>
  auto in_this_attempt(Work work) {
    return [this, attempt = attempt_, work = std::move(work)](auto&&... arguments) {
      if (attempt == attempt_) work(std::forward<decltype(arguments)>(arguments)...);
    };
  }
  void retry_later(void (FeedConsumer::*step)());
  void violate(const std::string& wrong);

  HistoryScene& scene_;
  const std::string prefix_;
  const bool is_slow_;  ///< Its acknowledgements take long to arrive.
  const bool opens_;    ///< Otherwise it is written for 0.4.0.
  keyspace::FeedDefinition feed_;
  keyspace::FeedPart part_;
  keyspace::FeedKeys keys_;           ///< Of the part, or of the whole feed.
  std::vector<RestingPart> resting_;  ///< One for each part.
  size_t parts_behind_ = 0;           ///< Besides this one. has_caught_up() visits them.
  uint64_t feeds_ = 0;
  uint64_t number_ = 0;
  uint64_t pinned_at_ = 0;  ///< KeySpace::moment() before the last restart.
  bool is_calm_ = false;

  keyspace::FeedSession session_;
  uint64_t stored_consumer_ = 0;  ///< It belongs to `stored_`.
  bool takes_over_ = false;
  uint64_t unsettled_openings_ = 0;  ///< They may still take effect, and end a later session.

  keyspace::WatchPosition first_;  ///< Of the first copy. The feed may have released it since.
  keyspace::WatchPosition stored_;
  keyspace::WatchPosition checkpoint_;  ///< The last one of this stream.
  keyspace::WatchPosition acknowledged_;
  uint64_t open_acknowledgements_ = 0;

  uint64_t attempt_ = 0;
  uint64_t node_ = 0;  ///< 0: it is not connected.
  uint32_t worker_ = 0;
  uint64_t connected_at_ = 0;  ///< A KeySpace::moment().
  size_t merges_ = 0;          ///< How many there had been by then.
  bool is_rewound_ = false;    ///< The stream began at `first_`, so its positions are not stored.
  bool is_stalled_ = false;
  bool has_checkpoints_ = true;
  std::unique_ptr<keyspace::ChangeStream> stream_;
  std::optional<CopyJudge> copy_;
  std::optional<ChangeJudge> judge_;  ///< Only while the stream must have every change.
};

}  // namespace multiraft::sim
