#pragma once
// Creates group 0 again on a surviving node after the majority of its voters was lost forever
// (docs/adr/0017-a-lost-group-zero.md).

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/checked_state.h"
#include "cluster/common/address_publisher.h"
#include "cluster/common/messages.h"
#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// The plan, stored in `state_dir/new_registry`. Written before anything is given up, and removed
/// when the new group 0 has its state.
struct RestorePlan {
  ReplicaId replica;  ///< The node's replica in the new group 0.
  std::string state;  ///< The registry, encoded as in snapshots.
  // If the node becomes a cluster of its own: its id, and the replicas that it begins with.
  ClusterId new_cluster = {};
  std::vector<registry::RemainingReplica> survivors = {};
  friend bool operator==(const RestorePlan&, const RestorePlan&) = default;
};

std::string encode_plan(const RestorePlan& plan);
/// kCorruption, or kUnsupported if a newer program has written it.
Result<RestorePlan> decode_plan(std::string_view bytes);
/// nullopt if no restoration is under way.
Result<std::optional<RestorePlan>> read_plan(env::FileSystem& fs, const std::string& state_dir);

/// Checks whether a node with the position `own` may create group 0 again; an error says why not.
/// `answers`: the positions of all other nodes that are alive. `voters`: the nodes that vote in
/// group 0, as far as known; both halves of a joint configuration.
Status judge_restore(NodeId self, const RegistryPosition& own,
                     const std::vector<std::vector<NodeId>>& voters,
                     const std::vector<std::pair<NodeId, RegistryPosition>>& answers);

/// Decides whether -force_new_registry acts at this start. It does so once; a start without the
/// flag arms it again. Blocks.
bool arm_force_new_registry(env::FileSystem& fs, const std::string& state_dir, bool is_given);

/// On the controller's executor. It can be used again after each restoration.
class RegistryRestore {
 public:
  /// `new_cluster`: of a node that becomes a cluster of its own; it asks nobody. Else 0.
  /// `restored` is called after each restoration. Refusals and failures go to the listener.
  RegistryRestore(NodeContext& context, const AddressPublisher& addresses, std::string state_dir,
                  ClusterId new_cluster, Task restored);
  ~RegistryRestore();
  /// Waits for a file that is being written. Needs the host's executor, so call it before that is
  /// gone. Blocks; not on the controller's executor.
  void close();

  /// Asks the other nodes, and begins if there is no objection.
  void start();
  /// The same on a running node, for an operator who has given up the `lost` nodes. A refusal goes
  /// to `done` alone.
  void start_now(const std::vector<NodeId>& lost, Callback<void(Status)> done);
  /// Continues what an earlier process has begun. `is_forced`: -force_new_registry is given.
  void resume(RestorePlan plan, bool is_forced);
  /// This node leads group 0: either the old one or the new one.
  void on_leadership();
  /// True while the new group 0 is being created: nothing else may propose to it yet.
  bool under_way() const { return plan_.has_value() || (new_cluster_ && is_active()); }
  /// True from the first question to the end. The restoration may still be refused.
  bool is_active() const { return !step_.is(Step::kIdle); }

 private:
  /// A restoration goes through these in order. `plan_` exists from kWritingPlan on.
  enum class Step : uint8_t {
    kIdle,
    kChecking,  ///< It asks the other nodes, and reads the end of its log.
    kRefused,   ///< Final. An operator's request that is refused leads to kIdle instead.
    kWritingPlan,
    kReplacingReplica,
    kCreated,  ///< The new replica is empty. It waits to lead, or for the next attempt to propose.
    kProposing,
  };
  /// The flag -force_new_registry is given.
  struct Forced {};
  /// An operator has called start_now().
  struct Ordered {
    std::vector<NodeId> lost;  ///< They are not asked.
    Callback<void(Status)> done;
  };
  using Origin = std::variant<std::monostate, Forced, Ordered>;

  bool has_new_replica() const { return step_.is({Step::kCreated, Step::kProposing}); }
  void look();
  void ask(const host::ReplicaStatus& status);
  void begin_new_cluster(const host::ReplicaStatus& status);
  void read_tail();
  void refuse(const std::string& why);
  void refuse(const Status& status);
  void end();
  void write_plan();
  void failed(const Status& status, void (RegistryRestore::*step)());
  void replace_replica();
  void propose();
  void finish();

  NodeContext& context_;
  const AddressPublisher& addresses_;
  const std::string state_dir_;
  ClusterId new_cluster_;
  Task restored_;
  std::unique_ptr<env::Executor> thread_;  ///< Writes the file.
  std::optional<RestorePlan> plan_;
  std::vector<registry::RemainingReplica> survivors_;
  CheckedState<Step> step_{Step::kIdle};
  Origin origin_;
};

}  // namespace multiraft::cluster
