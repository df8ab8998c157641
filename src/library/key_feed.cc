// Implements the calls of Keyspace for feeds.

#include <string>
#include <utility>
#include <vector>

#include "keyspace/history/feeds.h"
#include "library/calling_thread.h"
#include "library/key_calls.h"
#include "library/key_events.h"
#include "library/key_positions.h"
#include "multiraft/keyspace.h"

namespace multiraft {
namespace library {
namespace {

constexpr int64_t kCheckpointMsMin = keyspace::kCheckpointNsMin / env::kMillisecond;
constexpr int64_t kCheckpointMsMax = 3'600'000;
constexpr int64_t kRegistryPatienceMs = 5'000;

/// A node that has just started, or has just seen an election, may not know the registry's leader
/// yet. The calls that open a feed then fail at once, whereas those for keys would wait.
template <class T, class Begin>
Result<T> route_patiently(const Gate& gate, StatusCode if_interrupted, const Begin& begin) {
  for (RetryTimer timer(kRegistryPatienceMs);; timer.pause()) {
    Result<T> result = route<T>(gate, if_interrupted, begin);
    if (result.status().code() != StatusCode::kUnavailable || timer.left_ms() == 0) return result;
  }
}

Status check_part(const keyspace::FeedDefinition& feed, const KeyFeedOptions& options) {
  // A consumer of the whole feed would restart it, and take the changes away from all parts.
  if (!feed.parts.empty() && !options.part && options.access != KeyFeedAccess::kLook) {
    return invalid("the feed has parts: set KeyFeedOptions::part");
  }
  if (options.part && options.idle && !options.part_checkpoints) {
    return invalid("a part has idle events only with part_checkpoints");
  }
  return Status::ok();
}

Result<KeySpan> span_of_part(const keyspace::FeedDefinition& feed, keyspace::FeedPart part) {
  const auto keys = keyspace::keys_of(feed, part);
  if (!keys.is_ok()) return status_of_error(keys.error());
  const auto& bounds = std::get<keyspace::FeedKeys>(keys.result);
  return KeySpan{bounds.start, bounds.end};
}

int64_t checkpoint_ns_of(const KeyFeedOptions& options) {
  return options.part && !options.part_checkpoints ? 0 : options.checkpoint_ms * env::kMillisecond;
}

class ConsumedFeed final : public KeyFeed {
 public:
  ConsumedFeed(const Gate& gate, const keyspace::FeedDefinition& feed, KeySpan span,
               const KeyFeedOptions& options)
      : gate_(gate),
        name_(feed.name),
        span_(std::move(span)),
        access_(options.access == KeyFeedAccess::kDefault && (feed.compact == true || options.part)
                    ? KeyFeedAccess::kExclusive
                    : options.access),
        stream_(gate, span_, checkpoint_ns_of(options)) {}

  Status open(const Keyspace& keys, const KeyFeedOptions& options) {
    MR_RETURN_IF_ERROR(check_position(gate_, span_, options.position));
    const bool is_plain = access_ == KeyFeedAccess::kDefault && !options.progress && !options.idle;
    if (access_ == KeyFeedAccess::kExclusive || access_ == KeyFeedAccess::kTakeOver) {
      MR_RETURN_IF_ERROR(open_session(options));
    } else if (access_ == KeyFeedAccess::kDefault && options.position.empty()) {
      // The restart comes first, so that the feed keeps every change after the first copy.
      MR_RETURN_IF_ERROR(restart());
      // Without further options, the first copy has each key only once.
      if (is_plain) return open_at_new_snapshot(keys);
    }
    return stream_.open_feed({name_, session_.number, options.progress || options.part.has_value(),
                              options.idle, options.part},
                             options.position);
  }

  uint64_t consumer() const override { return session_.consumer; }

  Result<std::vector<KeyEvent>> next(int64_t timeout_ms) override {
    return stream_.next(timeout_ms);
  }

