#include "transport/messages/send_queue.h"

#include <algorithm>
#include <utility>

#include "admission/divided_limit.h"
#include "base/assert.h"
#include "base/coverage.h"
#include "base/limits.h"

namespace multiraft::transport {
namespace {

/// Below this amount of bulk, urgent messages need not overtake.
constexpr size_t kBacklogBytesMin = 64 * limits::kKiB;
/// Enough for about 100,000 heartbeats.
constexpr size_t kUrgentBytesMax = 8 * limits::kMiB;

}  // namespace

SendQueue::SendQueue(std::shared_ptr<SendBudgets> budgets, Counters& counters)
    : budgets_(std::move(budgets)),
      counters_(counters),
      bulk_(budgets_->bulk, counters.queued_bytes, limits::kPeerSendQueueBytesMax),
      urgent_(budgets_->urgent, counters.queued_bytes, kUrgentBytesMax) {}

SendQueue::~SendQueue() {
  for (Lane* lane : {&urgent_, &bulk_}) lane->remove(lane->queued_bytes);
}

bool SendQueue::Lane::admits_with_reserve(size_t more) const {
  const size_t common = queued_bytes - queued_bytes / admission::DividedLimit::kReserveDivisor;
  return common + more <= bytes_max && budget.admits(common, more);
}

void SendQueue::Lane::add(size_t bytes) {
  queued_bytes += bytes;
  budget.take(bytes);
  worker_bytes.add(bytes);
}

void SendQueue::Lane::remove(size_t bytes) {
  queued_bytes -= bytes;
  budget.give_back(bytes);
  worker_bytes.subtract(bytes);
}

/// True if a new bulk message would have to wait for more than a moment.
bool SendQueue::backlog() const {
  return !bulk_.full.empty() || !held_.empty() ||
         (bulk_.gathering && bulk_.gathering->frame_bytes() >= kBacklogBytesMin);
}

SendQueue::Lane& SendQueue::lane_of(bool urgent, size_t record_bytes) {
  if (!urgent || (!backlog() && urgent_.empty() && bulk_.admits(record_bytes))) return bulk_;
  MR_COVERAGE("urgent message overtakes bulk");
  return urgent_;
}

SendQueue::Batch SendQueue::new_batch() {
  return spare_ ? std::move(spare_) : std::make_unique<wire::BatchEncoder>();
}

bool SendQueue::drop() {
  counters_.messages_dropped.add();
  return false;
}

bool SendQueue::make_room(Lane& lane, size_t record_bytes) {
  if (!lane.admits(record_bytes)) {
    MR_COVERAGE("peer queue full");
    return drop();
  }
  if (lane.gathering && lane.gathering->frame_bytes() >= limits::kFrameBatchBytesTarget) {
    lane.full.push_back(std::move(lane.gathering));
    lane.flushed = false;
  }
  if (!lane.gathering) lane.gathering = new_batch();
  if (lane.gathering->fits(record_bytes)) return true;
  // A batch below its target size has space for every valid record; this one is too large.
  MR_COVERAGE("record larger than a frame");
  if (lane.gathering->empty()) spare_ = std::move(lane.gathering);
  return drop();
}

bool SendQueue::is_of_modest_tenant(const wire::Request& request) const {
  return held_.bytes_of_tenant(request) + wire::record_bytes(request) <= kBacklogBytesMin;
}

int64_t SendQueue::write_wait_ns(const wire::Request& request, env::MonotonicTime now) const {
  if (bulk_.queued_bytes <= kBacklogBytesMin) return 0;
  // The write of a modest tenant is in the next batch of held writes.
  const int64_t expected_ns =
      is_of_modest_tenant(request) ? 0 : pace_.time_for_ns(bulk_.queued_bytes);
  // If a write takes long its time counts before it is finished.
  return writing_ ? std::max(expected_ns, now - write_began_) : expected_ns;
}

bool SendQueue::add_write(wire::Request request, bool connected) {
  const size_t bytes = wire::record_bytes(request);
  if (bulk_.admits(bytes)) {
    if (connected && !backlog()) return add_to(bulk_, request, bytes);
  } else if (!is_of_modest_tenant(request) || !bulk_.admits_with_reserve(bytes)) {
    MR_COVERAGE("forwarded write refused: too much waits");
    return drop();
  }
  bulk_.add(bytes);
  held_.add(std::move(request));
  return true;
}

bool SendQueue::take_back(uint64_t request_id) {
  const size_t bytes = held_.remove(request_id);
  if (bytes == 0) return false;
  MR_COVERAGE("forwarded write taken back before it was sent");
  bulk_.remove(bytes);
  counters_.messages_dropped.add();
  return true;
}

void SendQueue::flush() {
  bulk_.flushed = bulk_.gathering != nullptr;
  urgent_.flushed = urgent_.gathering != nullptr;
}

bool SendQueue::take_next() {
  for (Lane* lane : {&urgent_, &bulk_}) {
    if (lane == &bulk_ && held_go_next_ && take_held()) return true;
    if (!lane->full.empty()) {
      writing_ = std::move(lane->full.front());
      lane->full.pop_front();
    } else if (lane->gathering && lane->flushed) {
      writing_ = std::move(lane->gathering);
      lane->flushed = false;
    } else {
      continue;
    }
    writing_lane_ = lane;
    held_go_next_ = held_go_next_ || lane == &bulk_;
    return true;
  }
  return take_held();
}

bool SendQueue::take_held() {
  held_go_next_ = false;
  if (held_.empty()) return false;
  writing_ = new_batch();
  held_.move_to(*writing_);
  writing_lane_ = &bulk_;
  return true;
}

wire::BatchEncoder* SendQueue::start_next(env::MonotonicTime now) {
  MR_ASSERT(!writing_);
  if (!take_next()) return nullptr;
  write_began_ = now;
  return writing_.get();
}

void SendQueue::add_durable(const wire::Durable& record) {
  writing_->add(record);
  writing_lane_->add(wire::BatchEncoder::kDurableBytes);
}

void SendQueue::written(env::MonotonicTime now) {
  counters_.frames_sent.add();
  counters_.bytes_sent.add(writing_->frame_bytes());
  counters_.messages_sent.add(writing_->records());
  pace_.done(writing_->frame_bytes(), now - write_began_);
  writing_lane_->remove(writing_->frame_bytes() - wire::kFrameHeaderBytes);
  writing_->clear();
  spare_ = std::move(writing_);
}

void SendQueue::clear() {
  uint64_t lost = held_.size() + (writing_ ? writing_->records() : 0);
  for (Lane* lane : {&urgent_, &bulk_}) {
    for (const Batch& batch : lane->full) lost += batch->records();
    if (lane->gathering) lost += lane->gathering->records();
    lane->gathering.reset();
    lane->full.clear();
    lane->flushed = false;
    lane->remove(lane->queued_bytes);
  }
  counters_.messages_dropped.add(lost);
  held_ = {};
  held_go_next_ = false;
  writing_.reset();
  pace_.reset();
}

}  // namespace multiraft::transport
