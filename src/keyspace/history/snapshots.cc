#include "keyspace/history/snapshots.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "auth/user_table.h"
#include "base/feature.h"
#include "base/small_limits.h"
#include "base/span.h"
#include "keyspace/history/cuts.h"
#include "keyspace/history/pin_calls.h"
#include "keyspace/span_walk.h"
#include "keyspace/txn/questions.h"

namespace multiraft::keyspace {
namespace {

using PinAction = kv::PinCommand::Action;

/// How long the pins of a snapshot stay if its coordinator fails before it is complete.
constexpr uint32_t kOpenSnapshotSeconds = 60;
/// They stay a second longer for each so many ranges, because all are pinned and then fixed.
constexpr size_t kRangesPerOpenSecond = 200;

kv::WallTime time_after(const env::Clock& clock, uint32_t seconds) {
  return wall_time_of(clock) + uint64_t{seconds} * 1'000;
}

kv::Pin pin_of(const SnapshotId& id, kv::WallTime expires_at = {}) {
  return {kv::Pin::Kind::kOpenSnapshot, id.number, id.owner, {}, expires_at, id.start, id.end};
}

void send_to_span(RangeCaller& ranges, const Caller& caller, const kv::PinCommand& command,
                  Router::Done<kv::ResultCode> done) {
  send_pin_commands(ranges, caller, for_each_range(ranges.service.ranges(), command),
                    std::move(done));
}

service::Refusal check_ttl(uint32_t seconds) {
  if (seconds > 0 && seconds <= kSnapshotTtlSecondsMax) return std::nullopt;
  return service::Error{StatusCode::kInvalidArgument,
                        "the ttl of a snapshot must be between 1 and " +
                            std::to_string(kSnapshotTtlSecondsMax) + " seconds"};
}

service::Refusal check_owner(const Caller& caller, const SnapshotId& id) {
  service::Refusal refused = service::authorize(caller, auth::Role::kOperator);
  if (refused && id.owner != 0 && id.owner == service::snapshot_owner_of(caller)) {
    // Anybody can make up an id, and must not reach the logs of other keys with it.
    const auth::Interval keys{auth::Role::kReader, id.start, id.end};
    refused = service::authorize(caller, kFirstRangeGroup, keys);
  }
  return refused;
}

service::Refusal check_read(const Caller& caller, const SnapshotId& id, const auth::Interval& keys,
                            bool is_inside) {
  if (auto refused = service::authorize(caller, kFirstRangeGroup, keys)) return refused;
  if (is_inside && id.number != 0) return std::nullopt;
  return service::Error{StatusCode::kInvalidArgument,
                        "the snapshot does not contain all of these keys: read only keys of its "
                        "span, or create a snapshot that contains them",
                        {},
                        kOutsideSnapshot};
}

kv::SnapshotFacts new_snapshot_facts(RangeCaller& ranges, const Caller& caller,
                                     uint32_t ttl_seconds, bool is_backup) {
  kv::SnapshotFacts facts{wall_time_of(ranges.clock), ttl_seconds, 0, 0, is_backup};
  if (caller.user && caller.user->name != auth::kAdminName) {
    facts.creator = kv::pin_owner_of(caller.user->name);
    // The user was authenticated by this node's registry, so it is not newer than this version.
    facts.registry_version = ranges.peers.registry_version();
  }
  return facts;
}

/// Pins the span, makes a cut, and then fixes the pins at its position. The pins come first, so
/// that no write is held while a log is written, and a failed attempt at the cut costs no entry.
class SnapshotMaker : public std::enable_shared_from_this<SnapshotMaker> {
 public:
  SnapshotMaker(Cuts& cuts, const Caller& caller, SnapshotId id, uint32_t ttl_seconds,
                bool is_backup, Router::Done<Snapshot> done)
      : cuts_(cuts),
        ranges_(cuts.ranges),
        caller_(caller),
        snapshot_{std::move(id), {}, {}, ttl_seconds},
        facts_(new_snapshot_facts(ranges_, caller, ttl_seconds, is_backup)),
        done_(std::move(done)),
        retry_(ranges_.retry_for(caller.account)),
        plan_(std::make_shared<CutPlan>(CutPlan{snapshot_.id.start, snapshot_.id.end})) {
    plan_->is_backup = is_backup;
    plan_->may_hold_long = snapshot_.id.owner == 0;
  }

  void use(std::shared_ptr<CutPlan> plan) { plan_ = std::move(plan); }

  /// For a snapshot that has waited for its turn.
  void start_by(env::MonotonicTime until) {
    if (caller_.account.has_ended()) return done_({{abandoned_error()}});
    if (ranges_.clock.now() < until) return start();
    done_({{service::Error{StatusCode::kOverloaded,
                           "too many snapshots of these keys are being created: share one "
                           "snapshot among readers, or try again",
                           {},
                           service::kTooManyPins}}});
  }

