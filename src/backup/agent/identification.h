#pragma once
// Decides whether a location is the backup that the cluster expects there.

#include <string>
#include <vector>

#include "backup/agent/layout.h"
#include "backup/agent/record.h"
#include "backup/storage/storage.h"

namespace multiraft::agent {

/// The name of the record with this FollowOptions::location, or else an unused name that each
/// agent of it would choose.
std::string guess_name(const std::vector<Record>& records, const std::string& location);

struct Identification {
  Identity identity;       ///< Its id is empty if none has been chosen yet.
  bool is_stored = false;  ///< The location's identity file has all of it.
};

/// Read `records` first, because an agent tells the cluster an id only after it has stored it.
/// kAlreadyExists: the location holds something else. kConflict: it is the backup of another
/// cluster, or not the one that the records expect, as when a mount is missing.
Result<Identification> identify(storage::Storage& storage, const std::string& location,
                                ClusterId cluster, const std::vector<Record>& records);

/// The continuous backups that the cluster has, unless the one called `name` is among them.
std::vector<Record> backups_besides(std::vector<Record> records, const std::string& name);

}  // namespace multiraft::agent
