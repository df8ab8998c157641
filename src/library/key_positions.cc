#include "library/key_positions.h"

#include <charconv>
#include <string>
#include <utility>

#include "base/range_groups.h"
#include "base/span.h"

namespace multiraft::library {
namespace {

/// Any key can be a border. One that begins with this name gets a further byte in a position.
constexpr const char* kTimelineEntry = "~multiraft-timeline";
/// Timelines are from 2^52 to 2^53 - 1, so they fit wherever a program stores revisions.
constexpr uint64_t kTimelineMin = uint64_t{1} << 52;

Status check_timeline(const Gate& gate, uint64_t timeline) {
  const Result<uint64_t> current =
      route<uint64_t>(gate, kReads, [timeline](keyspace::Router& router, auto done) {
        if (current_timeline(router) == timeline) return done({{timeline}});
        // The position may come from a node whose registry has a newer epoch than the one here.
        router.service().refresh_history(
            [&router, done = std::move(done)](const service::Reply<service::Done>& reply) mutable {
              if (!reply.is_ok()) return done({{reply.error()}});
              done({{current_timeline(router)}});
            });
      });
  if (!current) return current.status();
  if (*current == 0) {
    return {StatusCode::kUnavailable, "the node does not know its cluster yet: try again"};
  }
  return *current == timeline ? Status::ok() : other_timeline();
}

}  // namespace

uint64_t current_timeline(const keyspace::Router& router) {
  const std::string name = router.service().history_of(kFirstRangeGroup);
  if (name.empty()) return 0;
  uint64_t number = 0;
  std::from_chars(name.data(), name.data() + name.size(), number, 16);
  return kTimelineMin + number % kTimelineMin;
}

uint64_t timeline_in(const KeyWatchPosition& position) {
  const auto entry = position.find(kTimelineEntry);
  return entry == position.end() ? 0 : entry->second;
}

Status other_timeline() {
  return {StatusCode::kNotFound,
          "the position is from another cluster, or from before a restore or a start from copies: "
          "discard the copy, and start again without a position"};
}

KeyWatchPosition public_position(const keyspace::WatchPosition& position, uint64_t timeline) {
  KeyWatchPosition copy;
  for (const auto& [border, revision] : position) {
    copy.emplace(border.starts_with(kTimelineEntry) ? border + '~' : border, revision.value);
  }
  if (timeline != 0) copy.emplace(kTimelineEntry, timeline);
  return copy;
}

keyspace::WatchPosition internal_position(const KeyWatchPosition& position) {
  keyspace::WatchPosition copy;
  for (const auto& [name, revision] : position) {
    if (name == kTimelineEntry) continue;
    const size_t added = name.starts_with(kTimelineEntry) ? 1 : 0;
    copy.emplace(name.substr(0, name.size() - added), kv::Revision(revision));
  }
  return copy;
}

Status check_position(const Gate& gate, const KeySpan& span, const KeyWatchPosition& position) {
  if (position.empty()) return Status::ok();
  const keyspace::WatchPosition borders = internal_position(position);
  if (borders.empty() || borders.begin()->first != span.start ||
      !Span(span).ends_after(borders.rbegin()->first)) {
    return invalid("the position belongs to a watch of other keys");
  }
  const uint64_t timeline = timeline_in(position);
  return timeline == 0 ? Status::ok() : check_timeline(gate, timeline);
}

}  // namespace multiraft::library
