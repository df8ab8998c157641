// Implements the snapshots of Keyspace.

#include <algorithm>
#include <memory>
#include <utility>

#include "base/lifetime.h"
#include "base/mutex.h"
#include "keyspace/history/snapshots.h"
#include "library/key_calls.h"
#include "library/key_positions.h"
#include "library/key_reads.h"
#include "multiraft/keyspace.h"

namespace multiraft {
namespace library {
namespace {

constexpr uint32_t kSnapshotTtlSecondsMin = 3;

/// Renews a snapshot for as long as this object exists. Only one worker uses it, but any thread may
/// destroy it.
class SnapshotRenewer : public std::enable_shared_from_this<SnapshotRenewer> {
 public:
  SnapshotRenewer(keyspace::SnapshotId id, uint32_t ttl_seconds)
      : id_(std::move(id)), ttl_seconds_(ttl_seconds) {}

  void start(keyspace::Router& router) {
    due_ = router.clock().now() + interval_ns();
    check_later(router);
  }

 private:
  int64_t interval_ns() const { return ttl_seconds_ * env::kSecond / 4; }

  /// The timer does not depend on the responses, because those also come while the node stops.
  void check_later(keyspace::Router& router) {
    router.executor().run_at(router.clock().now() + std::min(interval_ns(), env::kSecond),
                             if_alive(weak_from_this(), [this, &router] { check(router); }));
  }

  void check(keyspace::Router& router) {
    if (has_expired_) return;
    check_later(router);
    const env::MonotonicTime now = router.clock().now();
    if (now < due_ || std::exchange(is_renewing_, true)) return;
    router.snapshots().renew(router.local_caller(), id_, ttl_seconds_,
                             if_alive(weak_from_this(), [this, now](const auto& reply) {
                               is_renewing_ = false;
                               if (reply.is_ok()) {
                                 due_ = now + interval_ns();
                               } else if (reply.error().reason == service::kSnapshotExpired) {
                                 has_expired_ = true;
                               }
                             }));
  }

  const keyspace::SnapshotId id_;
  const uint32_t ttl_seconds_;
  env::MonotonicTime due_;
  bool is_renewing_ = false;
  bool has_expired_ = false;
};

Status release_by_id(const Gate& gate, const keyspace::SnapshotId& id) {
  const auto released =
      route<service::Done>(gate, kReads, [&](keyspace::Router& router, auto done) {
        router.snapshots().release(router.local_caller(), id, std::move(done));
      });
  return released ? Status::ok() : released.status();
}

Result<keyspace::SnapshotId> snapshot_id_from(std::string_view text) {
  std::optional<keyspace::SnapshotId> id = keyspace::parse_snapshot_id(text);
  if (!id)
    return invalid("the text is not the id of a snapshot: use what KeySnapshot::id() returns");
  return std::move(*id);
}

/// A callback that reads the timeline for the position of a snapshot, and then calls `done`.
template <class Done>
auto with_timeline(const keyspace::Router& router, uint64_t& timeline, Done done) {
  return [&router, &timeline, done = std::move(done)](auto reply) mutable {
    if (reply.is_ok()) timeline = current_timeline(router);
    done(std::move(reply));
  };
}

class ClusterSnapshot final : public KeySnapshot {
 public:
  /// Only a snapshot that `is_owned` is renewed and released.
  ClusterSnapshot(Gate gate, const keyspace::Snapshot& snapshot, uint64_t timeline, bool is_owned)
      : gate_(std::move(gate)),
        id_(snapshot.id),
        span_{id_.start, id_.end},
        position_(public_position(snapshot.position, timeline)),
        time_ms_(snapshot.time.value) {
    if (!is_owned) return;
    renewer_ = std::make_shared<SnapshotRenewer>(id_, snapshot.ttl_seconds);
    gate_->post(gate_->next_worker(), [renewer = renewer_](node::KvNode& node, uint32_t worker) {
      renewer->start(node.router(worker));
    });
  }
  ClusterSnapshot(const ClusterSnapshot&) = delete;
  ClusterSnapshot& operator=(const ClusterSnapshot&) = delete;
  /// If the release fails, the snapshot expires.
  ~ClusterSnapshot() override {
    if (stop_renewing()) (void)release_by_id(gate_, id_);
  }

