#include "cluster/testing/fake_host.h"

#include <algorithm>

#include "base/assert.h"
#include "base/range_groups.h"
#include "raft/conf_change.h"

namespace multiraft::cluster::testing {
namespace {

constexpr int64_t kLatencyNs = env::kMillisecond;
constexpr int64_t kRequestTimeoutNs = 5 * env::kSecond;

template <class Done, class Answer>
void answer(env::Executor& executor, Done done, Answer value) {
  executor.post(
      [done = std::move(done), value = std::move(value)]() mutable { done(std::move(value)); });
}

}  // namespace

// -- Transport.

void FakeTransport::call(const transport::Callee& callee, wire::Request request, int64_t timeout_ns,
                         env::Executor& executor, Callback<void(Result<wire::Response>)> done) {
  FakeNode* to = cluster_.find(callee.address.to_string());
  if (to && callee.node && to->id != callee.node) to = nullptr;
  if (to == &node_) {
    answer(executor, std::move(done),
           Result<wire::Response>(
               Status(StatusCode::kConflict, "the address leads back to this node itself")));
    return;
  }
  if (to && to->up && to->host) {
    const ClusterId theirs = to->host->transport().cluster();
    const bool stranger = cluster_id_ != theirs;
    if (stranger && theirs && (cluster_id_ || request.kind != wire::RequestKind::kJoin)) {
      answer(executor, std::move(done),
             Result<wire::Response>(Status(StatusCode::kConflict, "belongs to another cluster")));
      return;
    }
  }
  carry(to, std::move(request), timeout_ns, executor, std::move(done));
}

void FakeTransport::carry(FakeNode* to, wire::Request request, int64_t timeout_ns,
                          env::Executor& executor, Callback<void(Result<wire::Response>)> done) {
  if (!to || !to->up || !to->connected || !node_.connected) {
    cluster_.post_to(node_, kLatencyNs, [&executor, done = std::move(done)]() mutable {
      answer(executor, std::move(done),
             Result<wire::Response>(Status(StatusCode::kUnavailable, "nobody answers there")));
    });
    return;
  }
  auto shared = std::make_shared<Callback<void(Result<wire::Response>)>>(std::move(done));
  auto finish = [shared, &executor](Result<wire::Response> result) {
    if (!*shared) return;
    answer(executor, std::exchange(*shared, nullptr), std::move(result));
  };
  cluster_.post_to(node_, timeout_ns,
                   [finish] { finish(Status(StatusCode::kUnknownOutcome, "no answer in time")); });
  // The node that asks may have ended before the answer arrives.
  auto& cluster = cluster_;
  auto& asker = node_;
  cluster_.post_to(
      *to, kLatencyNs,
      [&cluster, &asker, boot_count = asker.boot_count, to, request = std::move(request),
       finish]() mutable {
        to->controller->on_request(
            asker.id, std::move(request),
            [&cluster, &asker, boot_count, to, finish](StatusCode code, CallPayload payload) {
              if (!cluster.alive(asker.id, boot_count) || !to->connected || !asker.connected)
                return;
              cluster.post_to(asker, kLatencyNs, [finish, code, payload = std::move(payload)] {
                finish(wire::Response{0, code, payload.body, 0, payload.tags});
              });
            });
      });
}

void FakeHost::ask(NodeId to, wire::RequestKind kind, CallPayload payload, int64_t timeout_ns,
                   env::Executor& reply_on, Callback<void(Result<CallPayload>)> done) {
  FakeNode* target = nullptr;
  const auto address = transport_.addresses().find(to);
  if (address != transport_.addresses().end()) target = cluster_.find(address->second);
  // A handshake between members names both nodes and the cluster.
  if (target && (target->id != to || !target->host ||
                 target->host->transport().cluster() != transport_.cluster())) {
    target = nullptr;
  }
  wire::Request request;
  request.kind = kind;
  request.payload = std::move(payload.body);
  request.tags = std::move(payload.tags);
  transport_.carry(target, std::move(request), timeout_ns, reply_on,
                   [done = std::move(done)](Result<wire::Response> response) mutable {
                     if (!response) {
                       done(response.status());
                     } else if (response->code != StatusCode::kOk) {
                       done(Status(response->code, std::string(response->payload.view())));
                     } else {
                       done(CallPayload(response->payload, response->tags));
                     }
                   });
}

// -- Replicas.

bool FakeHost::is_silent(uint32_t, NodeId other) const {
  return cluster_.has_pulses && (!node_.connected || !cluster_.node(other.value).connected);
}

FakeHost::FakeHost(FakeCluster& cluster, FakeNode& node)
    : cluster_(cluster),
      node_(node),
      worker_(node.env->start_executor("worker-0")),
      transport_(cluster, node, node.identity->facts().cluster),
      disk_(*node.env, "unused", 0, NodeId(), {}) {
  for (auto& [group, stored] : node.log) {
    recovered_.emplace_back(group, stored.replica);
    if (group == registry::kRegistryGroup) replay(stored);
  }
}

void FakeHost::replay(StoredReplica& stored) {
  machine_ = std::move(*node_.registry->open(registry::kRegistryGroup));
  const FakeGroup& group = cluster_.groups_[registry::kRegistryGroup];
  for (LogIndex index(2); index <= stored.applied; ++index) {
    const FakeGroup::Entry& entry = group.entries[index.value - 2];
    apply(registry::kRegistryGroup, index, entry.command);
  }
}

void FakeHost::apply(GroupId group, LogIndex index, const SharedBytes& command) {
  last_result_ = {};
  if (group != registry::kRegistryGroup || command.empty()) return;
  const Command one{index, Term(1), command.view()};
  MR_ASSERT(
      machine_->apply(std::span(&one, 1), index, Term(1), std::span(&last_result_, 1)).is_ok());
  MR_ASSERT(node_.registry->commit(0).is_ok());
}

void FakeHost::create_replica(GroupId group, ReplicaId replica, const raft::Snapshot& log_start,
                              env::Executor& reply_on, Callback<void(Status)> done) {
  worker_->post([this, group, replica, log_start, &reply_on, done = std::move(done)]() mutable {
    if (node_.log.contains(group)) {
      answer(reply_on, std::move(done), Status(StatusCode::kAlreadyExists, "hosted already"));
      return;
    }
    if (!cluster_.created_.insert(replica).second) {
      cluster_.violate("replica " + to_string(replica) + " was created twice");
    }
    if (replica.node() != node_.id) cluster_.violate("a replica of another node was created");
    node_.log[group] = {replica, log_start, log_start.index};
    if (group == registry::kRegistryGroup)
      machine_ = std::move(*node_.registry->open(registry::kRegistryGroup));
    FakeGroup& model = cluster_.groups_[group];
    if (model.conf.empty()) model.conf = log_start.conf_state;
    answer(reply_on, std::move(done), Status::ok());
  });
}

void FakeHost::destroy_replica(GroupId group, ReplicaId replica, env::Executor& reply_on,
                               Callback<void(Status)> done) {
  worker_->post([this, group, replica, &reply_on, done = std::move(done)]() mutable {
    const auto found = node_.log.find(group);
    if (found != node_.log.end() && found->second.replica == replica) {
      const raft::ConfState& conf = cluster_.groups_[group].conf;
      const bool deleted = !node_.registry->view()->group(group);
      if (!deleted &&
          std::count(conf.voters.begin(), conf.voters.end(), replica) +
                  std::count(conf.voters_outgoing.begin(), conf.voters_outgoing.end(), replica) >
              0) {
        cluster_.violate("voter " + to_string(replica) + " was destroyed");
      }
      node_.log.erase(found);
      if (deleted) cluster_.replica_deleted(group);
    }
    answer(reply_on, std::move(done), Status::ok());
  });
}

host::ReplicaStatus FakeHost::status_of(GroupId id, const StoredReplica& stored) {
  const FakeGroup& group = cluster_.groups_[id];
  host::ReplicaStatus status;
  status.group = id;
  status.last_index = group.last();
  status.is_installing = node_.is_installing;
  status.raft.id = stored.replica;
  status.raft.hard_state.term = group.term;
  status.raft.applied_index = stored.applied;
  status.raft.conf_state = group.conf;
  // A removed replica hears of no leader.
  const bool is_member =
      std::count(group.conf.voters.begin(), group.conf.voters.end(), stored.replica) +
          std::count(group.conf.voters_outgoing.begin(), group.conf.voters_outgoing.end(),
                     stored.replica) +
          std::count(group.conf.learners.begin(), group.conf.learners.end(), stored.replica) >
      0;
  if (is_member) status.raft.soft_state.leader = group.leader;
  if (!is_member || group.leader != stored.replica) return status;
  status.raft.soft_state.role = raft::Role::kLeader;
  status.change_pending = !group.split.empty();
  for (const auto* ids : {&group.conf.voters, &group.conf.learners}) {
    for (ReplicaId member : *ids) {
      raft::MemberProgress progress;
      progress.id = member;
      progress.recent_active = cluster_.seems_active(member, id);
      const FakeNode& node = cluster_.nodes_[member.node()];
      const auto at = node.log.find(id);
      if (at != node.log.end() && at->second.replica == member && at->second.applied) {
        progress.match_index = at->second.applied;
        progress.state = raft::ProgressState::kReplicate;
      }
      status.raft.members.push_back(progress);
    }
  }
  return status;
}

void FakeHost::status(GroupId group, env::Executor& reply_on,
                      Callback<void(Result<host::ReplicaStatus>)> done) {
  worker_->post([this, group, &reply_on, done = std::move(done)]() mutable {
    const auto found = node_.log.find(group);
    Result<host::ReplicaStatus> result =
        found == node_.log.end()
            ? Result<host::ReplicaStatus>(Status(StatusCode::kNotFound, "no replica"))
            : Result<host::ReplicaStatus>(status_of(group, found->second));
    answer(reply_on, std::move(done), std::move(result));
  });
}

void FakeHost::list(env::Executor& reply_on,
                    Callback<void(std::vector<host::ReplicaStatus>)> done) {
  worker_->post([this, &reply_on, done = std::move(done)]() mutable {
    std::vector<host::ReplicaStatus> all;
    for (const auto& [group, stored] : node_.log) all.push_back(status_of(group, stored));
    answer(reply_on, std::move(done), std::move(all));
  });
}

// -- Data.

void FakeHost::until(int64_t deadline_ns, std::shared_ptr<Retry> attempt, Task give_up) {
  if ((*attempt)()) return;
  if (cluster_.scheduler_.clock().now().ns >= deadline_ns) return give_up();
  cluster_.post_to(node_, 10 * kLatencyNs,
                   [this, deadline_ns, attempt, give_up = std::move(give_up)]() mutable {
                     until(deadline_ns, attempt, std::move(give_up));
                   });
}

void FakeHost::write(GroupId id, SharedBytes command, env::Executor& reply_on,
                     Callback<void(host::WriteResult)> done) {
  auto shared = std::make_shared<Callback<void(host::WriteResult)>>(std::move(done));
  auto fail = [shared, &reply_on](StatusCode code, const char* why) {
    host::WriteResult result;
    result.status = Status(code, why);
    answer(reply_on, std::move(*shared), std::move(result));
  };
  worker_->post([this, id, command = std::move(command), &reply_on, shared, fail] {
    if (!node_.log.contains(id)) return fail(StatusCode::kNotFound, "no replica");
    const int64_t deadline = cluster_.scheduler_.clock().now().ns + kRequestTimeoutNs;
    auto attempt = std::make_shared<Retry>([this, id, command, &reply_on, shared] {
      FakeGroup& group = cluster_.groups_[id];
      const auto own = node_.log.find(id);
      if (own == node_.log.end() || !cluster_.reachable(own->second.replica, id)) return false;
      // A node that is not a member hears of no leader.
      if (!group.leader || !cluster_.has_quorum(id, group)) return false;
      const ReplicaId replica = own->second.replica;
      if (group.left.contains(replica)) return false;
      if (id == registry::kRegistryGroup && cluster_.takes_command && !command.empty() &&
          !cluster_.takes_command(node_.id, *registry::decode_command(command.view()))) {
        return false;
      }
      FakeNode& leader = cluster_.nodes_[group.leader.node()];
      cluster_.append(id, {command, std::nullopt});
      host::WriteResult result;
      result.index = group.last();
      // The leader applies first; all replicas get its result.
      StoredReplica& stored = leader.log[id];
      cluster_.deliver_to(id, group, leader, stored);
      result.result = leader.host->last_result();
      if (is_range_group(id)) result.result = cluster_.ranges_.apply(id, command);
      answer(reply_on, std::move(*shared), std::move(result));
      return true;
    });
    until(deadline, attempt, [fail] { fail(StatusCode::kUnavailable, "no leader"); });
  });
}

void FakeHost::read(GroupId id, host::ReadMode, Callback<void(host::ReadPermit)> done) {
  auto shared = std::make_shared<Callback<void(host::ReadPermit)>>(std::move(done));
  worker_->post([this, id, shared] {
    const LogIndex wanted = cluster_.groups_[id].last();
    const int64_t deadline = cluster_.scheduler_.clock().now().ns + kRequestTimeoutNs;
    auto attempt = std::make_shared<Retry>([this, id, wanted, shared] {
      const FakeGroup& group = cluster_.groups_[id];
      const auto own = node_.log.find(id);
      if (own == node_.log.end() || !group.leader || !cluster_.has_quorum(id, group) ||
          !cluster_.reachable(own->second.replica, id) || own->second.applied < wanted) {
        return false;
      }
      if (id == registry::kRegistryGroup && cluster_.before_read_answer) {
        cluster_.before_read_answer(node_.id);
      }
      host::ReadPermit permit;
      if (is_range_group(id)) {
        permit.status = cluster_.range_reads;
        permit.state_machine = &cluster_.ranges_.state(id);
      }
      permit.applied_index = own->second.applied;
      permit.term = group.term;
      permit.leader = group.leader;
      (*shared)(permit);
      return true;
    });
    until(deadline, attempt, [shared] {
      host::ReadPermit permit;
      permit.status = Status(StatusCode::kUnavailable, "no leader");
      (*shared)(permit);
    });
  });
}

void FakeHost::propose_admin(GroupId id, Term term, SharedBytes command, env::Executor& reply_on,
                             Callback<void(host::WriteResult)> done) {
  worker_->post(
      [this, id, term, command = std::move(command), &reply_on, done = std::move(done)]() mutable {
        FakeGroup& group = cluster_.groups_[id];
        const auto own = node_.log.find(id);
        host::WriteResult result;
        if (own == node_.log.end() || group.leader != own->second.replica || group.term != term) {
          result.status = Status(StatusCode::kNotLeader, "not in that term");
        } else if (!group.split.empty()) {
          result.status = Status(StatusCode::kConflict, "another split is not applied");
        } else if (cluster_.splits_hang_) {
          group.split = std::move(command);
          result.status = Status(StatusCode::kUnknownOutcome, "not committed in time");
          return cluster_.post_to(node_, kRequestTimeoutNs,
                                  [&reply_on, done = std::move(done), result]() mutable {
                                    answer(reply_on, std::move(done), std::move(result));
                                  });
        } else {
          result.result = cluster_.split(id, command);
        }
        answer(reply_on, std::move(done), std::move(result));
      });
}

// -- Membership.

void FakeHost::change_membership(GroupId id, Term term, raft::ConfChange change,
                                 env::Executor& reply_on, Callback<void(Status)> done) {
  worker_->post(
      [this, id, term, change = std::move(change), &reply_on, done = std::move(done)]() mutable {
        if (cluster_.before_change) cluster_.before_change(id, change);
        FakeGroup& group = cluster_.groups_[id];
        const auto own = node_.log.find(id);
        if (own == node_.log.end() || group.leader != own->second.replica || group.term != term ||
            !cluster_.has_quorum(id, group)) {
          answer(reply_on, std::move(done), Status(StatusCode::kNotLeader, "not in that term"));
          return;
        }
        auto next = raft::next_conf_state(group.conf, change);
        if (!next) {
          answer(reply_on, std::move(done), next.status());
          return;
        }
        for (const raft::ConfChangeSingle& single : change.changes) {
          if (single.op == raft::ConfChangeOp::kRemove) {
            group.left.insert(single.replica);
          } else if (group.left.contains(single.replica)) {
            cluster_.violate("replica " + to_string(single.replica) + " came back into group " +
                             to_string(id));
          }
        }
        cluster_.append(id, {{}, *next});
        cluster_.deliver_to(id, group, node_, own->second);
        answer(reply_on, std::move(done), Status::ok());
      });
}

void FakeHost::barrier(GroupId id, env::Executor& reply_on, Callback<void(Status)> done) {
  worker_->post([this, id, &reply_on, done = std::move(done)]() mutable {
    const FakeGroup& group = cluster_.groups_[id];
    const auto own = node_.log.find(id);
    const bool leads = own != node_.log.end() && group.leader == own->second.replica &&
                       cluster_.has_quorum(id, group);
    answer(reply_on, std::move(done),
           leads ? Status::ok() : Status(StatusCode::kNotLeader, "does not lead"));
  });
}

void FakeHost::transfer_leadership(GroupId id, ReplicaId to) {
  worker_->post([this, id, to] {
    FakeGroup& group = cluster_.groups_[id];
    if (cluster_.reachable(to, id)) cluster_.set_leader(id, group, to);
  });
}

}  // namespace multiraft::cluster::testing
