#pragma once
// How a node joins the cluster: the side that asks, and the side that answers.

#include <cstdint>
#include <vector>

#include "base/call_payload.h"
#include "cluster/common/messages.h"
#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// The versions that a node names when it asks to join. They start at kOldestPeerVersion, so that a
/// leader of an older release refuses the node if the cluster is below that version. The node could
/// not connect to the members of such a cluster after a restart.
VersionRange versions_for_join(const VersionRange& supported);

/// Asks until there is an answer: first the address of -join and other known nodes in turn, then
/// the leader that they name. On the controller's executor.
class Joiner {
 public:
  /// Needs at least one target. Ends with one call of `accepted`, or of the listener's
  /// on_refused(). For `replaced_disk`, see ControllerOptions. If a hold has lowered the
  /// versions of the request, they may grow up to `version_max`.
  Joiner(NodeContext& context, std::vector<env::Address> targets, JoinRequest request,
         std::string replaced_disk, uint32_t version_max, Callback<void(JoinAnswer)> accepted)
      : context_(context),
        targets_(std::move(targets)),
        next_(targets_.front()),
        request_(std::move(request)),
        replaced_disk_(std::move(replaced_disk)),
        version_max_(version_max),
        accepted_(std::move(accepted)),
        backoff_(100 * env::kMillisecond, env::kSecond) {}

  /// Call it once; further attempts follow by themselves.
  void attempt() { send(request_); }

 private:
  void send(const JoinRequest& request);
  void replace_if_named(const JoinAnswer& refusal);
  void answered(Result<wire::Response> response);
  void follow(const std::string& leader_address);
  void try_again(const std::string& why);
  void refused(StatusCode code, const std::string& why);

  NodeContext& context_;
  const std::vector<env::Address> targets_;
  env::Address next_;
  JoinRequest request_;
  const std::string replaced_disk_;
  const uint32_t version_max_;
  Callback<void(JoinAnswer)> accepted_;
  Backoff backoff_;
  uint64_t attempts_ = 0;
  int hops_ = 0;
};

/// Answers requests to join. On the controller's executor.
class JoinServer {
 public:
  JoinServer(NodeContext& context, const VersionRange& supported)
      : context_(context), oldest_peer_version_(versions_for_join(supported).min) {}

  using Respond = Callback<void(StatusCode, CallPayload)>;
  void on_request(NodeId from, std::string_view payload, Respond respond);

 private:
  using Answer = Callback<void(JoinAnswer)>;

  void decide(const JoinRequest& request, Answer answer);
  bool is_too_old(const VersionRange& versions, uint32_t cluster_version) const;
  void judge_predecessor(const JoinRequest& request, const registry::NodeRecord& registered,
                         Answer answer);
  void check_silence(const JoinRequest& request, const registry::NodeRecord& registered,
                     Answer answer);
  void check_address(const JoinRequest& request, Answer answer);
  void enter(const JoinRequest& request, StateDirId replaces, Answer answer);
  JoinAnswer accepted(const registry::RegistryOutcome& outcome) const;

  NodeContext& context_;
  const uint32_t oldest_peer_version_;
  size_t in_progress_ = 0;
};

}  // namespace multiraft::cluster
