#pragma once
// Changes of members, groups and nodes that operators request. Each is one command of the registry,
// which makes an operation of it (registry/operation.h). This class checks it, starts it and waits
// for it. If the caller stops waiting, the operation continues.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/common/node_context.h"
#include "cluster/members/admin_operations.h"
#include "registry/command.h"

namespace multiraft::cluster {

class GroupSealer;
class ReplicationView;

struct ChangeOptions {
  int64_t wait_ns = 0;  ///< Time to wait for the operation to end.
  /// Allow groups without a live majority afterwards. Never removes the last voter.
  bool force = false;
  std::optional<registry::Requester> requester = {};  ///< See NodeContext::propose_for().
};

/// The result for one group to be created.
struct NewGroupResult {
  registry::NewGroupOutcome outcome;
  bool has_leader = false;  ///< False: no leader was seen in time.
};

struct ChangeResult {
  /// Ok: the operation was started. kInvalidArgument, kNotFound, kConflict: refused. kUnavailable:
  /// not started. kUnknownOutcome: group 0 did not answer in time.
  Status status;
  /// More detail than the status: "would_lose_quorum", "change_in_progress". Static text.
  std::string_view reason = {};
  /// 0: there was nothing to do. With "change_in_progress": the operation that prevents this one.
  registry::OperationId operation = {};
  registry::OperationState state = registry::OperationState::kDone;  ///< kRunning: it continues.
  std::vector<NewGroupResult> groups = {};  ///< For CreateGroups, in the same order.
};

/// On the controller's executor. `done` must not call this object: it is meant to post the answer.
class ChangeRequests {
 public:
  using Done = Callback<void(ChangeResult)>;

  /// `leaders` waits for the leaders of new groups.
  ChangeRequests(NodeContext& context, AdminOperations& leaders, GroupSealer& sealer)
      : context_(context), leaders_(leaders), sealer_(sealer) {}

  /// Starts CreateGroups, DeleteGroup, ChangeMembers, RemoveNode, DrainNode, CancelOperation or a
  /// command of placement. Times and successors are filled in here, and so are the voters of a new
  /// group that names no members but is a store or has a target.
  void begin(registry::RegistryCommand command, const ChangeOptions& options, Done done);
  /// Waits for the end of an operation that was started earlier. kNotFound: unknown number.
  void await(registry::OperationId operation, int64_t wait_ns, Done done);

  void on_registry(const registry::RegistryView& view);
  /// This node has left the cluster, and so has whatever it was asked to remove.
  void on_removed();
  void fail_all(const Status& status);

 private:
  struct Request {
    registry::RegistryCommand command;
    std::optional<registry::Requester> requester;
    registry::OperationId operation;  ///< Set while waiting for it.
    NodeId departing;                 ///< Set while waiting for the effect of MarkNodeLeaving.
    env::MonotonicTime deadline;
    Done done;  ///< Null once it has been answered.
    ChangeResult result;
  };
  using RequestPtr = std::shared_ptr<Request>;

  RequestPtr admit(int64_t wait_ns, Done done);
  /// Says why the change would leave a group without a quorum of current voters, if it would.
  using LagCheck = std::function<std::string(ReplicationView&)>;
  void propose_unless_behind(const RequestPtr& request, LagCheck check,
                             const nodes::ReportTable* reports, env::MonotonicTime give_up_at,
                             bool is_last = false);
  void judge_members(const RequestPtr& request, registry::ChangeMembers& change);
  void judge_removal(const RequestPtr& request, registry::RemoveNode& removal);
  /// The last part of the check. The group `except` has just been recovered.
  void remove_unless_behind(const RequestPtr& request, GroupId except);
  void choose_founders(const RequestPtr& request);
  void propose(const RequestPtr& request);
  void unless_answered_in(int64_t delay_ns, const RequestPtr& request,
                          Callback<void(const RequestPtr&)> then);
  void answered(const RequestPtr& request, const Outcome& outcome);
  void await_departure(const RequestPtr& request, NodeId node);
  void await_leaders(const RequestPtr& request, size_t next);
  void look(const RequestPtr& request, const registry::RegistryView& view);
  /// Deletes only wait for live nodes: dead ones delete their data when they return.
  void look_for_living(const RequestPtr& request);
  void refuse(const RequestPtr& request, Status status, std::string_view reason = {});
  void finish(const RequestPtr& request);

  NodeContext& context_;
  AdminOperations& leaders_;
  GroupSealer& sealer_;
  std::vector<RequestPtr> waiting_;
};

}  // namespace multiraft::cluster
