#pragma once
// The files `node` and `peers` of version 2 (docs/formats/legacy.md).

#include <optional>
#include <string>
#include <string_view>

#include "state_dir/known_nodes.h"
#include "state_dir/node_identity.h"

namespace multiraft::legacy {

struct OldIdentity {
  state_dir::SavedIdentity facts;
  /// The migration has prepared everything, and the old files may be gone.
  bool is_committed = false;
};

/// nullopt if the file has another version, or is damaged.
std::optional<OldIdentity> decode_old_identity(std::string_view bytes);
/// The node file for the time in which old files are replaced. No program starts with it.
std::string committed_identity(std::string_view old_bytes);

/// nullopt if the file has another version, or is damaged. What was known about the length of the
/// other nodes' logs is dropped: they number their batches from 1 again, which must not be taken
/// for an older state.
std::optional<state_dir::KnownNodes> decode_old_peers(std::string_view bytes);

}  // namespace multiraft::legacy
