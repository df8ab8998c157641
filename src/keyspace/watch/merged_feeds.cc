// The part of MergedWatch that knows which feeds it reads.

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/small_limits.h"
#include "base/span.h"
#include "keyspace/history/feed_lookup.h"
#include "keyspace/history/pin_calls.h"
#include "keyspace/watch/merged_watch.h"
#include "service/administration.h"

namespace multiraft::keyspace {
namespace {

constexpr int64_t kFeedLookNs = env::kSecond;
/// A shorter backlog is not worth a log entry.
constexpr size_t kExtendedBacklogBytesMin = 64 * limits::kKiB;
/// A slow client may need minutes for what the buffers of its connection hold.
constexpr uint64_t kExtensionMs = 600'000;
constexpr int64_t kExtensionRenewalNs = 120 * env::kSecond;

}  // namespace

std::vector<uint64_t> MergedWatch::readable_feeds(PartAt at) const {
  if (feed_) return {feed_->number};
  std::vector<uint64_t> numbers;
  const std::string& end = at->second.end;
  const auto feeds = hub_->service.administration().known_feeds();
  for (const registry::FeedRecord& feed : *feeds) {
    const bool overlaps = span_of(feed).meets({at->first, end});
    if (overlaps && !authorize_for_feed(user_, feed, auth::Role::kAdmin))
      numbers.push_back(feed.number);
  }
  return numbers;
}

/// The consumer learns what has happened when it connects again.
void MergedWatch::follow_feed() {
  const auto feeds = hub_->service.administration().known_feeds();
  const auto feed = std::ranges::find(*feeds, feed_->number, &registry::FeedRecord::number);
  if (feed == feeds->end() || feed->is_compact != feed_->is_compact ||
      (feed_->session != 0 && feed->consumer_of(feed_->part).session != feed_->session) ||
      authorize_for_feed(user_, *feed, auth::Role::kAdmin)) {
    return fail({StatusCode::kUnavailable, "the feed or its consumer has changed: connect again"});
  }
  wake_at(hub_->clock.now() + kFeedLookNs);
}

/// See kv::kBacklogLimitFactor. A watch that names no feed extends those that it could acknowledge.
void MergedWatch::note_backlog(PartAt at, size_t bytes) {
  const bool keeps_values = !feed_ || !feed_->is_compact;
  if (bytes == 0 || !keeps_values) return;
  if (backlogs_.size() > 2 * parts_.size()) backlogs_.clear();  // Most of these ranges have gone.
  Backlog& backlog = backlogs_[at->second.range];
  backlog.bytes += bytes;
  const env::MonotonicTime now = hub_->clock.now();
  if (backlog.bytes < limit_of("bytes of an extended backlog", kExtendedBacklogBytesMin) ||
      now < backlog.extend_at) {
    return;
  }
  backlog = {0, now + kExtensionRenewalNs};
  const kv::WallTime until(static_cast<uint64_t>(hub_->clock.wall_ns() / env::kMillisecond) +
                           kExtensionMs);
  const CutPlan& watched = *checkpoints_->plan;
  const std::vector<uint64_t> readable = readable_feeds(at);
  const auto feeds = hub_->service.administration().known_feeds();
  std::vector<kv::PinCommand> commands;
  for (const registry::FeedRecord& feed : *feeds) {
    const bool may_acknowledge = feed_ || span_of(feed) == span_of(watched);
    if (!may_acknowledge || feed.is_compact || !std::ranges::contains(readable, feed.number)) {
      continue;
    }
    MR_COVERAGE("watch: a backlog extends the limit of its feed");
    commands.push_back(
        {kv::PinCommand::Action::kExtend,
         {kv::Pin::Kind::kFeed, feed.number, 0, {}, until, at->first, at->second.end}});
  }
  send_pin_commands(
      *hub_->ranges, caller_, std::move(commands),
      if_alive(lifetime_, [this, range = at->second.range](const Routed<kv::ResultCode>& reply) {
        if (!reply.is_ok()) backlogs_.erase(range);
      }));
}

}  // namespace multiraft::keyspace
