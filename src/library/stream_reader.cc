#include "library/stream_reader.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/lifetime.h"
#include "base/limits.h"
#include "keyspace/history/feeds.h"
#include "library/composition.h"
#include "library/key_positions.h"

namespace multiraft::library {
namespace {

constexpr size_t kDeliveryBytes = 256 * limits::kKiB;

}  // namespace

/// The half of a watch that is used on its worker.
class StreamReader::OnWorker : public std::enable_shared_from_this<OnWorker> {
 public:
  using Deliver = SlotFiller<Result<Delivery>>;

  void open(keyspace::Router& router, keyspace::WatchSpec spec,
            SlotFiller<Result<KeyWatchPosition>> done) {
    router_ = &router;
    router.watches().open(router.local_caller(), std::move(spec),
                          if_alive(weak_from_this(), [this] { deliver(false); }),
                          [self = shared_from_this(), done = std::move(done)](auto reply) mutable {
                            if (!reply.is_ok()) return done(status_of_error(reply.error()));
                            done(self->begin(std::get<0>(std::move(reply.result))));
                          });
  }

  void open_feed(keyspace::Router& router, std::string name, keyspace::FeedReading reading,
                 SlotFiller<Result<KeyWatchPosition>> done) {
    router_ = &router;
    router.feeds().read(router.local_caller(), std::move(name), std::move(reading),
                        if_alive(weak_from_this(), [this] { deliver(false); }),
                        [self = shared_from_this(), done = std::move(done)](auto reply) mutable {
                          if (!reply.is_ok()) return done(status_of_error(reply.error()));
                          done(self->begin(std::move(std::get<0>(reply.result).changes)));
                        });
  }

  void next(int64_t timeout_ns, Wake wake, Deliver done) {
    // The timer owns the callback, so that a node that stops releases the waiting thread.
    const auto waiting = std::make_shared<Deliver>(std::move(done));
    waiting_ = waiting;
    wake_ = wake;
    timer_ = router_->executor().run_at(router_->clock().now() + timeout_ns,
                                        [waiting, self = weak_from_this()] {
                                          if (const auto reader = self.lock())
                                            reader->deliver(true);
                                        });
    deliver(false);
  }

 private:
  Result<KeyWatchPosition> begin(std::unique_ptr<keyspace::ChangeStream> stream) {
    stream_ = std::move(stream);
    timeline_ = current_timeline(*router_);
    return public_position(stream_->position(), timeline_);
  }

  /// The stream is read only while a caller waits, so a slow program costs no memory.
  void deliver(bool is_late) {
    const std::shared_ptr<Deliver> waiting = waiting_.lock();
    if (!waiting) return;
    read();
    const bool has_news = std::ranges::any_of(pending_.events, [this](const KeyEvent& event) {
      return wake_ == Wake::kForAnyEvent || event.kind != KeyEvent::Kind::kProgress;
    });
    if (!is_late && !has_news && pending_.end) return;
    waiting_.reset();
    if (!is_late) router_->executor().cancel(timer_);
    (*waiting)(std::exchange(pending_, {}));
  }

  void read() {
    TtlClock clock;
    clock.read(router_->clock());
    for (size_t bytes = 0; bytes < kDeliveryBytes;) {
      keyspace::ChangeBatch batch;
      const std::optional<service::Error> error = stream_->next(kDeliveryBytes - bytes, batch);
      for (const keyspace::DeletedSpan& span : batch.deleted_spans) {
        bytes += span.start.size() + span.end.size();
        pending_.events.push_back({.kind = KeyEvent::Kind::kEraseSpan,
                                   .key = span.start,
                                   .revision = span.revision.value,
                                   .end = span.end});
      }
      for (const kv::Change& change : batch.changes) {
        bytes += change.key.size() + change.value.size();
        pending_.events.push_back({change.removed ? KeyEvent::Kind::kErase : KeyEvent::Kind::kPut,
                                   std::string(change.key), std::string(change.value),
                                   change.etag().value, clock.left(change.expires_at)});
      }
      if (batch.progress) add_position(batch);
      if (error) pending_.end = status_of_error(*error);
      if (error || (batch.changes.empty() && batch.deleted_spans.empty() && !batch.progress))
        return;
    }
  }

  void add_position(const keyspace::ChangeBatch& batch) {
    std::vector<KeyEvent>& events = pending_.events;
    // Otherwise an idle stream would collect positions for as long as its caller waits.
    if (!events.empty() && events.back().kind == KeyEvent::Kind::kProgress) events.pop_back();
    const auto cut = batch.is_idle ? KeyEvent::Kind::kIdle : KeyEvent::Kind::kCheckpoint;
    events.push_back({.kind = batch.checkpoint ? cut : KeyEvent::Kind::kProgress,
                      .position = public_position(stream_->position(), timeline_),
                      .time_ms = batch.checkpoint.value_or(kv::WallTime()).value});
  }

  keyspace::Router* router_ = nullptr;
  std::unique_ptr<keyspace::ChangeStream> stream_;
  uint64_t timeline_ = 0;
  Delivery pending_;
  std::weak_ptr<Deliver> waiting_;
  Wake wake_ = Wake::kForChanges;
  env::TimerId timer_ = 0;
};

StreamReader::StreamReader(Gate gate)
    : gate_(std::move(gate)),
      worker_(gate_->next_worker()),
      reader_(std::make_shared<OnWorker>()) {}

StreamReader::~StreamReader() {
  gate_->post(worker_, [reader = std::move(reader_)](node::KvNode&, uint32_t) {});
}

Result<KeyWatchPosition> StreamReader::open(const KeySpan& span, const KeyWatchPosition& from,
                                            int64_t checkpoint_ns,
                                            const std::optional<FeedSource>& feed) {
  Result<KeyWatchPosition> opened = open_on_worker(span, from, checkpoint_ns, feed);
  // An epoch may have begun since the caller checked the position, for example during an outage.
  const uint64_t timeline = timeline_in(from);
  if (opened && timeline != 0 && timeline != timeline_in(*opened)) return other_timeline();
  return opened;
}

Result<KeyWatchPosition> StreamReader::open_on_worker(const KeySpan& span,
                                                      const KeyWatchPosition& from,
                                                      int64_t checkpoint_ns,
                                                      const std::optional<FeedSource>& feed) {
  if (feed) {
    return gate_->call<KeyWatchPosition>(worker_, kReads,
                                         [&](node::KvNode& node, uint32_t worker, auto done) {
                                           reader_->open_feed(node.router(worker), feed->name,
                                                              {.from = internal_position(from),
                                                               .session = feed->session,
                                                               .checkpoint_ns = checkpoint_ns,
                                                               .reports_idle = feed->reports_idle,
                                                               .part = feed->part},
                                                              std::move(done));
                                         });
  }
  keyspace::WatchSpec spec;
  spec.start = span.start;
  spec.end = span.end;
  spec.from = internal_position(from);
  spec.checkpoint_ns = checkpoint_ns;
  return gate_->call<KeyWatchPosition>(
      worker_, kReads, [&](node::KvNode& node, uint32_t worker, auto done) {
        reader_->open(node.router(worker), std::move(spec), std::move(done));
      });
}

StreamReader::Delivery StreamReader::next(int64_t timeout_ms, Wake wake) {
  Result<Delivery> delivery =
      gate_->call<Delivery>(worker_, kReads, [&](node::KvNode&, uint32_t, auto done) {
        reader_->next(wait_ns(timeout_ms), wake, std::move(done));
      });
  if (!delivery) return {{}, delivery.status()};
  return std::move(*delivery);
}

}  // namespace multiraft::library
