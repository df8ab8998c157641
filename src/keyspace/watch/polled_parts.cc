#include "keyspace/watch/polled_parts.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "base/small_limits.h"
#include "base/tagged_fields.h"
#include "keyspace/watch/poll_messages.h"
#include "keyspace/watch/poll_server.h"

namespace multiraft::keyspace {
namespace {

constexpr int64_t kPollTimeoutNs = PollServer::kWaitNs + 10 * env::kSecond;
/// Each poll costs a round trip, which limits how fast a watch can catch up.
constexpr uint32_t kPollBytes = 256 * limits::kKiB;
/// One large write wakes all watches of its keys at once. So a poll asks for more than this only if
/// its watch is busy and has reserved the memory.
constexpr uint32_t kUnreservedPollBytes = 16 * limits::kKiB;
constexpr size_t kBusyResponseBytes = 512;
/// Even with the longest borders a poll fits into a message.
constexpr size_t kAddedPerPollMax = 1'024;
constexpr int64_t kFirstEndRetryNs = 100 * env::kMillisecond;

bool is_refused_poll(const Result<CallPayload>& answer) {
  return !answer && answer.status().code() == StatusCode::kOverloaded;
}

/// Sessions often end because the send queue has refused a poll, and then it refuses this message
/// too. The other node would keep the memory of the session until it expires, so this retries.
void end_session(WatchHub& hub, NodeId node, uint64_t session, int64_t retry_ns) {
  if (hub.is_stopped) return;
  auto retry_if_refused = [&hub, node, session, retry_ns](const Result<CallPayload>& answer) {
    if (!is_refused_poll(answer) || hub.is_stopped || retry_ns >= PollServer::kIdleNs / 2) return;
    hub.after(retry_ns, if_alive(hub.weak_from_this(), [&hub, node, session, retry_ns] {
                end_session(hub, node, session, 2 * retry_ns);
              }));
  };
  hub.peers.ask(node, encode_poll({session, 0, 0, {}, {}}), kPollTimeoutNs,
                if_alive(hub.weak_from_this(), retry_if_refused));
}

}  // namespace

PolledParts::~PolledParts() {
  if (sent_ > 0) end_session(hub_, node_, session_, kFirstEndRetryNs);
}

bool PolledParts::next(size_t bytes_max, WatchUpdates& updates) {
  // Responses are handed out in the order of their polls, which keeps the changes in order.
  while (auto answer = answers_.extract(handed_out_ + 1)) {
    ++handed_out_;
    updates = std::move(answer.mapped());
    if (!updates.parts.empty()) return true;
  }
  if (is_broken_) return false;
  // The next poll is sent only after the last response was taken, which provides back-pressure. A
  // second poll is sent only to change the request, and makes the other node respond to the first
  // one at once.
  const uint64_t open = sent_ - handed_out_;
  MR_ASSERT(open <= 2);
  const bool has_more_to_say = !added_.empty() || !removed_.empty() || !reported_.empty() ||
                               (bytes_max > 0 && !asks_for_changes_);
  if (open == 0 || (open == 1 && has_more_to_say)) poll(bytes_max);
  return true;
}

void PolledParts::poll(size_t bytes_max) {
  asks_for_changes_ = bytes_max > 0;
  if (is_busy_ && asks_for_changes_ && !reserved_ &&
      hub_.budget->used() < hub_.budget->total() / 4) {
    reserved_ = MemoryCharge::take(account_.memory(), kPollBytes);
  }
  const uint32_t poll_bytes = reserved_ ? kPollBytes : kUnreservedPollBytes;
  Poll poll{session_, ++sent_, asks_for_changes_ ? poll_bytes : 0, std::exchange(removed_, {}), {}};
  poll.reported.assign(reported_.begin(), reported_.end());
  reported_.clear();
  for (; !added_.empty() && poll.added.size() < limit_of("parts per poll", kAddedPerPollMax);
       added_.pop_front()) {
    poll.added.push_back(std::move(added_.front()));
  }
  CallPayload request(encode_poll(poll));
  if (sent_ == 1) {
    const std::string tenant(hub_.accounts->name_for_peer(account_));
    request.tags = with_tagged({}, CallTag::kWatchTenant, tenant);
  }
  hub_.peers.ask(node_, std::move(request), kPollTimeoutNs,
                 if_alive(lifetime_, [this, sequence = sent_](Result<CallPayload> answer) {
                   // If the only poll was refused, the other node has no session to end.
                   if (sent_ == 1 && is_refused_poll(answer)) sent_ = 0;
                   is_broken_ |= !keep(sequence, std::move(answer));
                   wake_();
                 }));
}

bool PolledParts::keep(uint64_t sequence, Result<CallPayload> answer) {
  if (!answer) return false;
  is_busy_ = answer->body.size() >= kBusyResponseBytes;
  if (!is_busy_) reserved_.reset();
  std::optional<WatchUpdates> updates =
      hub_.answers.hold(std::move(answer->body), account_.memory());
  if (!updates) return false;
  answers_[sequence] = std::move(*updates);
  return true;
}

}  // namespace multiraft::keyspace