  void start() {
    const size_t seconds =
        limit_of("seconds of an open snapshot",
                 kOpenSnapshotSeconds + ranges_.service.ranges().count() / kRangesPerOpenSecond, 2);
    kv::Pin pin = pin_of(snapshot_.id, time_after(ranges_.clock, static_cast<uint32_t>(seconds)));
    pin.facts = facts_;
    const auto self = shared_from_this();
    send_pin_commands(
        ranges_, caller_, for_each_range(ranges_.service.ranges(), {PinAction::kAdd, pin}),
        [self](const Routed<kv::ResultCode>& reply) {
          if (self->has_succeeded(reply)) self->cut();
        },
        [self](const RangeRequest& sent) {
          if (!self->pinned_from_ || sent.span.start < *self->pinned_from_) {
            self->pinned_from_ = sent.span.start;
          }
        });
  }

 private:
  void cut() {
    if (caller_.account.has_ended()) return fail(abandoned_error());
    (void)retry_.has_time(ranges_.clock.now());
    cuts_.attempt(caller_, plan_, [self = shared_from_this()](Routed<Cut> reply) {
      if (reply.is_ok()) return self->fix(std::get<Cut>(std::move(reply.result)));
      const bool may_pass = reply.error().code == StatusCode::kUnavailable;
      if (may_pass && self->ranges_.pause(self->retry_, [self] { self->cut(); })) return;
      self->fail(reply.error());
    });
  }

  void fix(Cut cut) {
    kv::Pin part = pin_of(snapshot_.id, time_after(ranges_.clock, snapshot_.ttl_seconds));
    part.facts = facts_;
    if (part.facts) part.facts->taken_at = cut.time;
    std::vector<kv::PinCommand> commands;
    for (auto at = cut.position.begin(); at != cut.position.end(); ++at) {
      const auto next = std::next(at);
      part.start = at->first;
      part.end = next == cut.position.end() ? snapshot_.id.end : next->first;
      part.revision = at->second;
      commands.push_back({PinAction::kAdvance, part});
    }
    snapshot_.position = std::move(cut.position);
    snapshot_.time = cut.time;
    send_pin_commands(ranges_, caller_, std::move(commands),
                      [self = shared_from_this()](const Routed<kv::ResultCode>& reply) {
                        if (self->has_succeeded(reply)) self->done_({{std::move(self->snapshot_)}});
                      });
  }

  bool has_succeeded(const Routed<kv::ResultCode>& reply) {
    if (reply.is_ok() && reply.value() == kv::ResultCode::kApplied) return true;
    const std::string range = "range " + to_string(reply.range.id);
    if (!reply.is_ok() && reply.error().code == StatusCode::kUnsupported && facts_) {
      // The other node has not heard yet that the cluster version has risen.
      fail({StatusCode::kUnavailable, "the cluster is being upgraded: try again"});
    } else if (!reply.is_ok()) {
      fail(reply.error(), reply.range);
    } else if (reply.value() == kv::ResultCode::kTooLarge) {
      fail({StatusCode::kOverloaded,
            range + " has as many snapshots as it or this user may have: release snapshots when "
                    "they have been read, or wait until they expire. `multiraftctl snapshot list` "
                    "shows them",
            {},
            service::kTooManyPins});
    } else {
      fail({StatusCode::kUnavailable,
            range + " has dropped the snapshot before it was complete: try again"});
    }
    return false;
  }

  /// The caller does not wait for the drop, which may meet the range that has just failed.
  void fail(service::Error error, service::KeyRange range = {}) {
    kv::Pin pinned = pin_of(snapshot_.id);
    pinned.start = pinned_from_.value_or(pinned.start);
    send_to_span(ranges_, Caller::unrestricted(ranges_.accounts->background()),
                 {PinAction::kDrop, pinned}, [](const Routed<kv::ResultCode>&) {});
    done_({{std::move(error)}, std::move(range)});
  }

