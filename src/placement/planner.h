#pragma once
// Decides which replicas and leaderships should move, so that data is safe, placed as its rules
// demand, and evenly distributed. The result depends only on what the planner was told.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "placement/fit.h"
#include "placement/rule.h"
#include "placement/types.h"

namespace multiraft::placement {

/// What the planner reports about a node, for GET /v1/placement and similar.
struct NodeReport {
  NodeId id;
  double score = 0;  ///< How full it is (score.h).
  uint64_t replicas = 0;
  uint64_t leaders = 0;
  uint64_t data_bytes = 0;           ///< All its replicas, once all moves are done.
  uint64_t free_bytes = 0;           ///< As the node reports it.
  double load = 0;                   ///< Operations per second on the ranges that it leads.
  uint32_t incoming = 0;             ///< Replicas that are moving to it.
  uint32_t outgoing = 0;             ///< Replicas that are moving away from it.
  std::vector<std::string> reasons;  ///< Such as "takes no replicas: disk nearly full".
  uint32_t cpu_percent = 0;          ///< As the node reports it.
  bool is_full = false;              ///< Its disk has too little free space for another replica.
};

struct RangeReport {
  GroupId id;
  std::string rule;  ///< Id of its rule. Empty: an explicit group, which has no rule.
  Fit fit;
  std::vector<std::string> faults;   ///< How it violates its rule, and why that is not repaired.
  std::vector<std::string> reasons;  ///< Why it is not moved or merged now.
};

struct Summary {
  std::string waiting;             ///< Why the planner does nothing at all. Empty: it works.
  double imbalance = 0;            ///< How far the fullest node exceeds the mean, as a fraction.
  double leader_imbalance = 0;     ///< The same for the load of leaders.
  uint64_t unfit_ranges = 0;       ///< Ranges that do not meet their rule perfectly.
  uint64_t unmet_ranges = 0;       ///< Those of them that break a requirement of the rule.
  uint32_t moves = 0;              ///< Replicas that are being moved.
  std::vector<std::string> unmet;  ///< "rule fast: needs 3 nodes with disk=ssd, there are 2".
  bool forced = false;  ///< Many nodes are silent, and Planner::force() has accepted that.
};

/// Used by one thread. It remembers what it was told and what it has moved. A new planner, after a
/// change of the leader that runs it, begins without these memories.
///
/// A call only does work for what it names. plan() takes a few milliseconds, however many ranges
/// there are.
class Planner {
 public:
  /// `seed` decides which of many equal ranges are checked first.
  explicit Planner(const Options& options = {}, uint64_t seed = 1);
  ~Planner();
  Planner(Planner&&) noexcept;
  Planner& operator=(Planner&&) noexcept;

  void set_options(const Options& options);
  void set_rules(std::vector<Rule> rules);  ///< Replaces all rules; see RuleSet.

  /// Adds a node, or updates the information about one.
  void put_node(const Node& node);
  void erase_node(NodeId id);
  /// Adds or updates a range, including its operations in progress. Members may be on nodes that
  /// are not known yet; those count as dead.
  void put_range(const Range& range);
  void erase_range(GroupId id);
  /// Ignored for unknown ranges. A range without load information is repaired, but not balanced.
  void put_load(GroupId id, const Load& load);

  /// Returns the actions that should begin now, the most important first. Call it once per second.
  ///
  /// A returned action counts as in progress until put_range() or put_load() shows it or its
  /// result, refused() cancels it, or ten seconds have passed. So late information causes no wrong
  /// plans.
  std::vector<Action> plan(uint64_t now_ms);
  /// Call this if the last action for this range could not begin or was dropped.
  void refused(GroupId id);
  /// If planning is held because more than a third of the nodes are silent, it continues. This
  /// covers only the nodes that were silent at the last plan(), and each only until it responds.
  void force();

  /// The situation at the last plan(). nullopt if the node or range is not known.
  std::optional<NodeReport> explain(NodeId id) const;
  std::optional<RangeReport> explain(GroupId id) const;
  Summary summary() const;
  /// NodeReport::score of every node, without the cost of explaining them.
  std::map<NodeId, double> scores() const;

 private:
  class State;
  std::unique_ptr<State> state_;
};

}  // namespace multiraft::placement
