#include "cluster/lifecycle/removal_watcher.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/feature.h"
#include "base/small_limits.h"
#include "base/sorted_ids.h"
#include "env/peer.h"
#include "registry/skipped_serials.h"

namespace multiraft::cluster {
namespace {

constexpr int kStraysWaitingMax = 64;
constexpr size_t kInquiriesMax = 64;
/// This many nodes with the same answer are enough in a cluster of any size.
constexpr size_t kWitnesses = 2;
constexpr size_t kToldMax = 4096;
constexpr int64_t kTellAgainNs = env::kSecond;
/// A learner does not notice by itself that it receives no messages any more.
constexpr uint64_t kLearnerAsksEveryTicks = 5;

}  // namespace

MembershipStatus verdict_on(const registry::RegistryView& view, GroupId group, ReplicaId replica) {
  // All replicas of a registered node are above its floor. Lower ones were on another disk.
  const registry::NodeRecord* node = view.node(replica.node());
  const bool is_on_known_disk = node && replica.serial() > node->serial_floor;
  const bool is_removed = view.is_removed(group, replica);
  if (group == registry::kRegistryGroup && view.precedes_restoration(replica)) {
    if (is_removed && is_on_known_disk && view.group(group)->member_on(node->id))
      return MembershipStatus::kSuperseded;
    // This includes a node whose join or new disk only the lost registry had recorded.
    if ((is_removed || registry::is_of_replaced_registry(view, replica)) &&
        has_feature(view.cluster_version(), Feature::kRecoveryRemovals)) {
      return MembershipStatus::kGivenUp;
    }
  }
  if (is_removed) {
    if (group == registry::kRegistryGroup)
      return node && !is_on_known_disk ? MembershipStatus::kReplaced : MembershipStatus::kRemoved;
    // A node destroys a replica that others call removed. If this may be the newest copy, the node
    // has to wait for its own registry, which tells it to set the copy aside or to leave it alone.
    return is_on_known_disk && !view.is_superseded(group, replica) ? MembershipStatus::kRemoved
                                                                   : MembershipStatus::kUnknown;
  }
  const registry::GroupRecord* record = view.group(group);
  return record && record->member(replica) ? MembershipStatus::kMember : MembershipStatus::kUnknown;
}

// -- This node.

void RemovalWatcher::start() {
  leader_seen_ = context_.now();
  tick();
}

void RemovalWatcher::tick() {
  if (gone_) return;
  ++ticks_;
  if (context_.registry_state.leader != raft::kNoReplica) leader_seen_ = context_.now();
  if (context_.leads_registry()) in_doubt_ = false;
  if (wants_to_know()) ask();
  const bool soon = leaving_ || !is_in_conf_;
  context_.after(soon ? 2 * context_.timing.heartbeat_ns : context_.timing.election_ns,
                 [this] { tick(); });
}

bool RemovalWatcher::wants_to_know() {
  if (!context_.registry_replica || context_.leads_registry()) return false;
  if (leaving_ || !is_in_conf_ || in_doubt_) return true;
  if (context_.now() - leader_seen_ >= 2 * context_.timing.election_ns) return true;
  return learner_ && ticks_ % kLearnerAsksEveryTicks == 0;
}

void RemovalWatcher::on_registry(const registry::RegistryView& view) {
  const ReplicaId own = context_.registry_replica;
  if (!own || view.empty()) return;
  if (view.is_removed(registry::kRegistryGroup, own))
    return gone(verdict_on(view, registry::kRegistryGroup, own));
  const registry::MemberRecord* member = view.group(registry::kRegistryGroup)->member(own);
  learner_ = member && !member->voter;
  const bool leaving = member && member->leaving;
  if (leaving && !std::exchange(leaving_, leaving)) {
    context_.log(raft::LogLevel::kInfo, "this node is leaving the cluster");
    context_.after(2 * context_.timing.heartbeat_ns, [this] { ask(); });
  }
}

void RemovalWatcher::on_registry_conf(const raft::ConfState& conf) {
  const ReplicaId own = context_.registry_replica;
  if (!own || conf.empty()) return;
  is_in_conf_ = contains(conf.voters, own) || contains(conf.voters_outgoing, own) ||
                contains(conf.learners, own);
  // The configuration is from before this replica was added, or from after it was removed. Even
  // then it may still be needed, until the others know durably of the removal and say so (trap 26).
  if (!is_in_conf_) ask();
}

void RemovalWatcher::on_notice(GroupId group, ReplicaId replica) {
  if (group == registry::kRegistryGroup && replica != context_.registry_replica) return;
  MR_COVERAGE("meta: notice of a removal is verified");
  inquire(group, replica);
}

void RemovalWatcher::ask() { inquire(registry::kRegistryGroup, context_.registry_replica); }

void RemovalWatcher::inquire(GroupId group, ReplicaId replica) {
  if (gone_ || replica == raft::kNoReplica ||
      asking_.size() >= limit_of("inquiries", kInquiriesMax))
    return;
  auto inquiry = std::make_shared<Inquiry>();
  inquiry->group = group;
  inquiry->replica = replica;
  inquiry->nodes = addresses_.other_ids();
  if (inquiry->nodes.empty() || !asking_.insert(replica.value).second) return;
  // Do not always start with the same node.
  const auto first = inquiry->nodes.begin() +
                     static_cast<std::ptrdiff_t>(context_.random.below(inquiry->nodes.size()));
  std::rotate(inquiry->nodes.begin(), first, inquiry->nodes.end());
  next_question(std::move(inquiry));
}

void RemovalWatcher::next_question(std::shared_ptr<Inquiry> inquiry) {
  const size_t nodes = inquiry->nodes.size();
  // One node that calls this node's certificate revoked is enough. It may be the only survivor of a
  // recovery, and the nodes that were given up with this one would contradict it forever.
  const bool is_revoked = inquiry->removed > 0 && inquiry->verdict == MembershipStatus::kUnknown;
  const bool enough = is_revoked || inquiry->removed >= kWitnesses || inquiry->removed > nodes / 2;
  // Nodes that do not answer cannot contradict. Those that say "member" may have an older registry.
  // If answers differ, the removal is not believed yet, but the question is repeated later.
  if (inquiry->next == nodes || enough) {
    asking_.erase(inquiry->replica.value);
    if (enough || (inquiry->removed > 0 && inquiry->member == 0)) return end(*inquiry);
    return weigh_doubt(*inquiry);
  }
  const NodeId node = inquiry->nodes[inquiry->next++];
  const MembershipCheck check{inquiry->group, inquiry->replica};
  addresses_.ask(
      node, check, 2 * context_.timing.election_ns,
      [this, inquiry = std::move(inquiry)](const Result<MembershipStatus>& verdict) mutable {
        answered(std::move(inquiry), verdict);
      });
}

void RemovalWatcher::answered(std::shared_ptr<Inquiry> inquiry,
                              const Result<MembershipStatus>& verdict) {
  if (verdict && *verdict == MembershipStatus::kSuperseded) {
    // One such answer is enough: only an operator can have group 0 created again, and nodes that
    // have not heard of it can only repeat the old state.
    asking_.erase(inquiry->replica.value);
    if (inquiry->group == registry::kRegistryGroup && inquiry->replica == context_.registry_replica)
      superseded_();
    return;
  }
  if (verdict && *verdict == MembershipStatus::kGivenUp) {
    // Likewise: the nodes that were given up with this one would contradict for ever.
    asking_.erase(inquiry->replica.value);
    if (inquiry->replica == context_.registry_replica) gone(*verdict);
    return;
  }
  if (verdict && *verdict >= MembershipStatus::kRemoved) {
    ++inquiry->removed;
    inquiry->verdict = std::max(inquiry->verdict, *verdict);
  } else if (verdict && *verdict == MembershipStatus::kMember) {
    ++inquiry->member;
  } else if (inquiry->group == registry::kRegistryGroup &&
             env::is_revoked_by_peer(verdict.status())) {
    ++inquiry->removed;
  }
  next_question(std::move(inquiry));
}

void RemovalWatcher::weigh_doubt(const Inquiry& inquiry) {
  if (inquiry.group != registry::kRegistryGroup) return;
  if (inquiry.removed == 0) {
    in_doubt_ = false;
    return;
  }
  context_.read_barrier([this](const Status& status) { in_doubt_ = !status.is_ok(); });
}

MembershipStatus RemovalWatcher::testify(GroupId group, ReplicaId replica) const {
  const MembershipStatus verdict = verdict_on(*context_.view(), group, replica);
  return verdict == MembershipStatus::kMember && (in_doubt_ || gone_) ? MembershipStatus::kUnknown
                                                                      : verdict;
}

void RemovalWatcher::end(const Inquiry& inquiry) {
  if (inquiry.group != registry::kRegistryGroup)
    return replica_removed_(inquiry.group, inquiry.replica);
  if (inquiry.verdict == MembershipStatus::kUnknown) return on_revoked();
  MR_COVERAGE("meta: node asked and learnt that it was removed");
  gone(inquiry.verdict);
}

/// A removal revokes the node's certificate, so the refusal may be all that the node ever learns.
/// But it may also have been given a wrong certificate. Unless it knows that it was leaving, it
/// therefore stops without giving up its state.
void RemovalWatcher::on_revoked() {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const registry::NodeRecord* self = view->node(context_.self);
  if (leaving_ || (self && self->state == registry::NodeState::kLeaving)) {
    return gone(MembershipStatus::kRemoved);
  }
  if (std::exchange(gone_, true)) return;
  context_.listener.on_refused(
      {StatusCode::kInvalidArgument,
       "the cluster has revoked this node's certificate, probably because the node was removed, or "
       "the cluster was recovered without it. If multiraftctl node list still shows it, give it a "
       "new key and certificate. After a recovery, its state directory may have newer writes, "
       "which -force_new_cluster makes readable"});
}

void RemovalWatcher::gone(MembershipStatus verdict) {
  if (std::exchange(gone_, true)) return;
  if (verdict == MembershipStatus::kGivenUp) {
    context_.log(raft::LogLevel::kWarn,
                 "the cluster was recovered without this node. Its state directory may have newer "
                 "writes, which -force_new_cluster makes readable. To join again, start the node "
                 "with -join and an empty state directory");
  } else if (verdict != MembershipStatus::kReplaced) {
    context_.log(raft::LogLevel::kInfo, "this node was removed from the cluster");
  }
  removed_(verdict);
}

// -- Others.

void RemovalNotices::on_stray(GroupId group, NodeId node, ReplicaId from) {
  // Limits the number of tasks during a flood of such messages, which are repeated anyway.
  if (std::cmp_greater_equal(waiting_.fetch_add(1, std::memory_order_relaxed),
                             limit_of("strays", kStraysWaitingMax))) {
    waiting_.fetch_sub(1, std::memory_order_relaxed);
    return;
  }
  context_.post([this, group, node, from] {
    waiting_.fetch_sub(1, std::memory_order_relaxed);
    consider(group, node, from);
  });
}

void RemovalNotices::consider(GroupId group, NodeId node, ReplicaId replica) {
  if (replica.node() != node) return;
  if (verdict_on(*context_.view(), group, replica) >= MembershipStatus::kRemoved) {
    send(group, node, replica);
  }
}

void RemovalNotices::on_registry_change(const registry::RegistryView& before,
                                        const registry::RegistryView& after) {
  const registry::GroupRecord* old_record = before.group(registry::kRegistryGroup);
  const registry::GroupRecord* new_record = after.group(registry::kRegistryGroup);
  if (!old_record || !new_record || old_record == new_record) return;
  for (const registry::MemberRecord& m : old_record->members) {
    if (!new_record->member(m.replica) && m.replica.node() != context_.self) {
      send(registry::kRegistryGroup, m.replica.node(), m.replica);
    }
  }
}

void RemovalNotices::send(GroupId group, NodeId node, ReplicaId replica) {
  const env::MonotonicTime now = context_.now();
  if (told_.size() >= limit_of("notified strays", kToldMax)) told_.clear();
  auto [entry, first] = told_.try_emplace(replica.value, now);
  if (!first && now - entry->second < kTellAgainNs) return;
  entry->second = now;
  ask_node(context_, node, RemovedNotice{group, replica}, context_.timing.election_ns,
           [](const AnswerTo<RemovedNotice>&) {});
}

}  // namespace multiraft::cluster
