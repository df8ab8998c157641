#pragma once
// Runs the planner of src/placement at the leader of group 0, and carries out its actions.
//
//   registry ----.                 .--> commands of the registry, which the ranges' leaders follow
//                 >-- Planner ----<
//   NodeSurvey --'                 '--> orders to the ranges' leaders: transfer, split
//
// A round takes one election timeout. Nothing here has to survive: the next leader finds the
// operations in the registry and asks the nodes again.

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/placer/default_group.h"
#include "cluster/placer/node_survey.h"
#include "cluster/placer/placement_board.h"
#include "cluster/placer/placement_options.h"
#include "placement/planner.h"

namespace multiraft::cluster {

/// On the controller's executor. Exists while this node leads group 0.
class Placer {
 public:
  Placer(NodeContext& context, const PlacementOptions& options, PlacementBoard& board,
         AskNode ask_node);

  /// Call this when NodeContext::followed has changed.
  void on_registry();
  /// `range` is the one to explain; 0: none.
  PlacementStatus status(GroupId range) const;
  /// See placement::Planner::force().
  void force();

 private:
  void start_round();
  void plan_soon();
  void plan();
  bool awaits_labels() const;
  void spread_default_group();
  bool is_placed(const registry::GroupRecord* group) const;
  void put_range(GroupId id);
  void expire_sticky_borders();
  void put_loads(NodeId leader, const std::vector<LedRange>& ranges);
  void start(const placement::Action& action);
  void order(NodeId leader, const AdminRequest& request, const placement::Action& action);
  void started(placement::Action action, const Status& result);
  std::vector<std::string> problems() const;

  NodeContext& context_;
  const PlacementOptions& options_;
  PlacementBoard& board_;
  const AskNode ask_node_;
  placement::Planner planner_;
  NodeSurvey survey_;
  std::shared_ptr<const registry::RegistryView> view_;  ///< What the planner was told.
  std::map<GroupId, placement::Load> loads_;            ///< The last report of each range.
  /// When the border of a range expires, by the wall clock. Outdated entries do no harm.
  std::set<std::pair<uint64_t, GroupId>> sticky_;
  DefaultGroupRoles default_group_;
  bool changes_default_group_ = false;
  bool plans_soon_ = false;
  Lifetime lifetime_;
};

}  // namespace multiraft::cluster
