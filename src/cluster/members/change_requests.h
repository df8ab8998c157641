#pragma once
// Changes of members, groups and nodes that operators request. Each is one command of the registry,
// which makes an operation of it (registry/operation.h). This class checks it, starts it and waits
// for it. If the caller stops waiting, the operation continues.

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "cluster/common/node_context.h"
#include "cluster/members/admin_operations.h"
#include "registry/command.h"

namespace multiraft::cluster {

struct ChangeOptions {
  int64_t wait_ns = 0;  ///< Time to wait for the operation to end.
  /// Allow groups without a live majority afterwards. Never removes the last voter.
  bool force = false;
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
  registry::OperationId operation;
  registry::OperationState state = registry::OperationState::kDone;  ///< kRunning: it continues.
  std::vector<NewGroupResult> groups;  ///< For CreateGroups, in the same order.
};

/// On the controller's executor. Answers go to the executor given with the request.
class ChangeRequests {
 public:
  using Done = Callback<void(ChangeResult)>;

  /// `leaders` waits for the leaders of new groups.
  ChangeRequests(NodeContext& context, AdminOperations& leaders)
      : context_(context), leaders_(leaders) {}

  /// Starts CreateGroups, DeleteGroup, ChangeMembers, RemoveNode, DrainNode, CancelOperation or a
  /// command of placement. Times and successors are filled in here.
  void begin(registry::RegistryCommand command, const ChangeOptions& options,
             env::Executor& reply_on, Done done);
  /// Waits for the end of an operation that was started earlier. kNotFound: unknown number.
  void await(registry::OperationId operation, int64_t wait_ns, env::Executor& reply_on, Done done);

  void on_registry(const registry::RegistryView& view);
  /// This node has left the cluster, and so has whatever it was asked to remove.
  void on_removed();
  void fail_all(const Status& status);

 private:
  struct Request {
    uint64_t id = 0;
    registry::RegistryCommand command;
    registry::OperationId operation;  ///< Set while waiting for it.
    env::MonotonicTime deadline;
    env::Executor* reply_on = nullptr;
    Done done;
    ChangeResult result;
  };
  using RequestPtr = std::shared_ptr<Request>;

  RequestPtr admit(int64_t wait_ns, env::Executor& reply_on, Done done);
  void judge_members(const RequestPtr& request, registry::ChangeMembers& change);
  void judge_removal(const RequestPtr& request, registry::RemoveNode& removal);
  void propose(const RequestPtr& request);
  void answered(const RequestPtr& request, const Outcome& outcome);
  void await_leaders(const RequestPtr& request, size_t next);
  /// True if the request has been answered.
  bool look(const RequestPtr& request, const registry::RegistryView& view);
  /// Deletes only wait for live nodes: dead ones delete their data when they return.
  void look_for_living(uint64_t id);
  void refuse(const RequestPtr& request, Status status, std::string_view reason = {});
  void finish(const RequestPtr& request);
  RequestPtr find(uint64_t id) const;

  NodeContext& context_;
  AdminOperations& leaders_;
  std::vector<RequestPtr> waiting_;
  uint64_t next_id_ = 1;
};

}  // namespace multiraft::cluster
