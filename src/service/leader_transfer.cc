#include "service/leader_transfer.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/sorted_ids.h"
#include "cluster/members/leader_fitness.h"

namespace multiraft::service {
namespace {

constexpr int64_t kTimeoutNs = 5 * env::kSecond;
/// How long a voter has to show that it is fit. The leader forgets who was active at each check of
/// its quorum, so a healthy voter looks silent until it answers the next heartbeat.
constexpr int64_t kChoiceNs = 2 * env::kSecond;
constexpr int64_t kTransferLookNs = 10 * env::kMillisecond;
/// Entries that the next leader may lack: they are sent during the transfer.
constexpr uint64_t kBehindMax = 10'000;

/// Kept alive by pending callbacks.
class Transfer final : public std::enable_shared_from_this<Transfer> {
 public:
  Transfer(host::NodeHost& host, env::Executor& executor, env::Clock& clock,
           std::shared_ptr<const registry::RegistryView> registry, GroupId group, NodeId to,
           Callback<void(TransferResult)> done)
      : host_(host),
        executor_(executor),
        clock_(clock),
        registry_(std::move(registry)),
        group_(group),
        to_(to),
        deadline_(clock.now() + host.time_limit_ns(kChoiceNs, 2)),
        done_(std::move(done)) {}

  void look() {
    host_.status(group_, executor_, [self = shared_from_this()](const auto& status) {
      if (!status) return self->done_({status.status(), NodeId()});
      self->step(*status);
    });
  }

 private:
  void step(const host::ReplicaStatus& status) {
    const raft::RaftStatus& raft = status.raft;
    const NodeId leader = raft.soft_state.leader.node();
    if (target_) {
      if (leader == target_.node()) return done_({Status::ok(), leader});
      if (clock_.now() < deadline_) return look_later();
      return done_({Status(StatusCode::kUnknownOutcome,
                           "the member has not taken over in time, but still may"),
                    leader});
    }
    if (to_ && leader == to_) return done_({Status::ok(), leader});
    if (raft.soft_state.role != raft::Role::kLeader) {
      return done_({Status(StatusCode::kNotLeader, "another node leads the group"), leader});
    }
    if (to_ && cluster::is_drained(*registry_, to_)) {
      return done_({Status(StatusCode::kConflict,
                           "node " + to_string(to_) +
                               " is drained or leaving, and takes no leaderships: end that first, "
                               "or choose another node"),
                    leader});
    }
    target_ = choose(status);
    if (!target_) {
      if (has_candidate(raft) && clock_.now() < deadline_) return look_later();
      return done_(
          {Status(StatusCode::kConflict,
                  to_ ? "node " + to_string(to_) +
                            " is not a voter of the group, is unreachable, or is too far behind"
                      : "no other voter that may lead has caught up"),
           leader});
    }
    deadline_ = clock_.now() + host_.time_limit_ns(kTimeoutNs, 4);
    host_.transfer_leadership(group_, target_);
    look_later();
  }

  bool is_candidate(const raft::RaftStatus& raft, ReplicaId id) const {
    return (to_ ? id.node() == to_ : id != raft.id) && contains(raft.conf_state.voters, id) &&
           !cluster::is_drained(*registry_, id.node());
  }

  bool has_candidate(const raft::RaftStatus& raft) const {
    return std::any_of(raft.members.begin(), raft.members.end(),
                       [&](const auto& member) { return is_candidate(raft, member.id); });
  }

  ReplicaId choose(const host::ReplicaStatus& status) const {
    const raft::RaftStatus& raft = status.raft;
    ReplicaId best;
    LogIndex best_match;
    for (const raft::MemberProgress& member : raft.members) {
      if (!is_candidate(raft, member.id) || !member.recent_active) continue;
      if (member.match_index + kBehindMax < status.last_index) continue;
      if (best && member.match_index <= best_match) continue;
      best = member.id;
      best_match = member.match_index;
    }
    return best;
  }

  void look_later() {
    executor_.run_at(clock_.now() + kTransferLookNs, [self = shared_from_this()] { self->look(); });
  }

  host::NodeHost& host_;
  env::Executor& executor_;
  env::Clock& clock_;
  const std::shared_ptr<const registry::RegistryView> registry_;
  const GroupId group_;
  const NodeId to_;
  env::MonotonicTime deadline_;  ///< First for the choice of the target, then for the transfer.
  Callback<void(TransferResult)> done_;
  ReplicaId target_;  ///< Set when it was told to take over.
};

}  // namespace

void transfer_leadership(host::NodeHost& host, env::Executor& executor, env::Clock& clock,
                         std::shared_ptr<const registry::RegistryView> registry, GroupId group,
                         NodeId to, Callback<void(TransferResult)> done) {
  std::make_shared<Transfer>(host, executor, clock, std::move(registry), group, to, std::move(done))
      ->look();
}

}  // namespace multiraft::service
