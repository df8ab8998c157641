#pragma once
// Makes a damaged node start again with new replicas (docs/operate/failures.md, "Damage"). Its old
// data is moved aside, never deleted. The node keeps its number and its cluster, gets a new state
// directory id, and joins again. For the cluster this is a node with a new disk: its old replicas
// are removed, and new ones get their data from other members, as learners first (trap 27).
//
// No part of the old log is used again: after damage nobody knows what the node had promised, and a
// replica that has forgotten a vote or an entry could cause the loss of acknowledged writes.

#include <string>
#include <vector>

#include "env/env.h"
#include "multiraft/status.h"
#include "state_dir/known_nodes.h"
#include "state_dir/node_identity.h"

namespace multiraft::state_dir {

struct RepairPlan {
  std::string state_dir;
  SavedIdentity before;
  std::string aside;               ///< Directory for the old data; the repair creates it.
  std::vector<std::string> moved;  ///< Names in state_dir to be moved there.
  std::vector<NodeAddress> peers;  ///< Where to join; empty: unknown.
  bool resumes = false;            ///< Completes a repair that was interrupted.
};

/// Describes what a repair would do, without changing anything. kCorruption: the node file itself
/// is damaged, so move the whole directory aside. kConflict: there is nothing to repair, or the
/// node was removed from its cluster.
Result<RepairPlan> plan_repair(env::FileSystem& fs, const std::string& state_dir);

/// Executes the plan, holding the directory's lock. After a crash at any point no node starts from
/// the directory, and the next plan_repair() continues.
Status apply_repair(env::Environment& env, const RepairPlan& plan);

}  // namespace multiraft::state_dir
