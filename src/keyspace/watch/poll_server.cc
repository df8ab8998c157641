#include "keyspace/watch/poll_server.h"

#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/lifetime.h"
#include "base/tagged_fields.h"
#include "keyspace/watch/local_parts.h"
#include "keyspace/watch/poll_messages.h"

namespace multiraft::keyspace {
namespace {

Status session_has_ended() {
  return {StatusCode::kUnavailable, "the session of the watch has ended"};
}

}  // namespace

class PollServer::Session {
 public:
  Session(const WatchHub& hub, AnswerPacer& pacer, NodeId node, admission::Account account,
          std::shared_ptr<const MemoryCharge> charge, Task expire)
      : hub_(hub),
        pacer_(pacer),
        node_(node),
        charge_(std::move(charge)),
        expire_(std::move(expire)),
        parts_(hub, Caller::forwarded_by_node(std::move(account)), [this] { look_soon(); }) {}
  ~Session() {
    if (!hub_.is_stopped) hub_.executor.cancel(timer_);
  }

  bool is_next(const Poll& poll) const { return poll.sequence == sequence_ + 1; }

  void take(Poll poll, Done done) {
    MR_ASSERT(is_next(poll));
    if (waiting_) answer(CallPayload(encode_updates({})));
    unconfirmed_ = {};
    sequence_ = poll.sequence;
    bytes_max_ = poll.bytes_max;
    waiting_ = std::move(done);
    set_timer(kWaitNs, [this] { answer(CallPayload(encode_updates({}))); });
    for (const PartId id : poll.removed) parts_.remove(id);
    for (PartRequest& part : poll.added) parts_.add(std::move(part));
    for (const PartId id : poll.reported) parts_.report_position(id);
    look_soon();
  }

  /// Sends the latest positions before this node stops. The other node continues on members that
  /// may have restarted, and these lack the history from an older position.
  void report_positions() {
    parts_.report_positions();
    look();
  }

  void end() {
    if (waiting_) waiting_(session_has_ended());
  }

 private:
  /// Deferred, so that the updates of all parts that are woken in this turn share one response.
  void look_soon() {
    if (!waiting_ || std::exchange(will_look_, true)) return;
    hub_.executor.post(if_alive(lifetime_, [this] {
      will_look_ = false;
      look();
    }));
  }

  void look() {
    if (!waiting_ || is_paced_) return;
    // The parts do not return an update twice, so unsent ones must go out before more are read.
    if (updates_.parts.empty()) parts_.next(bytes_max_, updates_);
    if (updates_.parts.empty()) return;
    size_t bytes = 0;
    for (const PartUpdate& part : updates_.parts) {
      for (const kv::Change& change : part.changes)
        bytes += change.key.size() + change.value.size();
    }
    is_paced_ = true;
    pacer_.pace(node_, bytes, [this, watch = lifetime_.watch()](bool may_send) {
      return watch.ended() ? SharedBytes() : send_updates(may_send);
    });
  }

  SharedBytes send_updates(bool may_send) {
    MR_ASSERT(is_paced_);
    is_paced_ = false;
    // The poll has timed out while the updates waited for the pacer. They are kept for the next.
    if (!waiting_) return {};
    if (!may_send) {
      answer(session_has_ended());
      return {};
    }
    SharedBytes encoded = encode_updates(std::exchange(updates_, {}).parts);
    answer(CallPayload(encoded));
    if (encoded.size() >= AnswerPacer::kPacedBytesMin) {
      unconfirmed_ = encoded;
      set_timer(hub_.peers.time_limit_ns(kReceiptNs, 1), [this] {
        unconfirmed_ = {};
        expire_later();
      });
    }
    return encoded;
  }

  void answer(Result<CallPayload> result) {
    MR_ASSERT_MSG(waiting_ != nullptr, "a poll gets two responses");
    expire_later();
    std::exchange(waiting_, nullptr)(std::move(result));
  }

  void expire_later() {
    set_timer(kIdleNs, [this] { std::exchange(expire_, nullptr)(); });
  }

  void set_timer(int64_t ns, Task task) {
    if (hub_.is_stopped) return;
    if (timer_ != 0) hub_.executor.cancel(timer_);
    timer_ = hub_.after(ns, if_alive(lifetime_, std::move(task)));
  }

  const WatchHub& hub_;
  AnswerPacer& pacer_;
  const NodeId node_;  ///< The one that polls.
  const std::shared_ptr<const MemoryCharge> charge_;
  Task expire_;  ///< Destroys the session.
  LocalParts parts_;
  uint64_t sequence_ = 0;
  size_t bytes_max_ = 0;
  Done waiting_;
  WatchUpdates updates_;     ///< Read from the parts, and not sent yet.
  bool is_paced_ = false;    ///< They wait for the pacer.
  SharedBytes unconfirmed_;  ///< The pacer counts the last answer while it is here.
  bool will_look_ = false;
  env::TimerId timer_ = 0;
  Lifetime lifetime_;
};

PollServer::PollServer(const WatchHub& hub) : hub_(hub), pacer_(hub) {}
PollServer::~PollServer() = default;

void PollServer::serve(NodeId from, const CallPayload& request, Done done) {
  std::optional<Poll> poll = decode_poll(request.body.view());
  std::string tenant;
  if (!poll || !read_tagged(request.tags, CallTag::kWatchTenant, tenant) ||
      tenant.size() > admission::Tenant::kNameBytesMax) {
    return done(Status(StatusCode::kInvalidArgument, "the poll of a watch is malformed"));
  }
  const uint64_t id = poll->session;
  if (poll->sequence == 1 && !sessions_.contains(id) && !hub_.is_stopped) {
    const admission::Account account = hub_.accounts->for_peer({}, tenant);
    auto charge = charge_part(account, 0);
    if (!charge) return done(Status(StatusCode::kOverloaded, "there is no memory for a watch"));
    sessions_[id] =
        std::make_unique<Session>(hub_, pacer_, from, account, std::move(charge), [this, id] {
          MR_COVERAGE("watch: session expires");
          sessions_.erase(id);
        });
  }
  if (const auto found = sessions_.find(id); found != sessions_.end()) {
    // A poll only carries changes to the set of parts, so after a lost one the two nodes would
    // disagree. The session ends, and the other node reopens its parts at their positions.
    if (found->second->is_next(*poll))
      return found->second->take(std::move(*poll), std::move(done));
    sessions_.extract(found).mapped()->end();
  }
  done(session_has_ended());
}

void PollServer::stop() {
  pacer_.stop();  // First, so that the last answers set no timer.
  for (const auto& [id, session] : std::exchange(sessions_, {})) {
    session->report_positions();
    session->end();
  }
}

}  // namespace multiraft::keyspace
