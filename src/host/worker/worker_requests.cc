// Requests of the host to its workers (node_host.h).

#include <utility>

#include "host/default_tenant.h"
#include "host/worker/worker.h"
#include "raft/entry_checksum.h"

namespace multiraft::host {
namespace {

/// How often compact() checks whether the state is durable.
constexpr int64_t kCompactAgainNs = 20 * env::kMillisecond;
/// A flush takes some ms, and clients of a frozen range wait for it.
constexpr int64_t kPersistAgainNs = 2 * env::kMillisecond;

Status no_replica(StatusCode code) { return {code, "this node has no replica of the group"}; }

}  // namespace

void Worker::write(const Patience& patience, GroupId group, SharedBytes command, uint32_t checksum,
                   Callback<void(WriteResult)> done) {
  if (!is_unborn(group)) {
    return write_now(patience, group, std::move(command), checksum, std::move(done));
  }
  hold_until_born(group, [this, patience, group, command = std::move(command), checksum,
                          done = std::move(done)]() mutable {
    write_now(patience, group, std::move(command), checksum, std::move(done));
  });
}

void Worker::write_now(const Patience& patience, GroupId group, SharedBytes command,
                       uint32_t checksum, Callback<void(WriteResult)> done) {
  Replica* const replica = replicas_.find(group);
  if (!replica) {
    return answer(
        Answers::Write{std::move(done), WriteResult::failure(no_replica(StatusCode::kNotFound))});
  }
  ++counts_.sums.writes;
  PendingWrite write;
  write.command = std::move(command);
  write.checksum = checksum;
  write.deadline = now() + options().request_timeout_ns;
  write.patience = with_default_tenant(patience, group);
  write.done = [this, done = std::move(done)](WriteResult result) mutable {
    answer(Answers::Write{std::move(done), std::move(result)});
  };
  replica->write(std::move(write));
}

void Worker::read(const Patience& patience, GroupId group, ReadMode mode,
                  Callback<void(ReadPermit)> done, bool is_inspection) {
  if (!is_unborn(group)) return read_now(patience, group, mode, std::move(done), is_inspection);
  hold_until_born(group,
                  [this, patience, group, mode, is_inspection, done = std::move(done)]() mutable {
                    read_now(patience, group, mode, std::move(done), is_inspection);
                  });
}

void Worker::read_now(const Patience& patience, GroupId group, ReadMode mode,
                      Callback<void(ReadPermit)> done, bool is_inspection) {
  Replica* const replica = replicas_.find(group);
  if (!replica) {
    ReadPermit permit;
    permit.status = no_replica(StatusCode::kNotFound);
    return answer(Answers::Read{group, {}, std::move(permit), std::move(done)});
  }
  ++counts_.sums.reads;
  PendingRead read;
  read.is_inspection = is_inspection;
  read.patience = with_default_tenant(patience, group);
  read.deadline = now() + options().request_timeout_ns;
  read.done = [this, group, id = replica->replica(),
               done = std::move(done)](ReadPermit permit) mutable {
    answer(Answers::Read{group, id, std::move(permit), std::move(done)});
  };
  replica->read(mode, std::move(read));
}

void Worker::change_membership(GroupId group, Term term, raft::ConfChange change,
                               Callback<void(Status)> done) {
  Replica* const replica = replicas_.find(group);
  if (!replica) return done(no_replica(StatusCode::kNotLeader));
  replica->change_membership(term, std::move(change), std::move(done));
}

void Worker::propose_admin(GroupId group, Term term, SharedBytes command, uint32_t checksum,
                           Callback<void(WriteResult)> done) {
  Replica* const replica = replicas_.find(group);
  if (!replica) {
    return done(WriteResult::failure(no_replica(StatusCode::kNotLeader)));
  }
  PendingWrite write;
  write.command = std::move(command);
  write.checksum = checksum;
  write.deadline = now() + options().request_timeout_ns;
  write.forwarded = true;  // Propose here or refuse; never forward.
  write.done = std::move(done);
  replica->propose_admin(term, std::move(write));
}

void Worker::barrier(GroupId group, Callback<void(Status)> done) {
  Replica* const replica = replicas_.find(group);
  if (!replica) return done(no_replica(StatusCode::kNotLeader));
  PendingWrite write;
  write.checksum = raft::payload_checksum(raft::group_checksum_seed(group), {});
  write.deadline = now() + options().request_timeout_ns;
  write.forwarded = true;  // Propose here or refuse; never forward.
  write.done = [done = std::move(done)](WriteResult result) mutable {
    done(std::move(result.status));
  };
  replica->write(std::move(write));
}

void Worker::transfer_leadership(GroupId group, ReplicaId to) {
  // A node whose pulses have stopped could win the election, but would be sent no requests.
  if (is_silent(to.node()) && node_.pulses.heard().contains(to.node())) return;
  if (Replica* const replica = replicas_.find(group)) replica->transfer_leadership(to);
}

Result<ReplicaStatus> Worker::status(GroupId group) const {
  const Replica* const replica = replicas_.find(group);
  if (!replica) return no_replica(StatusCode::kNotFound);
  return replica->status();
}

std::optional<ReplicaGlance> Worker::glance(GroupId group) const {
  Replica* const replica = replicas_.find(group);
  return replica ? replica->glance() : std::nullopt;
}

void Worker::resume_writes(GroupId group) {
  if (Replica* const replica = replicas_.find(group)) replica->resume_writes();
}

Result<std::vector<raft::Entry>> Worker::unapplied_entries(GroupId group) const {
  const Replica* const replica = replicas_.find(group);
  if (!replica) return no_replica(StatusCode::kNotFound);
  return replica->unapplied_entries();
}

void Worker::compact(GroupId group, LogIndex through, env::MonotonicTime deadline,
                     Callback<void(Result<LogIndex>)> done) {
  Replica* const replica = replicas_.find(group);
  if (!replica) return done(no_replica(StatusCode::kNotFound));
  if (!through) through = replica->status().raft.applied_index;
  replica->cut_for_space();
  if (replica->status().first_index > through) return done(through);
  if (now() >= deadline) {
    return done(Status(StatusCode::kUnavailable,
                       "the log was not shortened: the state could not be stored durably in time, "
                       "or a member that is catching up still needs the log"));
  }
  executor_.run_at(now() + kCompactAgainNs, [this, watch = lifetime_.watch(), group, through,
                                             deadline, done = std::move(done)]() mutable {
    if (!watch.ended()) return compact(group, through, deadline, std::move(done));
    done(Status(StatusCode::kCancelled, "this node is shutting down"));
  });
}

void Worker::persist(GroupId group, LogIndex through, env::MonotonicTime deadline,
                     Callback<void(Status)> done) {
  Replica* const replica = replicas_.find(group);
  if (!replica) return done(no_replica(StatusCode::kNotFound));
  if (!through) through = replica->state_machine().applied_index();
  if (replica->persist(through)) return done(Status::ok());
  if (now() >= deadline) {
    return done(Status(StatusCode::kUnavailable, "the state could not be stored durably in time"));
  }
  executor_.run_at(now() + kPersistAgainNs, [this, watch = lifetime_.watch(), group, through,
                                             deadline, done = std::move(done)]() mutable {
    if (!watch.ended()) return persist(group, through, deadline, std::move(done));
    done(Status(StatusCode::kCancelled, "this node is shutting down"));
  });
}

void Worker::list(std::vector<ReplicaStatus>& out) const {
  for (const Replica* replica : replicas_.in_order()) out.push_back(replica->status());
}

size_t Worker::transfer_leadership_away() {
  // More transfers at once would keep the other nodes too busy to complete any of them.
  constexpr size_t kTransfersMax = 1'024;
  size_t busy = 0;
  size_t transfers = 0;
  for (Replica* replica : replicas_.in_order()) {
    const bool leads = replica->core().role() == raft::Role::kLeader;
    const bool must_wait = leads && transfers >= kTransfersMax && !replica->needs_every_tick();
    if (!must_wait && replica->transfer_leadership_away()) continue;
    ++busy;
    if (leads && !must_wait && replica->core().status().transfer_target != raft::kNoReplica)
      ++transfers;
  }
  return busy;
}

void Worker::ask(PeerPatience patience, NodeId node, wire::RequestKind kind, CallPayload payload,
                 int64_t timeout_ns, Callback<void(Result<CallPayload>)> done) {
  const env::MonotonicTime deadline = now() + timeout_ns;
  const bool is_punctual = patience.timeout_ms != 0;
  const uint64_t id = requests_.add_request(node, deadline, std::move(done), is_punctual);
  if (is_punctual) end_requests_at(deadline);
  wire::Request request;
  request.timeout_ms = patience.timeout_ms;
  request.leader_wait_ms = patience.leader_wait_ms;
  request.id = id;
  request.kind = kind;
  request.payload = std::move(payload.body);
  request.tags = std::move(payload.tags);
  const Result<RequestTable::Route> route = links_.send(node, std::move(request));
  if (!route) return requests_.refused(id, route.status());
  requests_.queued(id, *route);
  schedule_.turn_soon();
}

HostStats Worker::stats() {
  HostStats stats = counts_.sums;
  stats.worker_pause_ns_max = counts_.pauses.max(now());
  replicas_.count(options().identity.node, stats);
  lanes_.count(stats);
  log_trimmer_.count(stats);
  stats.writes_waiting = admission_.load().writes;
  stats.write_bytes_waiting = admission_.load().write_bytes;
  stats.reads_waiting = admission_.load().reads;
  stats.replicas_to_upgrade = replicas_to_upgrade();
  stats.checksum_failures = arrival_.failures();
  stats.disk_stalls = disk_.stalls();
  stats.disk_stalled_ns = disk_.stalled_ns();
  if (log_ && index_ < options().logs) stats.log = log_->stats();
  return stats;
}

}  // namespace multiraft::host