  Cuts& cuts_;
  RangeCaller& ranges_;
  const Caller caller_;
  Snapshot snapshot_;
  const std::optional<kv::SnapshotFacts> facts_;
  Router::Done<Snapshot> done_;
  Retry retry_;
  std::shared_ptr<CutPlan> plan_;
  std::optional<std::string> pinned_from_;  ///< The ranges before this key have got no pin.
};

Router::Done<kv::ResultCode> as_snapshot_result(Router::Done<service::Done> done) {
  return [done = std::move(done)](Routed<kv::ResultCode> reply) mutable {
    if (!reply.is_ok()) return done({{reply.error()}, std::move(reply.range)});
    if (reply.value() != kv::ResultCode::kApplied) return done({{service::snapshot_expired()}});
    done({{service::Done()}});
  };
}

}  // namespace

void Snapshots::create(const Caller& caller, std::string start, std::string end,
                       uint32_t ttl_seconds, Router::Done<Snapshot> done, bool claims_backup) {
  const auth::Interval keys{auth::Role::kReader, start, end};
  if (auto refused = service::authorize(caller, kFirstRangeGroup, keys)) return done({{*refused}});
  if (auto refused = check_ttl(ttl_seconds)) return done({{*refused}});
  if (Span(start, end).is_empty() ||
      std::max(start.size(), end.size()) > limits::kKeyBytesMax + 1) {
    return done(
        {{service::Error{StatusCode::kInvalidArgument,
                         "the start of a snapshot must be below its end, and neither may be "
                         "longer than a key"}}});
  }
  SnapshotId id{std::max<uint64_t>(ranges_.new_number(), 1), service::snapshot_owner_of(caller),
                std::move(start), std::move(end)};
  const bool is_backup = service::acts_as_backup(caller, claims_backup);
  const auto [turn, is_first] = turns_.try_emplace({id.owner, is_backup, id.start, id.end});
  auto ended = [this, subject = turn->first,
                done = std::move(done)](Routed<Snapshot> reply) mutable {
    done(std::move(reply));
    ranges_.later(0, [this, subject] { begin_next(subject); });
  };
  const auto maker = std::make_shared<SnapshotMaker>(cuts_, caller, std::move(id), ttl_seconds,
                                                     is_backup, std::move(ended));
  if (is_first) return maker->start();
  turn->second.push_back(
      [maker, until = caller.account.wait_until(ranges_.clock.now())] { maker->start_by(until); });
}

void Snapshots::create_for(const Caller& caller, std::shared_ptr<CutPlan> plan,
                           uint32_t ttl_seconds, Router::Done<Snapshot> done) {
  SnapshotId id{std::max<uint64_t>(ranges_.new_number(), 1), service::snapshot_owner_of(caller),
                plan->start, plan->end};
  const auto maker = std::make_shared<SnapshotMaker>(cuts_, caller, std::move(id), ttl_seconds,
                                                     plan->is_backup, std::move(done));
  maker->use(std::move(plan));
  maker->start();
}

void Snapshots::begin_next(const Subject& subject) {
  const auto turn = turns_.find(subject);
  if (turn->second.empty()) {
    turns_.erase(turn);
    return;
  }
  Task start = std::move(turn->second.front());
  turn->second.pop_front();
  start();
}

void Snapshots::renew(const Caller& caller, const SnapshotId& id, uint32_t ttl_seconds,
                      Router::Done<service::Done> done) {
  if (auto refused = check_owner(caller, id)) return done({{*refused}});
  if (auto refused = check_ttl(ttl_seconds)) return done({{*refused}});
  send_to_span(ranges_, caller,
               {PinAction::kRenew, pin_of(id, time_after(ranges_.clock, ttl_seconds))},
               as_snapshot_result(std::move(done)));
}

void Snapshots::release(const Caller& caller, const SnapshotId& id,
                        Router::Done<service::Done> done) {
  if (auto refused = check_owner(caller, id)) return done({{*refused}});
  send_to_span(ranges_, caller, {PinAction::kDrop, pin_of(id)},
               as_snapshot_result(std::move(done)));
}

void Snapshots::read(const Caller& caller, const SnapshotId& id, std::string key,
                     Router::Done<service::ReadAnswer> done) {
  const auto keys = auth::Interval::key(auth::Role::kReader, key);
  if (auto refused = check_read(caller, id, keys, pin_of(id).contains(key))) {
    return done({{*refused}});
  }
  RangeRequest request{.kind = RangeRequest::Kind::kRead, .key = std::move(key)};
  request.options.snapshot = id.number;
  read_pinned(ranges_, service::authorized(caller), std::move(request),
              [done = std::move(done)](RangeReply reply) mutable {
                done(reply_as<service::ReadAnswer>(std::move(reply)));
              });
}

bool Snapshots::marks_page_tokens() const {
  return has_feature(ranges_.peers.cluster_version(), Feature::kMarkedPageTokens);
}

void Snapshots::scan(const Caller& caller, const SnapshotId& id, service::ScanQuery query,
                     Router::Done<service::ScanAnswer> done) {
  const bool is_inside = span_of(id).covers(span_of(query));
  const auth::Interval keys{auth::Role::kReader, query.start, query.end};
  if (auto refused = check_read(caller, id, keys, is_inside)) {
    return done({{*refused}});
  }
  service::ReadOptions options;
  options.snapshot = id.number;
  scan_span(ranges_, caller, std::move(query), options, std::move(done));
}

}  // namespace multiraft::keyspace
