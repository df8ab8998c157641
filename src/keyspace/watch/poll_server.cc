#include "keyspace/watch/poll_server.h"

#include <utility>

#include "base/coverage.h"
#include "base/lifetime.h"
#include "keyspace/watch/local_parts.h"
#include "keyspace/watch/poll_messages.h"

namespace multiraft::keyspace {

class PollServer::Session {
 public:
  Session(const WatchHub& hub, std::shared_ptr<const MemoryCharge> charge, Task expire)
      : hub_(hub),
        charge_(std::move(charge)),
        expire_(std::move(expire)),
        parts_(hub, Caller{.forwarded = true}, [this] { look_soon(); }) {}
  ~Session() {
    if (!hub_.is_stopped) hub_.executor.cancel(timer_);
  }

  bool is_next(const Poll& poll) const { return poll.sequence == sequence_ + 1; }

  void take(Poll poll, Done done) {
    if (waiting_) answer({});
    sequence_ = poll.sequence;
    bytes_max_ = poll.bytes_max;
    waiting_ = std::move(done);
    set_timer(kWaitNs, [this] { answer({}); });
    for (const PartId id : poll.removed) parts_.remove(id);
    for (PartRequest& part : poll.added) parts_.add(std::move(part));
    look_soon();
  }

  /// The other node continues on members that may have restarted, and lack older history.
  void report_positions() {
    if (!waiting_) return;
    News news;
    parts_.report_positions();
    parts_.next(bytes_max_, news);
    if (!news.parts.empty()) std::exchange(waiting_, nullptr)(encode_news(news.parts));
  }

  void end() {
    if (waiting_) waiting_(Status(StatusCode::kUnavailable, "the session of the watch has ended"));
  }

 private:
  /// Later, so that the news of all parts that this turn wakes share one answer.
  void look_soon() {
    if (!waiting_ || std::exchange(will_look_, true)) return;
    hub_.executor.post(if_alive(lifetime_, [this] {
      will_look_ = false;
      News news;
      if (waiting_) parts_.next(bytes_max_, news);
      if (!news.parts.empty()) answer(news);
    }));
  }

  void answer(const News& news) {
    set_timer(kIdleNs, [this] { std::exchange(expire_, nullptr)(); });
    std::exchange(waiting_, nullptr)(encode_news(news.parts));
  }

  void set_timer(int64_t ns, Task task) {
    if (timer_ != 0) hub_.executor.cancel(timer_);
    timer_ = hub_.after(ns, if_alive(lifetime_, std::move(task)));
  }

  const WatchHub& hub_;
  const std::shared_ptr<const MemoryCharge> charge_;
  Task expire_;  ///< Destroys the session.
  LocalParts parts_;
  uint64_t sequence_ = 0;
  size_t bytes_max_ = 0;
  Done waiting_;
  bool will_look_ = false;
  env::TimerId timer_ = 0;
  Lifetime lifetime_;
};

PollServer::PollServer(const WatchHub& hub) : hub_(hub) {}
PollServer::~PollServer() = default;

void PollServer::serve(const SharedBytes& request, Done done) {
  std::optional<Poll> poll = decode_poll(request.view());
  if (!poll) return done(Status(StatusCode::kInvalidArgument, "the poll of a watch is malformed"));
  const uint64_t id = poll->session;
  if (poll->sequence == 1 && !sessions_.contains(id) && !hub_.is_stopped) {
    auto charge = hub_.charge_part(0);
    if (!charge) return done(Status(StatusCode::kOverloaded, "there is no memory for a watch"));
    sessions_[id] = std::make_unique<Session>(hub_, std::move(charge), [this, id] {
      MR_COVERAGE("watch: session expires");
      sessions_.erase(id);
    });
  }
  if (const auto found = sessions_.find(id); found != sessions_.end()) {
    // After a lost poll the two nodes would disagree about the parts.
    if (found->second->is_next(*poll))
      return found->second->take(std::move(*poll), std::move(done));
    sessions_.extract(found).mapped()->end();
  }
  done(Status(StatusCode::kUnavailable, "the session of the watch has ended"));
}

void PollServer::stop() {
  for (const auto& [id, session] : std::exchange(sessions_, {})) {
    session->report_positions();
    session->end();
  }
}

}  // namespace multiraft::keyspace
