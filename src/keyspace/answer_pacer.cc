#include "keyspace/answer_pacer.h"

#include <utility>

#include "base/assert.h"
#include "base/coverage.h"

namespace multiraft::keyspace {
namespace {

/// The transport does not report when it has written a response, so the pacer polls. This interval
/// allows 4 GB per second to each node.
constexpr int64_t kPaceLookNs = 2 * env::kMillisecond;

}  // namespace

void AnswerPacer::pace(NodeId to, size_t bytes, Send send) {
  if (bytes < kPacedBytesMin) {
    send(true);
    return;
  }
  Lane& lane = lanes_[to];
  // A response does not overtake those that already wait for the same node.
  if (lane.waiting == 0 && has_room(lane)) {
    send_now(lane, std::move(send));
  } else if (lifetime_.ended()) {
    send(false);
  } else {
    MR_COVERAGE("answer waits for its connection");
    ++lane.waiting;
    waiting_.push_back({to, std::move(send)});
  }
  look_later();
}

void AnswerPacer::stop() {
  lifetime_.end();
  for (Waiting& waiting : std::exchange(waiting_, {})) waiting.send(false);
}

void AnswerPacer::send_now(Lane& lane, Send send) {
  SharedBytes bytes = send(true);
  lane.bytes += bytes.size();
  bytes_.add(bytes.size());
  lane.sent.push_back(std::move(bytes));
}

void AnswerPacer::look_later() {
  if (lanes_.empty() || lifetime_.ended() || std::exchange(will_look_, true)) return;
  context_.after(kPaceLookNs, if_alive(lifetime_, [this] { look(); }));
}

void AnswerPacer::look() {
  will_look_ = false;
  // What is stuck on the way to a frozen node must not hold up the answers for others.
  for (auto& [node, each] : lanes_) {
    const bool is_silent = context_.peers.is_silent(node);
    std::erase_if(each.sent, [this, &lane = each, is_silent](const SharedBytes& bytes) {
      if (!bytes.sole_owner() && !is_silent) return false;
      MR_ASSERT(lane.bytes >= bytes.size());
      MR_ASSERT(bytes_.value() >= lane.bytes);
      lane.bytes -= bytes.size();
      bytes_.subtract(bytes.size());
      return true;
    });
  }
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto at = next++;
    Lane& lane = lanes_[at->to];
    const bool is_silent = context_.peers.is_silent(at->to);
    if (!is_silent && !has_room(lane)) continue;
    Send send = std::move(at->send);
    waiting_.erase(at);
    MR_ASSERT(lane.waiting > 0);
    --lane.waiting;
    if (is_silent) {
      send(false);
    } else {
      send_now(lane, std::move(send));
    }
  }
  std::erase_if(lanes_, [](const auto& each) {
    return each.second.sent.empty() && each.second.waiting == 0;
  });
  look_later();
}

}  // namespace multiraft::keyspace