  Status ack(const KeyWatchPosition& position) override {
    if (access_ == KeyFeedAccess::kLook) return invalid("KeyFeedAccess::kLook cannot acknowledge");
    if (position.empty()) return invalid("only the position of an event can be acknowledged");
    MR_RETURN_IF_ERROR(check_position(gate_, span_, position));
    return route<service::Done>(gate_, kWrites,
                                [&](keyspace::Router& router, auto done) {
                                  router.feeds().acknowledge(router.local_caller(), name_,
                                                             internal_position(position), session_,
                                                             std::move(done));
                                })
        .status();
  }

 private:
  Status open_session(const KeyFeedOptions& options) {
    keyspace::FeedOpening opening{!options.position.empty(), options.consumer,
                                  access_ == KeyFeedAccess::kTakeOver, random_number()};
    opening.part = options.part;
    const auto opened = route_patiently<keyspace::FeedSession>(
        gate_, kWrites, [&](keyspace::Router& router, auto done) {
          router.feeds().open(router.local_caller(), name_, opening, std::move(done));
        });
    if (opened) session_ = *opened;
    return opened.status();
  }

  Status restart() {
    const auto restarted =
        route_patiently<service::Done>(gate_, kWrites, [this](keyspace::Router& router, auto done) {
          router.feeds().restart(router.local_caller(), name_, std::move(done));
        });
    return restarted.status();
  }

  Status open_at_new_snapshot(const Keyspace& keys) {
    auto snapshot = keys.snapshot(span_);
    return snapshot ? stream_.open_with(std::move(*snapshot)) : snapshot.status();
  }

  const Gate gate_;
  const std::string name_;
  const KeySpan span_;
  const KeyFeedAccess access_;
  keyspace::FeedSession session_;
  ResumingStream stream_;
};

}  // namespace
}  // namespace library

Status Keyspace::create_feed(std::string_view name, const KeySpan& span) {
  return create_feed(name, span, {});
}

Status Keyspace::create_feed(std::string_view name, const KeySpan& span,
                             const KeyFeedCreateOptions& options) {
  MR_RETURN_IF_ERROR(library::check_span(span));
  keyspace::FeedDefinition feed{std::string(name), span.start, span.end, ""};
  if (options.compact) feed.compact = true;
  feed.parts = options.parts;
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
    all.push_back({feed.name,
                   {feed.start, feed.end},
                   each.is_lost,
                   each.history_bytes,
                   each.lag_seconds,
                   feed.compact == true,
                   each.has_consumer});
    for (uint32_t part = 0; part < each.parts.size(); ++part) {
      Result<KeySpan> span = library::span_of_part(feed, part);
      if (!span) return span.status();
      all.back().parts.push_back({std::move(*span), each.parts[part].has_consumer});
    }
  }
  return all;
}

Result<std::unique_ptr<KeyFeed>> Keyspace::feed(std::string_view name,
                                                const KeyFeedOptions& options) {
  if (options.checkpoint_ms < library::kCheckpointMsMin ||
      options.checkpoint_ms > library::kCheckpointMsMax) {
    return library::invalid("checkpoint_ms must be from 100 to 3,600,000");
  }
  const auto definition = library::route_patiently<keyspace::FeedDefinition>(
      gate_, library::kReads, [&](keyspace::Router& router, auto done) {
        router.feeds().definition(router.local_caller(), std::string(name), std::move(done));
      });
  if (!definition) return definition.status();
  MR_RETURN_IF_ERROR(library::check_part(*definition, options));
  Result<KeySpan> span = library::span_of_part(*definition, options.part);
  if (!span) return span.status();
  auto consumer =
      std::make_unique<library::ConsumedFeed>(gate_, *definition, std::move(*span), options);
  MR_RETURN_IF_ERROR(consumer->open(*this, options));
  return std::unique_ptr<KeyFeed>(std::move(consumer));
}

}  // namespace multiraft
