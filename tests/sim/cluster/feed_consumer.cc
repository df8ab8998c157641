#include "feed_consumer.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "base/span.h"
#include "random_time.h"
#include "registry/view.h"

namespace multiraft::sim {

void FeedConsumer::retry_later(void (FeedConsumer::*step)()) {
  scene_.pause(0.5, in_this_attempt([this, step] { (this->*step)(); }));
}

void FeedConsumer::violate(const std::string& wrong) {
  if (wrong.empty()) return;
  scene_.machines().violate(wrong + " (feed " + feed_.name + ", node " + std::to_string(node_) +
                            ")");
}

// -- The feed.

/// Each feed has a new name, so that a late deletion cannot hit its successor.
void FeedConsumer::create_next() {
  const HistoryScene::Span span = scene_.draw_span();
  feed_ = {prefix_ + std::to_string(++feeds_), span.start, span.end, ""};
  if (opens_ && scene_.random().chance(0.5)) feed_.compact = true;
  takes_over_ = false;
  draw_parts();
  create();
}

void FeedConsumer::draw_parts() {
  Prng& random = scene_.random();
  if (opens_ && !scene_.machines().settings().upgrades && random.chance(0.4)) {
    std::set<std::string> keys;
    for (uint64_t left = random.between(1, 3); left > 0; --left) {
      const std::string key = scene_.draw_key();
      if (key > feed_.start && span_of(feed_).ends_after(key)) keys.insert(key);
    }
    feed_.parts.assign(keys.begin(), keys.end());
  }
  parts_behind_ = feed_.parts.size();
  resting_.assign(parts_behind_ + 1, {});
  part_ = feed_.parts.empty() ? keyspace::FeedPart() : keyspace::FeedPart(0);
  keys_ = keyspace::keys_of(feed_, part_).value();
}

void FeedConsumer::turn_to_next_part() {
  MR_COVERAGE("sim: a consumer turns to another part");
  disconnect();
  const auto swap_with = [this](RestingPart& part) {
    std::swap(pinned_at_, part.pinned_at);
    std::swap(session_, part.session);
    std::swap(stored_consumer_, part.stored_consumer);
    std::swap(takes_over_, part.takes_over);
    first_.swap(part.first);
    stored_.swap(part.stored);
    acknowledged_.swap(part.acknowledged);
  };
  swap_with(resting_[*part_]);
  part_ = static_cast<uint32_t>((*part_ + 1) % resting_.size());
  swap_with(resting_[*part_]);
  keys_ = keyspace::keys_of(feed_, part_).value();
  // An opening without a position may have been answered although none was stored afterwards.
  takes_over_ |= stored_.empty();
  retry_later(&FeedConsumer::open);
}

void FeedConsumer::create() {
  scene_.calls().call<keyspace::FeedStatus>(
      [feed = feed_](keyspace::Router& router, auto done) {
        router.feeds().create(router.local_caller(), feed, std::move(done));
      },
      in_this_attempt([this, called = scene_.truth().moment()](const auto& reply) {
        Machines& machines = scene_.machines();
        for (const uint64_t node : machines.serving()) {
          const auto feeds = machines.node(node).controller().view()->feeds();
          const registry::FeedRecord* const record = registry::find_feed(*feeds, feed_.name);
          if (!reply.is_ok() || record == nullptr) continue;
          number_ = record->number;
          pinned_at_ = called;
          scene_.pin_judge().promise({/*is_feed=*/true, number_});
          machines.say(0, "feed " + feed_.name + " has the number " + std::to_string(number_));
          return !opens_ && scene_.random().chance(0.5) ? start_at_snapshot() : restart();
        }
        if (!reply.is_ok()) machines.say(0, "a feed is not created: " + reply.error().detail);
        retry_later(&FeedConsumer::create);
      }));
}

void FeedConsumer::restart() {
  if (opens_) {
    first_ = stored_ = acknowledged_ = {};
    stored_consumer_ = 0;
    return open();
  }
  scene_.calls().call<service::Done>(
      [name = feed_.name](keyspace::Router& router, auto done) {
        router.feeds().restart(router.local_caller(), name, std::move(done));
      },
      in_this_attempt([this, called = scene_.truth().moment()](const auto& reply) {
        if (!reply.is_ok()) {
          if (reply.error().reason == keyspace::kNoSuchFeed) violate("GONE: a feed is unknown");
          return retry_later(&FeedConsumer::restart);
        }
        pinned_at_ = called;
        start_at_snapshot();
      }));
}

/// SnapshotReaders check that a snapshot shows the state at its position, so only that is needed.
void FeedConsumer::start_at_snapshot() {
  scene_.take_snapshot({feed_.start, feed_.end}, /*ttl_seconds=*/1,
                       in_this_attempt([this](const auto& reply) {
                         if (!reply.is_ok()) return retry_later(&FeedConsumer::start_at_snapshot);
                         first_ = stored_ = reply.value().position;
                         acknowledged_.clear();
                         resume_later();
                       }));
}

void FeedConsumer::open() {
  const keyspace::FeedOpening opening{!stored_.empty(), stored_consumer_, takes_over_, 0, part_};
  ++unsettled_openings_;
  scene_.calls().call<keyspace::FeedSession>(
      [name = feed_.name, opening](keyspace::Router& router, auto done) {
        router.feeds().open(router.local_caller(), name, opening, std::move(done));
      },
      in_this_attempt([this, called = scene_.truth().moment()](const auto& reply) {
        if (reply.is_ok() || reply.error().reason == keyspace::kFeedInUse) --unsettled_openings_;
        if (reply.is_ok()) {
          session_ = reply.value();
          // After a take-over, only a position with the new number proves who the owner is.
          takes_over_ = takes_over_ && stored_consumer_ != session_.consumer;
          if (stored_.empty()) pinned_at_ = called;
          return scene_.pause(0.3, in_this_attempt([this] { connect(/*rewinds=*/false); }));
        }
        const service::Error& error = reply.error();
        if (error.reason == keyspace::kNoSuchFeed) violate("GONE: a feed is unknown");
        if (error.reason == keyspace::kFeedInUse) judge_refusal(error);
        if (error.reason != keyspace::kCompacted) return retry_later(&FeedConsumer::open);
        // This comes from reports, which may show a loss from before a restart.
        judge_loss(number_, 0, error.detail);
        retry_later(&FeedConsumer::restart);
      }));
}

/// It continues from its stored position, which must not leave a gap.
void FeedConsumer::convert() {
  feed_.compact = true;
  scene_.calls().call<keyspace::FeedStatus>(
      [feed = feed_](keyspace::Router& router, auto done) {
        router.feeds().create(router.local_caller(), feed, std::move(done));
      },
      in_this_attempt([this](const auto& reply) {
        reply.is_ok() ? resume_later() : retry_later(&FeedConsumer::convert);
      }));
}

void FeedConsumer::judge_refusal(const service::Error& error) {
  if (unsettled_openings_ == 0) violate("WRONG: the only consumer is refused: " + error.detail);
  takes_over_ = true;
}

void FeedConsumer::end() {
  disconnect();
  scene_.pin_judge().release({/*is_feed=*/true, number_});
}

void FeedConsumer::remove() {
  scene_.pin_judge().release({/*is_feed=*/true, number_});
  scene_.calls().call<service::Done>(
      [name = feed_.name](keyspace::Router& router, auto done) {
        router.feeds().remove(router.local_caller(), name, std::move(done));
      },
      in_this_attempt([this](const auto& reply) {
        const bool is_gone = reply.is_ok() || reply.error().reason == keyspace::kNoSuchFeed;
        is_gone ? create_next() : retry_later(&FeedConsumer::remove);
      }));
}

/// It does not wait for the reply, so acknowledgements overtake each other.
void FeedConsumer::acknowledge(const keyspace::WatchPosition& position,
                               keyspace::FeedSession session) {
  ++open_acknowledgements_;
  scene_.calls().call<service::Done>(
      [name = feed_.name, position, session](keyspace::Router& router, auto done) {
        router.feeds().acknowledge(router.local_caller(), name, position, session, std::move(done));
      },
      [this, position, number = number_, since = pinned_at_,
       attempt = attempt_](const auto& reply) {
        --open_acknowledgements_;
        if (attempt != attempt_) return;
        if (reply.is_ok()) {
          acknowledged_ = position;
        } else if (reply.error().code == StatusCode::kInvalidArgument) {
          violate("WRONG: an acknowledgement fails: " + reply.error().detail);
        } else if (reply.error().reason == keyspace::kCompacted) {
          judge_loss(number, since, reply.error().detail);
          disconnect();
          restart();
        }
      });
}

/// By then, the ranges of the position may have split or merged.
void FeedConsumer::acknowledge_later(const keyspace::WatchPosition& position) {
  scene_.pause(4, [this, position, name = feed_.name, session = session_] {
    if (!is_calm_ && name == feed_.name && session.part == part_) acknowledge(position, session);
  });
}

void FeedConsumer::check_status() {
  scene_.calls().call<keyspace::FeedStatus>(
      [name = feed_.name](keyspace::Router& router, auto done) {
        router.feeds().status(router.local_caller(), name, std::move(done));
      },
      in_this_attempt([this](const auto& reply) {
        // The status comes from reports, so it may still show a loss from before a restart.
        if (reply.is_ok() && reply.value().is_lost) judge_loss(number_, 0, "its status says so");
      }));
}

void FeedConsumer::judge_loss(uint64_t number, uint64_t since, const std::string& detail) {
  if (scene_.truth().pins().feed_dropped_at(number) <= since) {
    return violate("GONE: a feed is lost, although it has all its pins: " + detail);
  }
  MR_COVERAGE("sim: consumer learns that its feed is lost");
  takes_over_ = true;  // A late request may have restarted the feed.
}

// -- Connections.

void FeedConsumer::disconnect() {
  stream_.reset();
  node_ = 0;
  is_stalled_ = false;
  checkpoint_.clear();
  ++attempt_;
}

void FeedConsumer::process_ended(uint64_t node) {
  if (node_ == node) resume_later();
}

void FeedConsumer::resume_later() {
  disconnect();
  Prng& random = scene_.random();
  if (!is_calm_ && random.chance(0.05)) return retry_later(&FeedConsumer::remove);
  if (random.chance(0.5)) scene_.provoke_writes();
  if (random.chance(0.2)) check_status();
  if (opens_ && !is_calm_) {
    if (!feed_.compact && random.chance(0.1)) return retry_later(&FeedConsumer::convert);
    if (part_ && random.chance(0.4)) return turn_to_next_part();
    if (random.chance(0.15)) return retry_later(&FeedConsumer::open);
    if (random.chance(0.1)) {
      takes_over_ = true;
      return retry_later(&FeedConsumer::restart);
    }
  }
  scene_.pause(!is_calm_ && random.chance(0.4) ? 4 : 0.3,
               in_this_attempt([this] { connect(!is_calm_ && scene_.random().chance(0.15)); }));
}

void FeedConsumer::rewind() {
  disconnect();
  connect(/*rewinds=*/true);
}

void FeedConsumer::connect(bool rewinds) {
  Machines& machines = scene_.machines();
  Prng& random = scene_.random();
  const std::vector<uint64_t> serving = machines.serving();
  if (serving.empty()) return resume_later();
  node_ = serving[random.below(serving.size())];
  if (std::ranges::count(serving, scene_.deposed_leader()) > 0) node_ = scene_.deposed_leader();
  SimNode& node = machines.node(node_);
  worker_ = static_cast<uint32_t>(random.below(node.settings().workers));
  connected_at_ = scene_.truth().moment();
  merges_ = scene_.truth().merges();
  is_rewound_ = rewinds && !first_.empty() && first_ != stored_;
  keyspace::WatchSpec spec;
  spec.start = keys_.start;
  spec.end = keys_.end;
  spec.from = is_rewound_ ? first_ : stored_;
  spec.checkpoint_ns = keyspace::kCheckpointNsMin * static_cast<int64_t>(random.between(1, 3));
  machines.say(node_, "feed " + feed_.name + " is read from " + position_text(spec.from));
  const bool is_copied =
      !spec.from.empty() && std::ranges::none_of(spec.from, [](const auto& entry) {
        return keyspace::is_uncopied(entry.second);
      });
  if (!is_copied && !spec.from.empty()) MR_COVERAGE("sim: a first copy is resumed");
  copy_.emplace(scene_.truth(), spec.start, spec.end, spec.from);
  judge_.reset();
  if (is_copied && !feed_.compact) judge_.emplace(scene_.truth(), spec.start, spec.end, spec.from);
  scene_.provoke_writes();
  node.host().executor(worker_).post(in_this_attempt([this, &node, spec] {
    keyspace::Router& router = node.router(worker_);
    Task woken = in_this_attempt([this] { wake(); });
    if (!opens_) {
      return router.watches().open(
          router.local_caller(), spec, std::move(woken),
          in_this_attempt([this](auto reply) { opened(std::move(reply)); }));
    }
    keyspace::FeedReading reading{spec.from, is_rewound_ ? 0 : session_.number, spec.checkpoint_ns,
                                  scene_.random().chance(0.3)};
    reading.part = part_;
    if (part_ && !is_calm_ && scene_.random().chance(0.3)) reading.checkpoint_ns = 0;
    has_checkpoints_ = reading.checkpoint_ns != 0;
    router.feeds().read(router.local_caller(), feed_.name, reading, std::move(woken),
                        in_this_attempt([this](keyspace::Routed<keyspace::FeedStream> reply) {
                          if (!reply.is_ok()) return failed(reply.error());
                          opened({std::move(std::get<0>(reply.result).changes)});
                        }));
  }));
}

void FeedConsumer::leave_later() {
  scene_.pause(3, in_this_attempt([this] {
                 if (!is_calm_ || is_rewound_ || !has_checkpoints_) resume_later();
               }));
}

void FeedConsumer::opened(service::Reply<std::unique_ptr<keyspace::ChangeStream>> reply) {
  if (!reply.is_ok()) return failed(reply.error());
  stream_ = std::get<0>(std::move(reply.result));
  leave_later();
}

void FeedConsumer::failed(const service::Error& error) {
  scene_.machines().say(node_, "ends the watch of feed " + feed_.name + ": " + error.detail);
  if (error.code == StatusCode::kInvalidArgument || error.code == StatusCode::kInternal) {
    return violate("WRONG: a watch fails: " + error.detail);
  }
  if (error.reason == keyspace::kFeedTakenOver) {
    judge_refusal(error);
    disconnect();
    return retry_later(&FeedConsumer::open);
  }
  if (error.reason != keyspace::kCompacted) return resume_later();
  if (is_rewound_) {
    MR_COVERAGE("sim: watcher asks for changes that its feed has released");
    return resume_later();
  }
  judge_loss(number_, pinned_at_, error.detail);
  disconnect();
  retry_later(&FeedConsumer::restart);
}

// -- Changes.

void FeedConsumer::wake() {
  if (is_stalled_) return;
  if (is_calm_ || !scene_.random().chance(0.1)) return read();
  is_stalled_ = true;
  scene_.provoke_writes();
  SimNode& node = scene_.machines().node(node_);
  const int64_t ns = draw_elections(scene_.random(), scene_.machines().settings(), 1);
  node.host().executor(worker_).run_at(node.environment().clock().now() + ns,
                                       in_this_attempt([this] {
                                         is_stalled_ = false;
                                         read();
                                       }));
}

void FeedConsumer::read() {
  for (;;) {
    keyspace::ChangeBatch batch;
    const size_t bytes_max = scene_.random().chance(0.3) ? 1 : 64 * limits::kKiB;
    const std::optional<service::Error> error = stream_->next(bytes_max, batch);
    for (const keyspace::DeletedSpan& span : batch.deleted_spans) {
      violate(feed_.compact ? copy_->take(span) : "WRONG: only a compact feed may delete spans");
    }
    for (const kv::Change& change : batch.changes) {
      violate(judge_ ? judge_->take(change) : copy_->take(change));
    }
    if (batch.checkpoint && !batch.progress) violate("WRONG: a checkpoint has no position");
    if (batch.progress) take_position(batch.checkpoint.has_value());
    if (error) return failed(*error);
    if (batch.changes.empty() && !batch.progress) return;
    // A first copy takes only milliseconds, so the usual faults would hardly ever interrupt one.
    if (opens_ && !is_calm_ && first_.empty() && scene_.random().chance(0.1)) {
      is_stalled_ = true;
      return scene_.pause(0.01, in_this_attempt([this] { resume_later(); }));
    }
  }
}

void FeedConsumer::take_position(bool is_checkpoint) {
  const keyspace::WatchPosition position = stream_->position();
  violate(judge_ ? judge_->take(position) : copy_->take(position));
  if (is_checkpoint) {
    checkpoint_ = position;
    scene_.machines().say(node_,
                          "feed " + feed_.name + " has a checkpoint at " + position_text(position));
    if (position.size() > 1) MR_COVERAGE("sim: checkpoint of several ranges");
    violate(scene_.judge().add({"a checkpoint", keys_.start, keys_.end, position, connected_at_}));
  }
  Prng& random = scene_.random();
  if (is_calm_ || is_rewound_ || !random.chance(is_checkpoint || first_.empty() ? 0.8 : 0.2))
    return;
  if (is_checkpoint && first_.empty()) first_ = position;
  // Now and then an older position is acknowledged again, as by a request that was delayed.
  if (!first_.empty() && random.chance(0.1)) acknowledge(first_, session_);
  stored_ = position;
  stored_consumer_ = session_.consumer;
  if (random.chance(0.7)) is_slow_ ? acknowledge_later(position) : acknowledge(position, session_);
}

bool FeedConsumer::has_caught_up(std::string& missing) {
  if (!has_part_caught_up(missing)) return false;
  if (parts_behind_ == 0) return true;
  --parts_behind_;
  turn_to_next_part();
  return false;
}

bool FeedConsumer::has_part_caught_up(std::string& missing) {
  missing = "feed " + feed_.name + " has no stream";
  if (!stream_ || is_rewound_) return false;
  // A checkpoint from before a merge frees rows only up to the lower of its two revisions, and
  // without a change only a new stream makes another one.
  if (scene_.truth().merges() != merges_) {
    resume_later();
    return false;
  }
  missing = "feed " + feed_.name + " has no checkpoint after its last change";
  const auto is_covered = [this](const std::string& key) {
    return !scene_.truth().next_change(key, covered(checkpoint_, key));
  };
  if (checkpoint_.empty() ||
      !std::ranges::all_of(scene_.truth().keys(keys_.start, keys_.end), is_covered)) {
    return false;
  }
  missing = "feed " + feed_.name + " cannot be acknowledged";
  if (open_acknowledgements_ > 0) return false;
  if (acknowledged_ == checkpoint_) return true;
  stored_ = checkpoint_;
  stored_consumer_ = session_.consumer;
  acknowledge(checkpoint_, session_);
  return false;
}

}  // namespace multiraft::sim