  Result<std::optional<KeyValue>> get(std::string_view key) const override {
    return get_key(gate_, {.snapshot = &id_}, key);
  }
  Result<KeyPage> scan(const KeySpan& span, const KeyScanOptions& options) const override {
    return scan_keys(gate_, {.snapshot = &id_}, completed(span), options);
  }
  Result<uint64_t> count(const KeySpan& span) const override {
    return count_keys(gate_, {.snapshot = &id_}, completed(span));
  }

  const KeySpan& span() const override { return span_; }
  const KeyWatchPosition& position() const override { return position_; }
  uint64_t time_ms() const override { return time_ms_; }
  std::string id() const override { return keyspace::snapshot_id_text(id_); }
  void detach() override { stop_renewing(); }

 private:
  /// Returns true if this object has owned the snapshot until now.
  bool stop_renewing() {
    const MutexLock lock(mutex_);
    return std::exchange(renewer_, nullptr) != nullptr;
  }

  KeySpan completed(const KeySpan& span) const {
    return {span.start.empty() ? span_.start : span.start, span.end.empty() ? span_.end : span.end};
  }

  const Gate gate_;
  const keyspace::SnapshotId id_;
  const KeySpan span_;
  const KeyWatchPosition position_;
  const uint64_t time_ms_;
  Mutex mutex_;
  std::shared_ptr<SnapshotRenewer> renewer_ MR_GUARDED_BY(mutex_);
};

}  // namespace
}  // namespace library

Result<std::unique_ptr<KeySnapshot>> Keyspace::snapshot(const KeySpan& span,
                                                        const KeySnapshotOptions& options) const {
  MR_RETURN_IF_ERROR(library::check_span(span));
  const uint32_t ttl_seconds = options.ttl_seconds;
  if (ttl_seconds < library::kSnapshotTtlSecondsMin ||
      ttl_seconds > keyspace::kSnapshotTtlSecondsMax) {
    return library::invalid("the ttl_seconds of a snapshot must be from 3 to 86,400");
  }
  uint64_t timeline = 0;
  const auto created = library::route<keyspace::Snapshot>(
      gate_, library::kReads, [&](keyspace::Router& router, auto done) {
        router.snapshots().create(router.local_caller(), span.start, span.end, ttl_seconds,
                                  library::with_timeline(router, timeline, std::move(done)));
      });
  if (!created) return created.status();
  return std::unique_ptr<KeySnapshot>(
      std::make_unique<library::ClusterSnapshot>(gate_, *created, timeline, /*is_owned=*/true));
}

Result<std::unique_ptr<KeySnapshot>> Keyspace::open_snapshot(std::string_view id) const {
  const Result<keyspace::SnapshotId> parsed = library::snapshot_id_from(id);
  if (!parsed) return parsed.status();
  uint64_t timeline = 0;
  const auto found = library::route<keyspace::Snapshot>(
      gate_, library::kReads, [&](keyspace::Router& router, auto done) {
        router.snapshots().find(router.local_caller(), *parsed,
                                library::with_timeline(router, timeline, std::move(done)));
      });
  if (!found) return found.status();
  return std::unique_ptr<KeySnapshot>(
      std::make_unique<library::ClusterSnapshot>(gate_, *found, timeline, /*is_owned=*/false));
}

Status Keyspace::renew_snapshot(std::string_view id, uint32_t ttl_seconds) const {
  const Result<keyspace::SnapshotId> parsed = library::snapshot_id_from(id);
  if (!parsed) return parsed.status();
  const auto renewed = library::route<service::Done>(
      gate_, library::kReads, [&](keyspace::Router& router, auto done) {
        router.snapshots().renew(router.local_caller(), *parsed, ttl_seconds, std::move(done));
      });
  return renewed ? Status::ok() : renewed.status();
}

Status Keyspace::release_snapshot(std::string_view id) const {
  const Result<keyspace::SnapshotId> parsed = library::snapshot_id_from(id);
  return parsed ? library::release_by_id(gate_, *parsed) : parsed.status();
}

}  // namespace multiraft
