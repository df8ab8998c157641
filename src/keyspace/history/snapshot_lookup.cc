// The part of Snapshots that finds existing snapshots: one by its id, or all for an operator.

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "auth/user_table.h"
#include "base/span.h"
#include "keyspace/history/snapshot_census.h"
#include "keyspace/history/snapshots.h"
#include "keyspace/span_walk.h"
#include "keyspace/txn/questions.h"
#include "service/administration.h"

namespace multiraft::keyspace {
namespace {

class SnapshotFinder : public std::enable_shared_from_this<SnapshotFinder> {
 public:
  SnapshotFinder(RangeCaller& ranges, const Caller& caller, SnapshotId id,
                 Router::Done<Snapshot> done)
      : ranges_(ranges),
        caller_(service::authorized(caller)),
        id_(std::move(id)),
        done_(std::move(done)),
        retry_(ranges.retry_for(caller.account)) {
    caller_.forwarded = false;  // The ranges of a span have no common node to redirect to.
  }

  void ask() {
    if (caller_.account.has_ended()) return done_({{abandoned_error()}});
    (void)retry_.has_time(ranges_.clock.now());
    take_census(ranges_, {id_.start, id_.end, id_.number, /*wants_parts=*/true},
                [self = shared_from_this()](const Census& census) { self->take(census); });
  }

 private:
  void take(const Census& census) {
    Snapshot snapshot{id_, {}, {}};
    std::string next = id_.start;
    for (const Census::Entry& entry : census.entries) {
      const kv::Pin& part = entry.pin;
      if (part.kind != kv::Pin::Kind::kSnapshot || !part.contains(next)) continue;
      // The id names the owner for a renewal or a release, so it must be the right one.
      if (part.owner != id_.owner) return done_({{service::snapshot_expired()}});
      snapshot.position[next] = part.revision;
      if (!ends_before(part.end, id_.end)) {
        describe(part, snapshot);
        return done_({{std::move(snapshot)}});
      }
      next = part.end;
    }
    confirm_gap(std::move(next));
  }

  void describe(const kv::Pin& part, Snapshot& snapshot) const {
    const kv::SnapshotFacts facts =
        part.facts.value_or(kv::SnapshotFacts{.ttl_seconds = kSnapshotTtlSecondsDefault});
    snapshot.time = facts.taken_at;
    snapshot.ttl_seconds = facts.ttl_seconds;
  }

  /// The leader of this key may be missing, or may not have applied the pin yet. Only a
  /// linearizable read may say that the snapshot is gone.
  void confirm_gap(std::string key) {
    service::ReadOptions options;
    options.snapshot = id_.number;
    auto read = [self = shared_from_this()](const Routed<service::ScanAnswer>& reply) {
      if (!reply.is_ok()) return self->done_({{reply.error()}, reply.range});
      if (self->ranges_.pause(self->retry_, [self] { self->ask(); })) return;
      self->done_({{service::Error{StatusCode::kUnavailable,
                                   "a range of the snapshot has no leader that responds: try "
                                   "again"}}});
    };
    scan_span(ranges_, caller_,
              {.start = std::move(key), .end = id_.end, .items_max = 1, .keys_only = true}, options,
              std::move(read));
  }

  RangeCaller& ranges_;
  Caller caller_;
  const SnapshotId id_;
  Router::Done<Snapshot> done_;
  Retry retry_;
};

SnapshotPage snapshot_page_of(Census census, size_t limit, const auth::UserTable* users,
                              kv::WallTime now) {
  std::map<uint64_t, std::string_view> names;
  if (users != nullptr) {
    for (const auto& user : users->users()) names[kv::pin_owner_of(user->name)] = user->name;
  }
  SnapshotPage page;
  page.is_complete = !first_gap(leaders_among(census.leaders), "", "");
  const bool has_more =
      census.entries.size() > limit || census.entries.size() == kCensusSnapshotsMax;
  census.entries.resize(std::min(census.entries.size(), limit));
  for (Census::Entry& entry : census.entries) {
    kv::Pin& pin = entry.pin;
    SnapshotStatus& status = page.snapshots.emplace_back();
    if (const auto name = names.find(pin.user()); name != names.end()) status.user = name->second;
    if (pin.facts) {
      status.is_backup = pin.facts->is_backup;
      status.age_seconds = (now.value - std::min(now, pin.facts->taken_at).value) / 1'000;
    }
    status.expires_at = pin.expires_at;
    status.history_bytes = entry.bytes;
    status.id = {pin.id, pin.owner, std::move(pin.start), std::move(pin.end)};
  }
  // After the highest possible number this wraps to 0, which also ends the list.
  if (has_more) page.next = page.snapshots.back().id.number + 1;
  return page;
}

}  // namespace

void Snapshots::find(const Caller& caller, const SnapshotId& id, Router::Done<Snapshot> done) {
  const auth::Interval keys{auth::Role::kReader, id.start, id.end};
  if (auto refused = service::authorize(caller, kFirstRangeGroup, keys)) return done({{*refused}});
  std::make_shared<SnapshotFinder>(ranges_, caller, id, std::move(done))->ask();
}

void Snapshots::list(const Caller& caller, uint64_t from, size_t limit,
                     Router::Done<SnapshotPage> done) {
  const auth::Role role =
      service::is_backup_user(caller) ? auth::Role::kBackup : auth::Role::kMonitor;
  if (auto refused = service::authorize(caller, role)) return done({{*refused}});
  admission::Quota::Places place = lists_.take(caller.account);
  if (!place) {
    return done({{service::Error{StatusCode::kOverloaded,
                                 "too many lists of snapshots are being made: try again"}}});
  }
  take_census(
      ranges_, {"", "", from},
      [this, limit, place = std::move(place), done = std::move(done)](Census census) mutable {
        place = {};
        const auto users = ranges_.service.administration().known_users();
        done({{snapshot_page_of(std::move(census), limit, users.get(),
                                wall_time_of(ranges_.clock))}});
      });
}

}  // namespace multiraft::keyspace
