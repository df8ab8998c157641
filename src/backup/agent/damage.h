#pragma once
// Passes on what a reader has learned about damaged files: to catalogs, the agent and the user.

#include <set>
#include <string>
#include <vector>

#include "backup/agent/layout.h"
#include "backup/storage/storage.h"

namespace multiraft::agent {

/// The paths, within the location, of the files that these errors name.
std::set<std::string> named_files(const std::vector<Status>& problems);

/// The result of `verify` for the cluster's record.
struct DamageSummary {
  std::string text;  ///< Empty if there is no problem. The same damage gives the same text.
  /// False if `text` has no room for all files that need a mark. The agent can then trust only
  /// a new base.
  bool is_complete = true;
};

DamageSummary summarize_damage(storage::Storage& storage, const std::vector<Status>& problems);
/// Marks the files that such a summary names, if they exist. That `verify` may have had no right to
/// write, and may know the location by another address.
void mark_named_files(storage::Storage& storage, const std::string& summary);

/// For an `error` from reading the files of `point`. If it names a damaged file, this marks that
/// file where it may write, and adds what the user can do. Other errors are returned as they are.
Status note_damage(storage::Storage& storage, const Point& point, const Status& error);

}  // namespace multiraft::agent
