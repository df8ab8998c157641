#include "keyspace/history/feed_pins.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "base/span.h"
#include "keyspace/history/pin_calls.h"
#include "keyspace/history/span_sweep.h"

namespace multiraft::keyspace {
namespace {

/// How long an acknowledgement waits for ranges without a leader, which is enough for a split.
constexpr int64_t kAcknowledgementPatienceNs = env::kSecond;
/// Each takes a log entry.
constexpr size_t kAcknowledgedPartsMax = 4;

kv::Pin pin_of(const FeedSpan& feed) {
  return {kv::Pin::Kind::kFeed, feed.number, 0, {}, {}, feed.start, feed.end};
}

service::Error feed_is_lost() {
  return {StatusCode::kNotFound,
          "the feed has lost changes, or the position is not one of this cluster: discard the "
          "copy, and start again without a position",
          {},
          kCompacted};
}

void send_to_feed(RangeCaller& ranges, const Caller& caller, std::vector<kv::PinCommand> commands,
                  Router::Done<service::Done> done) {
  send_pin_commands(
      ranges, caller, std::move(commands),
      [done = std::move(done)](Routed<kv::ResultCode> reply) mutable {
        if (!reply.is_ok()) return done({{reply.error()}, std::move(reply.range)});
        if (reply.value() == kv::ResultCode::kApplied) return done({{service::Done()}});
        done({{service::Error{StatusCode::kOverloaded,
                              "range " + to_string(reply.range.id) +
                                  " has no room for another feed: delete feeds of these keys",
                              {},
                              service::kTooManyPins}}});
      });
}

/// Asks the leaders what their pins hold, so that idle ranges get no log entry and stay asleep.
class Acknowledgement : public std::enable_shared_from_this<Acknowledgement> {
 public:
  Acknowledgement(RangeCaller& ranges, const Caller& caller, FeedSpan feed, WatchPosition position,
                  Router::Done<FeedAdvance> done)
      : ranges_(ranges),
        caller_(caller),
        feed_(std::move(feed)),
        position_(std::move(position)),
        done_(std::move(done)) {}

  void survey() {
    advance_.is_complete =
        std::ranges::none_of(position_, [](const auto& part) { return is_uncopied(part.second); });
    const auto self = shared_from_this();
    const std::shared_ptr<RangeLedger> ledger =
        ranges_.ledgers.take(feed_.start, feed_.end, feed_.number);
    SpanSweep sweep{.request = {.start = feed_.start, .end = feed_.end, .feed = feed_.number},
                    .visit =
                        [self](const RangeLedger::Range& range, Span keys, uint64_t) {
                          self->take(range.leader, keys);
                          return SpanSweep::Verdict::kPassed;
                        },
                    .repair_ns = ranges_.peers.time_limit_ns(kAcknowledgementPatienceNs, 4)};
    sweep_span(ranges_, ledger, std::move(sweep),
               [self, ledger](const SpanSweep::Outcome& outcome) {
                 self->ranges_.ledgers.give_back(ledger);
                 send_pin_commands(
                     self->ranges_, self->caller_, std::move(self->commands_),
                     [self, has_gap = outcome.gap.has_value()](Routed<kv::ResultCode> reply) {
                       self->finish(std::move(reply), has_gap);
                     });
               });
  }

 private:
  void take(const service::RangeReport& range, Span keys) {
    // A position from before a loss is below the pin that the restart has added.
    advance_.is_complete &= range.pinned_at && lowest_within(keys) >= range.pinned_at;
    // A new leader may not have applied the pin yet, so only the log may say that it is missing.
    if (range.pinned_at && !range.may_release) return;
    service::RangeReport own = range;
    own.start = keys.start;
    own.end = keys.end;
    add_commands(own, parts_within(own), commands_);
  }

  /// The keys of most calls follow those of the one before.
  kv::Revision lowest_within(Span keys) {
    if (next_ == position_.end() || next_->first != keys.start) {
      next_ = std::prev(position_.upper_bound(std::string(keys.start)));
    }
    kv::Revision lowest = without_mark(next_->second);
    for (; next_ != position_.end() && keys.ends_after(next_->first); ++next_) {
      lowest = std::min(lowest, without_mark(next_->second));
    }
    return lowest;
  }

  void add_commands(const service::RangeReport& range, const std::vector<kv::Pin>& parts,
                    std::vector<kv::PinCommand>& commands) const {
    using Action = kv::PinCommand::Action;
    const auto moves = [&range](const kv::Pin& to) {
      return !range.pinned_at || to.revision > range.pinned_at;
    };
    if (feed_.is_part) {
      // Only this action is sure to separate these keys from those of the other consumers.
      kv::Pin share = pin_of({feed_.number, range.start, range.end});
      share.revision = std::ranges::min(parts, {}, &kv::Pin::revision).revision;
      if (moves(share)) commands.push_back({Action::kAdvanceShare, std::move(share)});
      if (parts.size() == 1) return;
    }
    for (const kv::Pin& part : parts) {
      if (!moves(part)) continue;
      commands.push_back({parts.size() > 1 ? Action::kAdvanceKeys : Action::kAdvance, part});
    }
  }

