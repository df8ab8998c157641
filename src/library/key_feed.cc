// Implements the calls of Keyspace for feeds.

#include <string>
#include <utility>
#include <vector>

#include "keyspace/history/feeds.h"
#include "library/key_calls.h"
#include "library/key_events.h"
#include "multiraft/keyspace.h"

namespace multiraft {
namespace library {
namespace {

constexpr int64_t kCheckpointMsMin = keyspace::kCheckpointNsMin / env::kMillisecond;
constexpr int64_t kCheckpointMsMax = 3'600'000;

class ConsumedFeed final : public KeyFeed {
 public:
  ConsumedFeed(const Gate& gate, const keyspace::FeedDefinition& feed, int64_t checkpoint_ms)
      : gate_(gate),
        name_(feed.name),
        span_{feed.start, feed.end},
        stream_(gate, span_, checkpoint_ms * env::kMillisecond) {}

  /// The restart comes first, so that the feed keeps every change after the snapshot.
  Status open_at_new_snapshot(const Keyspace& keys) {
    const auto restarted =
        route<service::Done>(gate_, kWrites, [this](keyspace::Router& router, auto done) {
          router.feeds().restart(router.local_caller(), name_, std::move(done));
        });
    if (!restarted) return restarted.status();
    auto snapshot = keys.snapshot(span_);
    return snapshot ? stream_.open_with(std::move(*snapshot)) : snapshot.status();
  }
  Status open_at(const KeyWatchPosition& position) { return stream_.open_at(position); }

  Result<std::vector<KeyEvent>> next(int64_t timeout_ms) override {
    return stream_.next(timeout_ms);
  }

  Status ack(const KeyWatchPosition& position) override {
    if (position.empty()) return invalid("only the position of a checkpoint can be acknowledged");
    MR_RETURN_IF_ERROR(check_position(span_, position));
    return route<service::Done>(gate_, kWrites,
                                [&](keyspace::Router& router, auto done) {
                                  router.feeds().acknowledge(router.local_caller(), name_,
                                                             internal_position(position),
                                                             std::move(done));
                                })
        .status();
  }

 private:
  const Gate gate_;
  const std::string name_;
  const KeySpan span_;
  ResumingStream stream_;
};

}  // namespace
}  // namespace library

Status Keyspace::create_feed(std::string_view name, const KeySpan& span) {
  MR_RETURN_IF_ERROR(library::check_span(span));
  const keyspace::FeedDefinition feed{std::string(name), span.start, span.end, ""};
  const auto created = library::route<keyspace::FeedStatus>(
      gate_, library::kWrites, [&](keyspace::Router& router, auto done) {
        router.feeds().create(router.local_caller(), feed, std::move(done));
      });
  return created.status();
}

Status Keyspace::delete_feed(std::string_view name) {
  const auto deleted = library::route<service::Done>(
      gate_, library::kWrites, [&](keyspace::Router& router, auto done) {
        router.feeds().remove(router.local_caller(), std::string(name), std::move(done));
      });
  return deleted.status();
}

Result<std::vector<KeyFeedStatus>> Keyspace::feeds() const {
  const auto listed = library::route<std::vector<keyspace::FeedStatus>>(
      gate_, library::kReads, [](keyspace::Router& router, auto done) {
        router.feeds().list(router.local_caller(), std::move(done));
      });
  if (!listed) return listed.status();
  std::vector<KeyFeedStatus> all;
  for (const keyspace::FeedStatus& each : *listed) {
    const keyspace::FeedDefinition& feed = each.definition;
    all.push_back(
        {feed.name, {feed.start, feed.end}, each.is_lost, each.history_bytes, each.lag_seconds});
  }
  return all;
}

Result<std::unique_ptr<KeyFeed>> Keyspace::feed(std::string_view name,
                                                const KeyFeedOptions& options) {
  if (options.checkpoint_ms < library::kCheckpointMsMin ||
      options.checkpoint_ms > library::kCheckpointMsMax) {
    return library::invalid("checkpoint_ms must be from 100 to 3,600,000");
  }
  const auto definition = library::route<keyspace::FeedDefinition>(
      gate_, library::kReads, [&](keyspace::Router& router, auto done) {
        router.feeds().definition(router.local_caller(), std::string(name), std::move(done));
      });
  if (!definition) return definition.status();
  auto consumer =
      std::make_unique<library::ConsumedFeed>(gate_, *definition, options.checkpoint_ms);
  MR_RETURN_IF_ERROR(options.position.empty() ? consumer->open_at_new_snapshot(*this)
                                              : consumer->open_at(options.position));
  return std::unique_ptr<KeyFeed>(std::move(consumer));
}

}  // namespace multiraft
