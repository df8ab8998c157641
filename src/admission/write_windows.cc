#include "admission/write_windows.h"

#include <algorithm>
#include <vector>

#include "admission/divided_limit.h"
#include "base/coverage.h"
#include "base/range_groups.h"
#include "base/small_limits.h"

namespace multiraft::admission {
namespace {

/// A window allows 125 MB or 120,000 rows per second, until it reaches its largest size.
constexpr int64_t kWindowNsPerCost = 8;
constexpr int64_t kWindowTickNs = 50 * env::kMillisecond;
/// A waiting write with its callbacks.
constexpr size_t kWaitingWriteBytes = 2'048;
constexpr size_t kIdleWindowsKept = 256;
/// A burst begins with 16 transactions, and their results show what the others will cost.
constexpr Cost kUnknownResultCost = WriteWindows::kCostMin / 16;
constexpr int64_t kResultCostLifetimeNs = env::kSecond;
constexpr int64_t kStartsAveraged = 64;
/// A queue that has not moved for this long waits for its group, and not for the CPU.
constexpr int64_t kQueueStallNs = 250 * env::kMillisecond;

Status waited_too_long() {
  return {StatusCode::kOverloaded,
          "the write has waited too long behind earlier writes to this group, and was not applied: "
          "retry in a moment, and send fewer writes at once"};
}

Status too_many_bytes() {
  return {StatusCode::kOverloaded,
          "too many bytes of writes are waiting, so this write was not applied: retry in a moment, "
          "and send fewer writes at once"};
}

Status disk_is_too_slow() {
  return {StatusCode::kOverloaded,
          "writes are paced because the disk of a member has fallen behind, and this one would "
          "have waited too long, so it was not applied: retry in a moment, and send fewer writes "
          "at once"};
}

WritePacer::Write paced_write(const Account& account, const WriteWindows::Write& write) {
  return {account.tenant().id(), write.group, write.bytes, write.cost};
}

}  // namespace

WriteWindows::Slot::Slot(std::shared_ptr<Window> window, const Write& write, env::MonotonicTime now)
    : window_(std::move(window)), write_(write), cost_(write.cost), since_(now) {
  if (write.spans > 0) cost_ += write.spans * window_->span_cost.get(now);
  if (write.may_read) {
    if (now >= window_->result_cost_expires) window_->result_cost = kUnknownResultCost;
    cost_ += window_->result_cost;
  }
  window_->used.fetch_add(cost_, std::memory_order_relaxed);
}

WriteWindows::Slot::~Slot() {
  if (window_ != nullptr) window_->used.fetch_sub(cost_, std::memory_order_relaxed);
}

bool WriteWindows::Window::has_room() const {
  const auto for_distance = static_cast<Cost>(fastest_ns.value_or(0) / kWindowNsPerCost);
  const Cost largest = limit_of("write window", kCostMax, kRowCost);
  return used.load(std::memory_order_relaxed) < std::min(std::max(for_distance, kCostMin), largest);
}

void WriteWindows::Queue::note_start(env::MonotonicTime now) {
  const int64_t interval_ns = std::min(now - last_start.value_or(now), kQueueStallNs);
  ns_per_start += (interval_ns - ns_per_start) / kStartsAveraged;
  last_start = now;
}

const std::shared_ptr<WriteWindows::Window>& WriteWindows::window_of(Key key) {
  if (const auto found = windows_.find(key); found != windows_.end()) return found->second;
  // Empty windows stay for a while, so that an ordinary write allocates nothing.
  if (windows_.size() >= prune_at_) {
    std::erase_if(windows_, [](const auto& each) { return each.second.use_count() == 1; });
    prune_at_ = 2 * windows_.size() + kIdleWindowsKept;
  }
  std::shared_ptr<Window>& added = windows_[key] = std::make_shared<Window>();
  added->key = key;
  return added;
}

std::optional<WriteWindows::Slot> WriteWindows::try_enter(const Account& account,
                                                          const Write& write) {
  const Key key = key_of(account, write);
  const std::shared_ptr<Window>& window = window_of(key);
  if ((waiting_.contains(key) || !window->has_room()) && !lifetime_.ended()) return std::nullopt;
  if (window->used.load(std::memory_order_relaxed) == 0) window->fastest_ns.reset();
  return Slot(window, write, clock_.now());
}

bool WriteWindows::is_full(const Account& account, GroupId group) const {
  const Key key{account.tenant().id(), group};
  const auto window = windows_.find(key);
  return is_pacing() || waiting_.contains(key) ||
         (window != windows_.end() && !window->second->has_room());
}

bool WriteWindows::has_memory(Key key, size_t bytes) const {
  const auto queue = waiting_.find(key);
  const size_t own = bytes + (queue == waiting_.end() ? 0 : queue->second.bytes);
  return own <= limits::kPendingWriteBytesPerGroupMax &&
         DividedLimit::with_reserve_above(bytes_max_).admits(waiting_bytes() + bytes, own);
}

bool WriteWindows::is_flooded(Key key) const {
  const auto found = waiting_.find(key);
  if (found == waiting_.end()) return false;
  const Queue& queue = found->second;
  if (!queue.last_start || clock_.now() - *queue.last_start > kQueueStallNs) return false;
  // The margin allows for the error of the estimate.
  return queue.ns_per_start * std::ssize(queue.writes) > kWaitNsMax * 3 / 4 ||
         !has_memory(key, queue.bytes / queue.writes.size());
}

Status WriteWindows::check_backlog(const Account& account, std::optional<GroupId> group) const {
  if (waiting_.empty()) return Status::ok();
  const uint64_t tenant = account.tenant().id();
  bool is_refused = group && is_flooded({tenant, *group});
  for (auto each = windows_.lower_bound({tenant, GroupId()});
       !group && each != windows_.end() && each->first.tenant == tenant; ++each) {
    const Key& key = each->first;
    if (!is_range_group(key.group) || key.is_control || each->second->used == 0) continue;
    is_refused = is_flooded(key);
    if (!is_refused) break;
  }
  if (!is_refused) return Status::ok();
  account.tenant().count_denial(Resource::kWrites);
  return {StatusCode::kOverloaded,
          "too many earlier writes are waiting, so this request was not applied: retry in a "
          "moment, and send fewer writes at once"};
}

WriteWindows::Waiting WriteWindows::waiting_write(const Account& account, const Write& write,
                                                  Start start) const {
  const env::MonotonicTime now = clock_.now();
  const int64_t wait_ns = std::min(kWaitNsMax, (account.wait_until(now) - now) / 2);
  return {account, write, kWaitingWriteBytes + write.bytes, now + wait_ns, std::move(start)};
}

void WriteWindows::refuse(Waiting waiting, Status why) {
  waiting.account.tenant().count_denial(Resource::kWrites);
  executor_.defer(
      [start = std::move(waiting.start), why = std::move(why)]() mutable { start(why, {}); });
}

void WriteWindows::enqueue(Waiting waiting) {
  const Key key = key_of(waiting.account, waiting.write);
  if (!has_memory(key, waiting.bytes)) return refuse(std::move(waiting), too_many_bytes());
  if (waiting.account.is_due(clock_.now() + kWindowTickNs)) {
    return refuse(std::move(waiting), waited_too_long());
  }
  MR_COVERAGE("admission: write waits for its window");
  Queue& queue = waiting_[key];
  queue.bytes += waiting.bytes;
  waiting_bytes_.add(waiting.bytes);
  queue.writes.push_back(std::move(waiting));
  schedule_tick();
}

void WriteWindows::enter(Waiting waiting) {
  if (std::optional<Slot> slot = try_enter(waiting.account, waiting.write)) {
    return waiting.start(Status::ok(), std::move(*slot));
  }
  enqueue(std::move(waiting));
}

void WriteWindows::pace(const Account& account, const Write& write, Start start) {
  const env::MonotonicTime now = clock_.now();
  Waiting waiting = waiting_write(account, write, std::move(start));
  // The rest of its time is for a late tick and for its window.
  const int64_t wait_ns_max = (waiting.deadline - now) / 5 * 4;
  const std::optional<int64_t> wait_ns = pacer_->reserve(paced_write(account, write), wait_ns_max);
  if (!wait_ns) return refuse(std::move(waiting), disk_is_too_slow());
  if (*wait_ns == 0) return enter(std::move(waiting));
  if (!has_memory(key_of(account, write), waiting.bytes)) {
    pacer_->cancel(paced_write(account, write));
    return refuse(std::move(waiting), too_many_bytes());
  }
  Usage& usage = account.tenant().usage();
  usage.paced_writes.fetch_add(1, std::memory_order_relaxed);
  usage.paced_ns.fetch_add(static_cast<uint64_t>(*wait_ns), std::memory_order_relaxed);
  waiting_bytes_.add(waiting.bytes);
  paced_.emplace(now + *wait_ns, std::move(waiting));
  schedule_tick();
}

void WriteWindows::release_paced() {
  const env::MonotonicTime now = clock_.now();
  const bool releases_all = !is_pacing();
  // A callback may add writes, so the map is not changed after the first one.
  std::vector<Waiting> released;
  for (auto next = paced_.begin(); next != paced_.end();) {
    const auto each = next++;
    if (!releases_all && now < each->first && !each->second.account.has_ended()) continue;
    waiting_bytes_.subtract(each->second.bytes);
    released.push_back(std::move(each->second));
    paced_.erase(each);
  }
  for (Waiting& each : released) {
    if (const Status status = check(each); !status) {
      pacer_->cancel(paced_write(each.account, each.write));
      each.start(status, {});
    } else {
      enter(std::move(each));
    }
  }
}

void WriteWindows::finish(Slot slot, std::optional<Measured> measured) {
  const std::shared_ptr<Window> window = std::move(slot.window_);
  if (window == nullptr) return;
  window->used.fetch_sub(slot.cost_, std::memory_order_relaxed);
  const env::MonotonicTime now = clock_.now();
  window->fastest_ns = std::min(window->fastest_ns.value_or(INT64_MAX), now - slot.since_);
  const Write& write = slot.write_;
  // A leader of an older release reports no cost, which must not count as a cheap span.
  if (measured && measured->cost > 0 && write.spans > 0) {
    window->span_cost.learn(measured->cost - std::min(measured->cost, write.cost), write.spans,
                            now);
  }
  if (measured && write.may_read) {
    window->result_cost = std::max<Cost>(measured->result_bytes, window->result_cost / 8 * 7);
    window->result_cost_expires = now + kResultCostLifetimeNs;
  }
  advance(window->key);
}

Status WriteWindows::check(const Waiting& waiting) const {
  if (lifetime_.ended()) {
    return {StatusCode::kUnavailable, "this node is shutting down: send the write to another one"};
  }
  if (waiting.account.has_ended()) return nobody_waits();
  if (clock_.now() < waiting.deadline) return Status::ok();
  waiting.account.tenant().count_denial(Resource::kWrites);
  return waited_too_long();
}

/// advance() looks only at the first write of a queue, and later ones may be due before it.
void WriteWindows::refuse_due(Key key) {
  const auto queue = waiting_.find(key);
  if (queue == waiting_.end()) return;
  const env::MonotonicTime next_tick = clock_.now() + kWindowTickNs;
  std::list<Waiting>& writes = queue->second.writes;
  std::list<Waiting> refused;
  for (auto next = writes.begin(); next != writes.end();) {
    const auto each = next++;
    if (!each->account.is_due(next_tick)) continue;
    queue->second.bytes -= each->bytes;
    waiting_bytes_.subtract(each->bytes);
    refused.splice(refused.end(), writes, each);
  }
  if (writes.empty()) waiting_.erase(queue);
  for (Waiting& each : refused) {
    each.account.tenant().count_denial(Resource::kWrites);
    each.start(waited_too_long(), {});
  }
}

void WriteWindows::advance(Key key) {
  // A callback may add or finish writes, so the queue is looked up again after each one.
  for (auto queue = waiting_.find(key); queue != waiting_.end(); queue = waiting_.find(key)) {
    const std::shared_ptr<Window>& window = window_of(key);
    const Status status = check(queue->second.writes.front());
    if (status && !window->has_room()) return;
    if (status) queue->second.note_start(clock_.now());
    Waiting next = std::move(queue->second.writes.front());
    queue->second.writes.pop_front();
    queue->second.bytes -= next.bytes;
    waiting_bytes_.subtract(next.bytes);
    if (queue->second.writes.empty()) waiting_.erase(queue);
    next.start(status, status ? Slot(window, next.write, clock_.now()) : Slot());
  }
}

void WriteWindows::advance_all() {
  release_paced();
  std::vector<Key> keys;
  keys.reserve(waiting_.size());
  for (const auto& each : waiting_) keys.push_back(each.first);
  for (const Key& key : keys) {
    advance(key);
    refuse_due(key);
  }
}

void WriteWindows::schedule_tick() {
  if ((waiting_.empty() && paced_.empty()) || std::exchange(is_tick_scheduled_, true)) return;
  executor_.run_at(clock_.now() + kWindowTickNs, if_alive(lifetime_, [this] {
                     is_tick_scheduled_ = false;
                     advance_all();
                     schedule_tick();
                   }));
}

void WriteWindows::stop() {
  lifetime_.end();
  advance_all();
}

}  // namespace multiraft::admission
