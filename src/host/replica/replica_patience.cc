// Ends the requests whose clients do not want to wait for the whole request timeout (patience.h).

#include <algorithm>
#include <string>

#include "host/replica/replica.h"

namespace multiraft::host {

/// The core learns of a change before handle_soft_state() has noted its time.
bool Replica::is_leaderless() const {
  return known_leader() == raft::kNoReplica && core_->leader() == raft::kNoReplica;
}

env::MonotonicTime Replica::gives_up_at(const Patience& patience, bool is_proposed) const {
  if (patience.leader_wait_ns == Patience::kForever || !is_leaderless()) return patience.deadline;
  // Giving up leaves the outcome of a proposed write unknown, and the next leader usually commits
  // it. So such a write also waits for an election.
  return patience.ends_without_leader(leaderless_since_ +
                                      (is_proposed ? services_.options().election_ns : 0));
}

env::MonotonicTime Replica::next_give_up() const {
  env::MonotonicTime next = Patience::kNever;
  for (const PendingWrite& write : writes_.all_waiting()) {
    next = std::min(next, gives_up_at(write.patience));
  }
  for (const PendingWrite& write : writes_.all_proposed()) {
    next = std::min(next, gives_up_at(write.patience, /*is_proposed=*/true));
  }
  reads_.for_each(
      [&](const PendingRead& read) { next = std::min(next, gives_up_at(read.patience)); });
  return next;
}

void Replica::expire_impatient_at(env::MonotonicTime time) {
  if (time == Patience::kNever) return;
  const env::MonotonicTime now = services_.now();
  if (!alarm_.set(time, now, services_.options().heartbeat_ns)) return;
  services_.run_later(id(), replica(), std::max<int64_t>(time - now, 0), [time](Replica& self) {
    if (self.alarm_.ring(time)) self.expire_impatient();
  });
}

void Replica::expire_impatient() {
  const env::MonotonicTime now = services_.now();
  const env::MonotonicTime next = next_give_up();
  if (next > now) return expire_impatient_at(next);
  const Status why(StatusCode::kUnavailable,
                   is_leaderless() && !stalled()
                       ? "group " + to_string(id()) + std::string(kLeaderlessText)
                       : no_leader_text());
  const auto is_late = [&](const auto& request) { return gives_up_at(request.patience) <= now; };
  for (PendingWrite& write : writes_.take_waiting_if(is_late)) {
    write.done(WriteResult::failure(why, core_->leader()));
  }
  writes_.give_up_proposed_if([&](const PendingWrite& write) {
    return gives_up_at(write.patience, /*is_proposed=*/true) <= now;
  });
  fail_reads(reads_.take_matching(is_late), why);
  expire_impatient_at(std::max(next_give_up(), now + Alarm::kIntervalNsMin));
}

}  // namespace multiraft::host
