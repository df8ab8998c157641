#pragma once
// The internal state of the planner: which ranges need work, and the order of the steps.

#include <string>
#include <vector>

#include "base/prng.h"
#include "placement/model.h"
#include "placement/planner.h"
#include "placement/round.h"
#include "placement/work_list.h"

namespace multiraft::placement {

class Planner::State {
 public:
  State(const Options& options, uint64_t seed);

  void set_options(const Options& options);
  void set_rules(std::vector<Rule> rules);
  void put_node(const Node& node);
  void erase_node(NodeId id) { model_.erase_node(id); }
  void put_range(const Range& range) { check_later(model_.put_range(range)); }
  void erase_range(GroupId id) { model_.erase_range(id); }
  void put_load(GroupId id, const Load& load);
  std::vector<Action> plan(uint64_t now_ms);
  void refused(GroupId id);
  void force();

  NodeReport explain_node(NodeIndex index);
  RangeReport explain_range(RangeIndex index);
  Summary summary() const;
  const Model& model() const { return model_; }

 private:
  Round round() { return {model_, options_, overview_, random_}; }

  void adopt(const Options& options);
  void check_later(RangeIndex index) {
    if (index != kNowhere) unchecked_.add(model_, index);
  }
  void check_all_later();
  void check_node_later(NodeIndex index);
  /// Adds the range to the work lists for its faults.
  void check(RangeIndex index);
  std::string why_waiting() const;

  void give_up_stuck_moves(Round& round);
  /// Returns true if some range must wait for a limit.
  bool repair(Round& round, WorkList& list);
  void prefer_leaders(Round& round);
  void divide(Round& round);

  Options options_;
  Prng random_;
  Model model_;
  Overview overview_;
  uint64_t started_ms_ = 0;
  std::string waiting_;

  WorkList unchecked_{1};
  WorkList unmet_{2};       ///< Ranges that do not meet the requirements of their rule.
  WorkList spreadable_{4};  ///< Ranges whose replicas could be further apart.
  WorkList misled_{8};      ///< Ranges with a leader on a node that the rule does not prefer.
  WorkList divided_{16};    ///< Ranges whose keys belong to two rules.
  // The urgent ones of `unmet_`. They do not wait behind ranges that only break a rule.
  WorkList damaged_{32};    ///< Ranges with a replica on a dead node.
  WorkList departing_{64};  ///< Ranges with a replica on a node that leaves the cluster.
  /// Ranges and explicit groups that meet their rule, but would not survive the loss of a zone.
  WorkList exposed_{128};
  RangeIndex merge_cursor_ = 0;
};

}  // namespace multiraft::placement
