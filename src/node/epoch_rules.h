#pragma once
// The decisions of the EpochKeeper (docs/adr/0072-epochs.md), as pure functions.

#include <cstdint>
#include <map>
#include <vector>

#include "multiraft/types.h"
#include "registry/epoch.h"
#include "state_dir/epoch_file.h"

namespace multiraft::node {

/// The records of the nodes that have responded, this one included.
using EpochRecords = std::map<NodeId, state_dir::EpochRecord>;

/// The record with which a node starts. `declared_s` is the value of -restored_at while that is
/// unfinished, and otherwise 0.
state_dir::EpochRecord record_at_start(const state_dir::FoundEpoch& found, uint64_t declared_s);

/// The record after the registry on this node has shown `epoch`, which may be an old one while the
/// node applies its log again.
state_dir::EpochRecord record_in_epoch(state_dir::EpochRecord record, const registry::Epoch& epoch);

enum class CopyVerdict : uint8_t {
  kUndecided,    ///< Too few voters have responded.
  kSameHistory,  ///< Only a minority was copied, and the others continue the history.
  kNewHistory,
};

/// For a node whose record `own` has evidence. `voters` are those of the registry.
CopyVerdict decide_about_copy(const state_dir::EpochRecord& own, const std::vector<NodeId>& voters,
                              const EpochRecords& records);

/// True if most of these voters have finished the raising that `own` still has before it. A node
/// that returns much later could not tell that from the revisions, and would drop the feeds again.
bool is_raised_by_others(const state_dir::EpochRecord& own, const std::vector<NodeId>& voters,
                         const EpochRecords& records);

}  // namespace multiraft::node
