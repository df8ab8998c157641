#include "cluster/lifecycle/join.h"

#include <algorithm>
#include <utility>

#include "base/cluster_version.h"
#include "base/coverage.h"
#include "base/feature.h"
#include "base/small_limits.h"
#include "cluster/common/ask.h"
#include "env/host_text.h"
#include "registry/lost_disks.h"

namespace multiraft::cluster {
namespace {

constexpr int64_t kCallTimeoutNs = 5 * env::kSecond;
constexpr int kHopsMax = 3;
constexpr size_t kInProgressMax = 64;
/// With this phrase, the releases from 0.1.0 on refuse a node that is too new for their cluster.
constexpr std::string_view kTooNewPhrase = "upgrade the cluster in smaller steps";
/// The releases from 0.3.0 on have this phrase in each refusal of a node that is too old.
constexpr std::string_view kTooOldPhrase = "the cluster is at version";

JoinAnswer try_again_later(std::string why) {
  return {JoinAnswer::Kind::kTryAgain, std::move(why)};
}
JoinAnswer join_refusal(std::string why) { return {JoinAnswer::Kind::kRefused, std::move(why)}; }

std::string disk_id(const StateDirId& uuid) { return std::to_string(uuid.low); }

/// True if asking again cannot help. All other errors may pass.
bool is_final(StatusCode code) {
  return code == StatusCode::kInvalidArgument || code == StatusCode::kConflict;
}

/// A node that knows the cluster has given up its replicas itself, so no disk can return.
bool may_be_unmounted(const JoinRequest& request) {
  return !request.cluster && !request.names_lost_disk;
}

JoinAnswer wait_for_disk(const registry::NodeRecord& node, const std::string& why) {
  JoinAnswer answer = try_again_later(
      "the replacement waits, because " + why +
      ". If the disk is only unmounted, mount it and restart the node. If it is permanently lost "
      "and the group does not recover, run multiraftctl unsafe recover --keep-nodes --lost " +
      to_string(node.id) + ". To replace the disk anyway, start with -replace_disk=" +
      disk_id(node.uuid) + " instead of -replace_lost_disk");
  answer.nodes = {{node.id, node.raft_address, node.uuid}};
  return answer;
}

}  // namespace

VersionRange versions_for_join(const VersionRange& supported) {
  return {std::clamp(kOldestPeerVersion, supported.min, supported.max), supported.max};
}

// -- The node that asks.

void Joiner::send(const JoinRequest& request) {
  ++attempts_;
  context_.call(next_, wire::RequestKind::kJoin, encode(request), kCallTimeoutNs,
                [this](Result<wire::Response> r) { answered(std::move(r)); });
}

void Joiner::answered(Result<wire::Response> response) {
  if (!response) {
    // All nodes may be started with the same list.
    const bool own_address = targets_.size() > 1 && transport::leads_back(response.status());
    if (is_final(response.status().code()) && !own_address) {
      return refused(response.status().code(), response.status().message());
    }
    return try_again(response.status().message());
  }
  if (response->code != StatusCode::kOk) {
    const std::string why(response->payload.view());
    return is_final(response->code) ? refused(response->code, why) : try_again(why);
  }
  Result<JoinAnswer> answer = decode_join_answer(response->payload);
  if (!answer) return refused(StatusCode::kInvalidArgument, answer.status().message());
  switch (answer->kind) {
    case JoinAnswer::Kind::kAccepted:
      if (answer->registry_replica.node() != request_.node || !answer->cluster) {
        return refused(StatusCode::kInternal, "the response was meant for another node");
      }
      if (request_.cluster && request_.cluster != answer->cluster) {
        return refused(StatusCode::kConflict,
                       "the node has begun to join another cluster: its -state_dir must be empty");
      }
      return accepted_(std::move(*answer));
    case JoinAnswer::Kind::kAskLeader:
      return follow(answer->leader_address);
    case JoinAnswer::Kind::kTryAgain:
      if (!answer->nodes.empty() && disk_id(answer->nodes.front().uuid) == replaced_disk_) {
        JoinRequest insisting = request_;
        insisting.replaces_lost_disk = insisting.names_lost_disk = true;
        return send(insisting);
      }
      return try_again(answer->text);
    case JoinAnswer::Kind::kRefused:
      if (answer->text.find(kTooNewPhrase) != std::string::npos) {
        return refused(StatusCode::kConflict, answer->text + ". " + upgrade_path());
      }
      // The cluster has passed the version that this node holds. The hold is relaxed one version at
      // a time, so that it stays in force if this node replaces the only one that had it.
      if (request_.versions.max < version_max_ &&
          answer->text.find(kTooOldPhrase) != std::string::npos) {
        ++request_.versions.max;
        return attempt();
      }
      return replace_if_named(*answer);
  }
}

/// The replacement gives the node's id another state directory, so the same flag cannot act again.
void Joiner::replace_if_named(const JoinAnswer& refusal) {
  if (replaced_disk_.empty() || refusal.nodes.empty()) {
    return refused(StatusCode::kConflict, refusal.text);
  }
  if (disk_id(refusal.nodes.front().uuid) != replaced_disk_) {
    return refused(StatusCode::kConflict,
                   "-replace_disk does not name the node's current disk, so check that this disk "
                   "is mounted: " +
                       refusal.text);
  }
  JoinRequest replacing = request_;
  replacing.replaces_lost_disk = true;
  send(replacing);
}

void Joiner::follow(const std::string& leader_address) {
  auto leader = env::Address::parse(leader_address);
  if (!leader || ++hops_ > kHopsMax) {
    return try_again(
        "followed too many redirects, or a malformed one: the leader of group 0 should be at \"" +
        leader_address + "\"");
  }
  next_ = *leader;
  attempt();
}

void Joiner::try_again(const std::string& why) {
  // Log the first attempts, then one in ten: it may take hours until the other node is started.
  if (attempts_ <= 5 || attempts_ % 10 == 0) {
    context_.log(raft::LogLevel::kInfo, "join through " + next_.to_string() + ", attempt " +
                                            std::to_string(attempts_) + ": " + why);
  }
  next_ = targets_[attempts_ % targets_.size()];
  hops_ = 0;
  context_.after(backoff_.next_ns(context_.random), [this] { attempt(); });
}

void Joiner::refused(StatusCode code, const std::string& why) {
  context_.listener.on_refused({code, "join through " + next_.to_string() + " refused: " + why});
}

// -- The node that answers.

void JoinServer::on_request(NodeId from, std::string_view payload, Respond respond) {
  const auto refuse = [&](std::string_view why) {
    respond(StatusCode::kInvalidArgument, SharedBytes::copy_of(why));
  };
  Result<JoinRequest> request = decode_join_request(payload);
  if (!request) return refuse(request.status().message());
  if (request->node != from)
    return refuse("the request names another node than the one that sent it");
  if (in_progress_ >= limit_of("joins", kInProgressMax)) {
    return respond(StatusCode::kOk, encode(try_again_later("too many nodes are joining at once")));
  }
  ++in_progress_;
  decide(*request, [this, respond = std::move(respond)](const JoinAnswer& answer) mutable {
    --in_progress_;
    respond(StatusCode::kOk, encode(answer));
  });
}

void JoinServer::decide(const JoinRequest& request, Answer answer) {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  if (request.cluster && !view->empty() && request.cluster != view->cluster()) {
    return answer(join_refusal("this is not the cluster that the node began to join"));
  }
  if (context_.registry_state.leader == raft::kNoReplica) {
    return answer(try_again_later("group 0 has no leader yet"));
  }
  if (!context_.leads_registry()) {
    const registry::NodeRecord* leader = view->node(context_.registry_state.leader.node());
    if (!leader) return answer(try_again_later("the leader of group 0 is not known yet"));
    return answer(
        {JoinAnswer::Kind::kAskLeader, "another node leads group 0", leader->raft_address});
  }
  if (is_too_old(request.versions, view->cluster_version())) {
    const std::string why = "node " + to_string(request.node) +
                            " is too old to join: the cluster is at version " +
                            std::to_string(view->cluster_version()) +
                            ", and has nodes of a newer release. Start the node with the version "
                            "of multiraft that node " +
                            to_string(context_.self) + " runs";
    context_.log(raft::LogLevel::kWarn, why);
    return answer(join_refusal(why));
  }
  const registry::NodeRecord* registered = view->node(request.node);
  if (registered && registered->uuid != request.uuid) {
    // A node that knows the cluster was a member with this id and has given up its replicas itself.
    // Any other node may have a mistyped id.
    if (!request.replaces_lost_disk && !request.cluster) {
      MR_COVERAGE("meta: takeover of a registered id without a word refused");
      JoinAnswer refused = join_refusal(
          "node id " + to_string(request.node) + " is registered for another state directory, at " +
          registered->raft_address +
          ". If that disk is permanently lost, start with -replace_disk=" +
          disk_id(registered->uuid) +
          " (or with -replace_lost_disk after -init); otherwise start with an unused id");
      refused.nodes = {{registered->id, registered->raft_address, registered->uuid}};
      return answer(refused);
    }
    return judge_predecessor(request, *registered, std::move(answer));
  }
  if (!registered) return check_address(request, std::move(answer));
  enter(request, {}, std::move(answer));
}

/// This is the rule of nodes::PeerVersions, which would refuse the node's connections once it was a
/// member. In versions_for_join(), only a newer release names this version as its lowest.
bool JoinServer::is_too_old(const VersionRange& versions, uint32_t cluster_version) const {
  if (versions.max < oldest_peer_version_) return true;
  const bool is_old_cluster = cluster_version != 0 && cluster_version < oldest_peer_version_;
  return is_old_cluster && versions.min < oldest_peer_version_;
}

/// If all nodes listen on the same port, the address ":8080" leads each node to itself. With such
/// an address in the registry, the node would hear from nobody. The same holds for such an address
/// of another machine, where nothing listens from here, unless a port is forwarded.
void JoinServer::check_address(const JoinRequest& request, Answer answer) {
  const auto address = env::Address::parse(request.raft_address);
  if (!address) return answer(join_refusal("\"" + request.raft_address + "\" is not an address"));
  // If there is no answer, the node may only be unreachable for the moment.
  auto probed = [this, request, is_local = !env::names_a_machine(address->host),
                 answer = std::move(answer)](const Result<wire::Response>& found) mutable {
    const bool leads_back = transport::leads_back(found.status());
    const bool leads_nowhere =
        is_local && found.status().message().find("Connection refused") != std::string::npos;
    if (!leads_back && !leads_nowhere) return enter(request, {}, std::move(answer));
    MR_COVERAGE("meta: address that leads back refused");
    answer(join_refusal(
        "node " + to_string(request.node) + " advertises the raft address " + request.raft_address +
        ", but from node " + to_string(context_.self) + " this address leads " +
        (leads_back ? "back to that node itself" : "to a closed port of its own machine") +
        ". Start the joining node with -advertise_raft=HOST:PORT and "
        "-advertise_api=HOST:PORT, addresses that the other nodes can reach"));
  };
  context_.call(*address, wire::RequestKind::kAdmin, encode(AdminRequest(IdentityProbe{})),
                context_.timing.election_ns, std::move(probed));
}

/// Another state directory is registered with this id. If that node is alive, the new one has a
/// wrong id; if not, it is the same node with a new disk. The leader decides this here, not while
/// the command is applied, because all replicas must reach the same result.
void JoinServer::judge_predecessor(const JoinRequest& request,
                                   const registry::NodeRecord& registered, Answer answer) {
  ask_node(context_, request.node, IdentityProbe{}, context_.timing.election_ns,
           [this, request, registered,
            answer = std::move(answer)](const Result<StateDirId>& uuid) mutable {
             if (!uuid || *uuid != registered.uuid) {
               return check_silence(request, registered, std::move(answer));
             }
             if (registered.state == registry::NodeState::kLeaving) {
               return answer(try_again_later("node " + to_string(request.node) +
                                             " is still leaving the cluster"));
             }
             answer(join_refusal("node id " + to_string(request.node) +
                                 " is in use by a live node at " + registered.raft_address));
           });
}

/// A node that was heard of a moment ago may only be slow to answer.
void JoinServer::check_silence(const JoinRequest& request, const registry::NodeRecord& registered,
                               Answer answer) {
  context_.replica_status(
      registry::kRegistryGroup, [this, request, registered, answer = std::move(answer)](
                                    const Result<host::ReplicaStatus>& status) mutable {
        const bool heard =
            !status ||
            std::any_of(status->raft.members.begin(), status->raft.members.end(),
                        [&](const raft::MemberProgress& member) {
                          return member.id.node() == request.node && member.recent_active;
                        });
        if (heard) {
          return answer(
              try_again_later("node " + to_string(request.node) + " was alive a moment ago"));
        }
        if (may_be_unmounted(request)) {
          const std::string why = registry::why_disk_is_needed(*context_.view(), request.node);
          if (!why.empty()) return answer(wait_for_disk(registered, why));
        }
        MR_COVERAGE("meta: wiped node registers again");
        context_.log(raft::LogLevel::kWarn, "node " + to_string(request.node) + " at " +
                                                request.raft_address +
                                                " replaces the node that was registered at " +
                                                registered.raft_address + ", whose disk is lost");
        enter(request, registered.uuid, std::move(answer));
      });
}

void JoinServer::enter(const JoinRequest& request, StateDirId replaces, Answer answer) {
  registry::RegisterNode command;
  command.node = request.node;
  command.uuid = request.uuid;
  command.replaces = replaces;
  command.raft_address = request.raft_address;
  command.api_address = request.api_address;
  command.initial_group = request.initial_group;
  // Every binary starts at any older cluster version, whatever versions_for_join() has said.
  command.versions = {kFirstClusterVersion, request.versions.max};
  // The registry repeats the leader's check, which two simultaneous replacements would both pass.
  command.keeps_majorities =
      !replaces.empty() && may_be_unmounted(request) &&
      has_feature(context_.view()->cluster_version(), Feature::kSafeReplacements);
  context_.propose(command, [this, answer = std::move(answer)](const Outcome& outcome) mutable {
    if (!outcome) return answer(try_again_later(outcome.status().message()));
    if (outcome->code == registry::RegistryCode::kOk) return answer(accepted(*outcome));
    if (outcome->code == registry::RegistryCode::kStaleDecision)
      return answer(try_again_later(outcome->text));
    answer(join_refusal(outcome->text));
  });
}

JoinAnswer JoinServer::accepted(const registry::RegistryOutcome& outcome) const {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  JoinAnswer answer;
  answer.kind = JoinAnswer::Kind::kAccepted;
  answer.cluster = view->cluster();
  answer.registry_replica = outcome.replica;
  answer.serial_floor = outcome.serial_floor;
  for (const registry::NodeRecord& node : view->nodes()) {
    answer.nodes.push_back({node.id, node.raft_address, node.uuid});
  }
  // The registry does not know which of the keys that an admin has revoked belong to nodes.
  for (const registry::Revocation& each : view->keys()->revoked) {
    answer.revoked_keys.push_back(each.fingerprint);
  }
  return answer;
}

}  // namespace multiraft::cluster