  /// In the middle of a backlog, the keys of one range have different revisions. The last parts
  /// stay apart, because the earlier ones have been read, and have similar revisions.
  std::vector<kv::Pin> parts_within(const service::RangeReport& range) const {
    std::vector<kv::Pin> parts;
    for (auto at = std::prev(position_.upper_bound(range.start));
         at != position_.end() && span_of(range).ends_after(at->first); ++at) {
      const kv::Revision revision = without_mark(at->second);
      if (!parts.empty() && parts.back().revision == revision) continue;
      if (!parts.empty()) parts.back().end = at->first;
      parts.push_back(pin_of({feed_.number, std::max(at->first, range.start), range.end}));
      parts.back().revision = revision;
      if (parts.size() <= kAcknowledgedPartsMax) continue;
      parts[1].start = std::move(parts[0].start);
      parts[1].revision = std::min(parts[0].revision, parts[1].revision);
      parts.erase(parts.begin());
    }
    return parts;
  }

  void finish(Routed<kv::ResultCode> reply, bool has_gap) {
    if (!reply.is_ok()) return done_({{reply.error()}, std::move(reply.range)});
    if (reply.value() == kv::ResultCode::kTooLarge) {
      return done_({{service::Error{StatusCode::kOverloaded,
                                    "range " + to_string(reply.range.id) +
                                        " has no room for the position of this part: try again, or "
                                        "delete snapshots or feeds of its keys",
                                    {},
                                    service::kTooManyPins}}});
    }
    if (reply.value() != kv::ResultCode::kApplied) return done_({{feed_is_lost()}});
    if (!has_gap) return done_({{advance_}});
    done_(
        {{service::Error{StatusCode::kUnavailable,
                         "a range of the feed has no leader that responds, so only the others have "
                         "taken the acknowledgement: try again"}}});
  }

  RangeCaller& ranges_;
  const Caller caller_;
  const FeedSpan feed_;
  const WatchPosition position_;
  Router::Done<FeedAdvance> done_;
  FeedAdvance advance_;
  WatchPosition::const_iterator next_ = position_.begin();
  std::vector<kv::PinCommand> commands_;
};

}  // namespace

void pin_feed(RangeCaller& ranges, const Caller& caller, const FeedSpan& feed,
              Router::Done<service::Done> done) {
  kv::Pin pin = pin_of(feed);
  if (feed.is_compact) pin.compact_from = kv::Revision(1);  // Each range puts in its own revision.
  const kv::PinCommand command{kv::PinCommand::Action::kAdd, std::move(pin)};
  const std::shared_ptr<RangeLedger> ledger =
      ranges.ledgers.take(feed.start, feed.end, feed.number);
  if (!ledger->is_incremental()) {
    return send_to_feed(ranges, caller, for_each_range(ranges.service.ranges(), command),
                        std::move(done));
  }
  // Many ranges may take longer than one request. Its retry then skips those that have the pin.
  const auto missing = std::make_shared<std::vector<kv::PinCommand>>();
  SpanSweep survey{
      .request = {.start = feed.start, .end = feed.end, .feed = feed.number},
      .visit = [command, missing](const RangeLedger::Range& range, Span keys, uint64_t) {
        const service::RangeReport& report = range.leader;
        if (!report.pinned_at || (command.pin.is_compact() && !report.is_compact)) {
          kv::Pin& part = missing->emplace_back(command).pin;
          part.start = keys.start;
          part.end = keys.end;
        }
        return SpanSweep::Verdict::kPassed;
      }};
  sweep_span(ranges, ledger, std::move(survey),
             [&ranges, caller, command, ledger, missing,
              done = std::move(done)](const SpanSweep::Outcome& outcome) mutable {
               ranges.ledgers.give_back(ledger);
               if (outcome.gap) *missing = for_each_range(ranges.service.ranges(), command);
               send_to_feed(ranges, caller, std::move(*missing), std::move(done));
             });
}

void advance_feed(RangeCaller& ranges, const Caller& caller, const FeedSpan& feed,
                  WatchPosition position, Router::Done<FeedAdvance> done) {
  std::make_shared<Acknowledgement>(ranges, caller, feed, std::move(position), std::move(done))
      ->survey();
}

}  // namespace multiraft::keyspace
