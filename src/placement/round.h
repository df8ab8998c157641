#pragma once
// The data shared by the steps of one planning round: the model, the limits, and the decisions.

#include <cstdint>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "placement/model.h"
#include "placement/types.h"

namespace multiraft::placement {

/// Nodes whose load differs from the mean by less than this fraction are left alone.
inline constexpr double kLoadMargin = 0.05;

class Round {
 public:
  Round(Model& model, const Options& options, const Overview& overview, Prng& random)
      : model_(model), options_(options), overview_(overview), random_(random) {}

  const Model& model() const { return model_; }
  const Options& options() const { return options_; }
  const Overview& overview() const { return overview_; }
  uint64_t now_ms() const { return model_.now_ms(); }

  // Check the limits for new replicas: in the cluster, on a node, and from the leader of a range.
  bool may_move() const { return model_.moves() < options_.moves_max; }
  bool may_transfer() const { return model_.transfers() < options_.leader_transfers_max; }
  bool may_receive(NodeIndex node) const;
  bool may_send(const RangeState& range) const;
  /// True if the node has been given more bytes than Options::incoming_bytes_per_s allows so far.
  bool exceeds_rate(const NodeState& node) const;

  void begin(Action action);
  std::vector<Action> take_actions() { return std::move(actions_); }

  /// Some replicas on a node, chosen at random, because a node may have thousands.
  std::vector<RangeIndex> sample(const NodeState& node, size_t count);

 private:
  void count_arrival(NodeId node, GroupId range);

  Model& model_;
  const Options& options_;
  const Overview& overview_;
  Prng& random_;
  std::vector<Action> actions_;
};

}  // namespace multiraft::placement
