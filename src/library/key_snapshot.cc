// Implements Keyspace::snapshot().

#include <algorithm>
#include <memory>
#include <utility>

#include "base/lifetime.h"
#include "keyspace/history/snapshots.h"
#include "library/key_calls.h"
#include "library/key_reads.h"
#include "library/stream_reader.h"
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

class RenewedSnapshot final : public KeySnapshot {
 public:
  RenewedSnapshot(Gate gate, const keyspace::Snapshot& snapshot, uint32_t ttl_seconds)
      : gate_(std::move(gate)),
        id_(snapshot.id),
        span_{id_.start, id_.end},
        position_(public_position(snapshot.position)),
        time_ms_(snapshot.time.value),
        renewer_(std::make_shared<SnapshotRenewer>(id_, ttl_seconds)) {
    gate_->post(gate_->next_worker(), [renewer = renewer_](node::KvNode& node, uint32_t worker) {
      renewer->start(node.router(worker));
    });
  }
  RenewedSnapshot(const RenewedSnapshot&) = delete;
  RenewedSnapshot& operator=(const RenewedSnapshot&) = delete;
  /// If the release fails, the snapshot expires.
  ~RenewedSnapshot() override {
    renewer_.reset();
    (void)route<service::Done>(gate_, kWrites, [this](keyspace::Router& router, auto done) {
      router.snapshots().release(router.local_caller(), id_, std::move(done));
    });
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

 private:
  KeySpan completed(const KeySpan& span) const {
    return {span.start.empty() ? span_.start : span.start, span.end.empty() ? span_.end : span.end};
  }

  const Gate gate_;
  const keyspace::SnapshotId id_;
  const KeySpan span_;
  const KeyWatchPosition position_;
  const uint64_t time_ms_;
  std::shared_ptr<SnapshotRenewer> renewer_;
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
  const auto created = library::route<keyspace::Snapshot>(
      gate_, library::kReads, [&](keyspace::Router& router, auto done) {
        router.snapshots().create(router.local_caller(), span.start, span.end, ttl_seconds,
                                  std::move(done));
      });
  if (!created) return created.status();
  return std::unique_ptr<KeySnapshot>(
      std::make_unique<library::RenewedSnapshot>(gate_, *created, ttl_seconds));
}

}  // namespace multiraft
