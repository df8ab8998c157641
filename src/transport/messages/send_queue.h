#pragma once
// Messages that wait to be sent to one node.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>

#include "base/drain_pace.h"
#include "env/clock.h"
#include "transport/context.h"
#include "transport/messages/held_writes.h"
#include "transport/messages/send_budget.h"
#include "wire/batch.h"

namespace multiraft::transport {

/// True for small messages that somebody waits for, or that keep groups alive. They may overtake
/// others; appends stay in order among themselves, and Raft tolerates the rest.
inline bool is_urgent(const wire::GroupMessage& message) {
  switch (message.message.type) {
    case raft::MessageType::kApp:
    case raft::MessageType::kProp:
    case raft::MessageType::kSnap:
      return false;
    default:
      return true;
  }
}
inline bool is_urgent(const wire::Pulse&) { return true; }
/// False for requests that carry the data of clients.
inline bool is_urgent(const wire::Request& request) {
  return request.kind != wire::RequestKind::kPropose && request.kind != wire::RequestKind::kKeys;
}
inline bool is_urgent(const wire::Response& response) {
  return response.payload.size() + response.tags.size() <= limits::kKiB;
}

/// Budgets that all queues of a worker share.
struct SendBudgets {
  explicit SendBudgets(size_t bytes_max) : bulk(bytes_max), urgent(bytes_max) {}
  SendBudget bulk;
  SendBudget urgent;
};

/// Two queues of batches:
///
///   urgent  [full][gathering] ──┐
///   bulk    [full][full][gathering] ──┴─▶ one batch is written at a time
///   writes for the leader (held) ─┘
///
/// While little bulk is waiting, urgent messages go into the same batch, so that a turn sends one
/// frame. If much is waiting they overtake it: heartbeats and votes must not wait for megabytes of
/// entries or be dropped with them. On the worker's thread.
class SendQueue {
 public:
  /// Both must outlive the queue.
  SendQueue(std::shared_ptr<SendBudgets> budgets, Counters& counters);
  ~SendQueue();
  SendQueue(const SendQueue&) = delete;
  SendQueue& operator=(const SendQueue&) = delete;

  /// False if it was not queued (the queue is full, or the record larger than a frame). Counted.
  template <class Record>
  bool add(const Record& record) {
    const size_t bytes = wire::record_bytes(record);
    return add_to(lane_of(is_urgent(record), bytes), record, bytes);
  }
  /// A write for the leader, which must fit into a frame. If others are waiting it becomes part of
  /// a batch only when that is sent, and take_back() can remove it until then. Returns false like
  /// add(), but a full queue has a reserve for tenants that have little waiting.
  bool add_write(wire::Request request, bool connected);
  static bool fits_frame(const wire::Request& request) {
    return wire::kFrameHeaderBytes + wire::record_bytes(request) +
               wire::BatchEncoder::kDurableBytes <=
           limits::kFrameBytesMax;
  }
  bool take_back(uint64_t request_id);
  /// Estimated time that this write would wait, from the speed of the connection.
  int64_t write_wait_ns(const wire::Request& request, env::MonotonicTime now) const;
  /// The current batches may be sent, although they are not full.
  void flush();

  /// True if nothing waits and nothing is being written.
  bool empty() const { return !anything_waits() && !writing_; }
  bool anything_waits() const { return !bulk_.empty() || !urgent_.empty() || !held_.empty(); }
  /// True if a batch is full, so that it need not wait for flush().
  bool has_full_batch() const { return !bulk_.full.empty() || !urgent_.full.empty(); }

  /// The next batch to write, valid until written() is called; null if nothing may be sent now.
  wire::BatchEncoder* start_next(env::MonotonicTime now);
  /// Adds a record to the batch that start_next() returned.
  void add_durable(const wire::Durable& record);
  bool writing() const { return writing_ != nullptr; }
  void written(env::MonotonicTime now);

  /// Drops everything and counts it as dropped.
  void clear();

 private:
  using Batch = std::unique_ptr<wire::BatchEncoder>;

  struct Lane {
    Lane(SendBudget& all, Counter& of_worker, size_t most)
        : budget(all), worker_bytes(of_worker), bytes_max(most) {}

    SendBudget& budget;
    Counter& worker_bytes;
    const size_t bytes_max;
    Batch gathering;
    std::deque<Batch> full;
    size_t queued_bytes = 0;  ///< Including what is being written.
    bool flushed = false;     ///< `gathering` may be sent as it is.

    bool empty() const { return !gathering && full.empty(); }
    bool admits(size_t more) const {
      return queued_bytes + more <= bytes_max && budget.admits(queued_bytes, more);
    }
    bool admits_with_reserve(size_t more) const;
    void add(size_t bytes);
    void remove(size_t bytes);
  };

  template <class Record>
  bool add_to(Lane& lane, const Record& record, size_t bytes) {
    if (!make_room(lane, bytes)) return false;
    lane.gathering->add(record);
    lane.add(bytes);
    return true;
  }
  Lane& lane_of(bool urgent, size_t record_bytes);
  bool make_room(Lane& lane, size_t record_bytes);
  Batch new_batch();
  bool drop();
  bool backlog() const;
  bool is_of_modest_tenant(const wire::Request& request) const;
  bool take_next();
  bool take_held();

  const std::shared_ptr<SendBudgets> budgets_;
  Counters& counters_;
  Lane bulk_;
  Lane urgent_;
  HeldWrites held_;            ///< Their size is counted in `bulk_`.
  bool held_go_next_ = false;  ///< They alternate with batches of `bulk_`.
  Batch writing_;
  Lane* writing_lane_ = nullptr;
  env::MonotonicTime write_began_;
  DrainPace pace_{size_t{256} * 1024};  ///< A socket takes so much in one call.
  Batch spare_;
};

}  // namespace multiraft::transport
