#include "snapshot_readers.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"

namespace multiraft::sim {
namespace {

bool is_in_snapshot(const keyspace::SnapshotId& id, const std::string& key) {
  return id.start <= key && (id.end.empty() || key < id.end);
}

}  // namespace

void SnapshotReaders::begin() {
  active_ = scene_.random().between(2, 3);
  readers_.resize(active_);
  for (Reader& reader : readers_) use_later(reader);
}

void SnapshotReaders::use_later(Reader& reader) {
  const double elections_max = scene_.random().chance(0.3) ? 1.5 : 0.1;
  scene_.pause(elections_max, [this, &reader] { use(reader); });
}

void SnapshotReaders::use(Reader& reader) {
  if (is_ending_) {
    --active_;
    return;
  }
  if (reader.calls_left == 0) return take(reader);
  Prng& random = scene_.random();
  // Two calls follow the release, while the saved rows are being removed.
  if (--reader.calls_left == 2 && random.chance(0.7)) return release(reader);
  if (random.chance(0.3)) scene_.provoke_writes();
  if (random.chance(0.1)) return renew(reader);
  random.chance(0.4) ? read(reader) : scan(reader, draw_query(reader.snapshot.id));
}

void SnapshotReaders::take(Reader& reader) {
  const env::MonotonicTime called = scene_.machines().now();
  reader.ttl_seconds = static_cast<uint32_t>(scene_.random().between(1, 4));
  scene_.take_snapshot(scene_.draw_span(), reader.ttl_seconds,
                       [this, &reader, called](const auto& reply) {
                         if (!reply.is_ok()) {
                           last_refusal_ = reply.error().detail;
                           return use_later(reader);
                         }
                         reader.snapshot = reply.value();
                         reader.lives_until = called + reader.ttl_seconds * env::kSecond;
                         reader.calls_left = scene_.random().between(3, 12);
                         // Followers may not have applied the last pin command yet.
                         scene_.random().chance(0.3) ? use(reader) : use_later(reader);
                       });
}

// -- Reads.

void SnapshotReaders::read(Reader& reader) {
  const std::string key = scene_.draw_key();
  scene_.calls().call<service::ReadAnswer>(
      [id = reader.snapshot.id, key](keyspace::Router& router, auto done) {
        router.snapshots().read(router.local_caller(), id, key, std::move(done));
      },
      [this, &reader, key](const auto& reply) {
        const bool is_inside = is_in_snapshot(reader.snapshot.id, key);
        if (!reply.is_ok() && (is_inside || reply.error().reason != keyspace::kOutsideSnapshot)) {
          return refused(reader, reply.error());
        }
        if (reply.is_ok()) {
          scene_.machines().violate(
              is_inside ? scene_.judge().read(reader.snapshot.position, key, reply.value())
                        : "WRONG: a snapshot shows key \"" + key + "\", which is outside of it");
        }
        use_later(reader);
      });
}

service::ScanQuery SnapshotReaders::draw_query(const keyspace::SnapshotId& id) {
  Prng& random = scene_.random();
  service::ScanQuery query{id.start, id.end, random.between(1, 5)};
  const HistoryScene::Span part = scene_.draw_span();
  if (is_in_snapshot(id, part.start)) query.start = part.start;
  if (part.end > query.start && is_in_snapshot(id, part.end)) query.end = part.end;
  query.reverse = random.chance(0.3);
  query.keys_only = random.chance(0.1);
  query.count_only = random.chance(0.2);
  return query;
}

void SnapshotReaders::scan(Reader& reader, const service::ScanQuery& query) {
  scene_.calls().call<service::ScanAnswer>(
      [id = reader.snapshot.id, query](keyspace::Router& router, auto done) {
        router.snapshots().scan(router.local_caller(), id, query, std::move(done));
      },
      [this, &reader, query](const auto& reply) {
        if (!reply.is_ok()) return refused(reader, reply.error());
        const kv::ScanPage& page = reply.value().page;
        scene_.machines().violate(scene_.judge().page(reader.snapshot.position, query, page));
        if (!page.next) {
          ++successes_;
          return use_later(reader);
        }
        service::ScanQuery rest = query;
        (rest.reverse ? rest.end : rest.start) = *page.next;
        scan(reader, rest);
      });
}

// -- The life of a snapshot.

void SnapshotReaders::renew(Reader& reader) {
  const env::MonotonicTime called = scene_.machines().now();
  scene_.calls().call<service::Done>(
      [id = reader.snapshot.id, ttl = reader.ttl_seconds](keyspace::Router& router, auto done) {
        router.snapshots().renew(router.local_caller(), id, ttl, std::move(done));
      },
      [this, &reader, called](const auto& reply) {
        if (!reply.is_ok()) return refused(reader, reply.error());
        // A release with an unknown outcome may still arrive.
        if (reader.calls_left > 2) reader.lives_until = called + reader.ttl_seconds * env::kSecond;
        use_later(reader);
      });
}

void SnapshotReaders::release(Reader& reader) {
  reader.lives_until = scene_.machines().now();
  scene_.pin_judge().release({/*is_feed=*/false, reader.snapshot.id.number});
  scene_.calls().call<service::Done>(
      [id = reader.snapshot.id](keyspace::Router& router, auto done) {
        router.snapshots().release(router.local_caller(), id, std::move(done));
      },
      [this, &reader](const auto& reply) {
        const auto is_left = [&](const kv::Pin& pin) {
          return pin.kind == kv::Pin::Kind::kSnapshot && pin.id == reader.snapshot.id.number;
        };
        if (reply.is_ok() && std::ranges::any_of(scene_.truth().pins().parts(), is_left)) {
          scene_.machines().violate("WRONG: a released snapshot still has a pin");
        }
        use_later(reader);
      });
}

void SnapshotReaders::refused(Reader& reader, const service::Error& error) {
  Machines& machines = scene_.machines();
  const std::string name = "snapshot " + std::to_string(reader.snapshot.id.number);
  machines.say(0, name + ": " + error.detail);
  last_refusal_ = error.detail;
  if (error.code == StatusCode::kInvalidArgument || error.code == StatusCode::kInternal) {
    return machines.violate("WRONG: a call of " + name + " fails: " + error.detail);
  }
  if (error.reason == service::kSnapshotExpired) {
    const bool is_early = machines.now() + env::kMillisecond < reader.lives_until;
    if (scene_.truth().pins().snapshot_dropped_at(reader.snapshot.id.number) == 0) {
      return machines.violate("GONE: " + name + " has expired, although it has all its pins");
    }
    if (is_early &&
        !scene_.pin_judge().has_met_a_limit({/*is_feed=*/false, reader.snapshot.id.number})) {
      return machines.violate("EARLY: " + name + " has expired before its time");
    }
    if (is_early) MR_COVERAGE("sim: a limit ends a snapshot");
    MR_COVERAGE("sim: reader learns that its snapshot is gone");
    reader.calls_left = std::min<uint64_t>(reader.calls_left, 1);
  }
  use_later(reader);
}

}  // namespace multiraft::sim
