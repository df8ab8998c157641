#include "library/key_watch.h"

#include <optional>
#include <utility>
#include <vector>

#include "base/lifetime.h"
#include "base/limits.h"
#include "keyspace/watch/watches.h"
#include "library/composition.h"

namespace multiraft::library {
namespace {

constexpr size_t kDeliveryBytes = 256 * limits::kKiB;

/// What one call of KeyWatch::next() gets from the worker.
struct Delivery {
  std::vector<KeyChange> changes;
  std::optional<KeyWatchPosition> position;
  Status end;  ///< Why nothing will follow.
};
using Deliver = SlotFiller<Result<Delivery>>;

KeyWatchPosition public_position(const keyspace::WatchPosition& position) {
  KeyWatchPosition copy;
  for (const auto& [border, revision] : position) copy.emplace(border, revision.value);
  return copy;
}

/// The half of a watch that is used on its worker.
class WatchReader : public std::enable_shared_from_this<WatchReader> {
 public:
  void open(keyspace::Router& router, keyspace::WatchSpec spec, Deliver done) {
    router.watches().open(router.local_caller(), std::move(spec),
                          if_alive(weak_from_this(), [this] { deliver(false); }),
                          [self = shared_from_this(), done = std::move(done)](auto reply) mutable {
                            if (!reply.is_ok()) return done(status_of_error(reply.error()));
                            self->stream_ = std::get<0>(std::move(reply.result));
                            done(Delivery{{}, public_position(self->stream_->position()), {}});
                          });
  }

  void next(env::Executor& executor, env::MonotonicTime deadline, Deliver done) {
    // The timer owns the callback, so that a node that stops releases the waiting thread.
    const auto waiting = std::make_shared<Deliver>(std::move(done));
    waiting_ = waiting;
    executor_ = &executor;
    timer_ = executor.run_at(deadline, [waiting, self = weak_from_this()] {
      if (const auto reader = self.lock()) reader->deliver(true);
    });
    deliver(false);
  }

 private:
  /// The stream is read only while a caller waits, so a slow program costs no memory.
  void deliver(bool is_late) {
    const std::shared_ptr<Deliver> waiting = waiting_.lock();
    if (!waiting) return;
    read();
    if (!is_late && pending_.changes.empty() && pending_.end) return;
    waiting_.reset();
    if (!is_late) executor_->cancel(timer_);
    (*waiting)(std::exchange(pending_, {}));
  }

  void read() {
    for (size_t bytes = 0; bytes < kDeliveryBytes;) {
      keyspace::ChangeBatch batch;
      const std::optional<service::Error> error = stream_->next(kDeliveryBytes - bytes, batch);
      for (const kv::Change& change : batch.changes) {
        bytes += change.key.size() + change.value.size();
        pending_.changes.push_back({std::string(change.key), std::nullopt, change.etag().value});
        if (!change.removed) pending_.changes.back().value = change.value;
      }
      if (batch.progress) pending_.position = public_position(stream_->position());
      if (error) pending_.end = status_of_error(*error);
      if (error || (batch.changes.empty() && !batch.progress)) return;
    }
  }

  std::unique_ptr<keyspace::ChangeStream> stream_;
  Delivery pending_;
  std::weak_ptr<Deliver> waiting_;
  env::Executor* executor_ = nullptr;
  env::TimerId timer_ = 0;
};

class BlockingWatch final : public KeyWatch {
 public:
  explicit BlockingWatch(std::shared_ptr<KeyspaceGate> gate)
      : gate_(std::move(gate)), worker_(gate_->next_worker()) {}
  ~BlockingWatch() override {
    gate_->post(worker_, [reader = std::move(reader_)](node::KvNode&, uint32_t) {});
  }

  Status open(keyspace::WatchSpec spec) {
    (void)take([&](node::KvNode& node, uint32_t worker, Deliver done) {
      reader_->open(node.router(worker), std::move(spec), std::move(done));
    });
    return end_;
  }

  Result<std::vector<KeyChange>> next(int64_t timeout_ms) override {
    if (!end_) return end_;
    std::vector<KeyChange> changes = take([&](node::KvNode& node, uint32_t worker, Deliver done) {
      keyspace::Router& router = node.router(worker);
      reader_->next(router.executor(), router.clock().now() + wait_ns(timeout_ms), std::move(done));
    });
    if (changes.empty() && !end_) return end_;
    return changes;
  }

  KeyWatchPosition position() const override { return position_; }

 private:
  template <class Begin>
  std::vector<KeyChange> take(Begin begin) {
    Result<Delivery> delivery = gate_->call<Delivery>(worker_, StatusCode::kCancelled, begin);
    end_ = delivery ? delivery->end : delivery.status();
    if (!delivery) return {};
    if (delivery->position) position_ = std::move(*delivery->position);
    return std::move(delivery->changes);
  }

  const std::shared_ptr<KeyspaceGate> gate_;
  const uint32_t worker_;
  std::shared_ptr<WatchReader> reader_ = std::make_shared<WatchReader>();
  KeyWatchPosition position_;
  Status end_;
};

}  // namespace

Result<std::unique_ptr<KeyWatch>> open_watch(std::shared_ptr<KeyspaceGate> gate,
                                             const KeySpan& span, const KeyWatchPosition& from) {
  if (!from.empty() && (from.begin()->first != span.start ||
                        (!span.end.empty() && from.rbegin()->first >= span.end))) {
    return Status(StatusCode::kInvalidArgument, "the position belongs to a watch of other keys");
  }
  keyspace::WatchSpec spec;
  spec.start = span.start;
  spec.end = span.end;
  for (const auto& [border, revision] : from) spec.from.emplace(border, kv::Revision(revision));
  auto watch = std::make_unique<BlockingWatch>(std::move(gate));
  MR_RETURN_IF_ERROR(watch->open(std::move(spec)));
  return std::unique_ptr<KeyWatch>(std::move(watch));
}

}  // namespace multiraft::library
