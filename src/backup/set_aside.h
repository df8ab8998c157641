#pragma once
// Downloads a copy that a recovery has set aside. `target` is the copy's path and query in the HTTP
// interface. Both functions block.

#include <functional>
#include <string>
#include <string_view>

#include "backup/archive.h"
#include "kv/stored_value.h"
#include "multiraft/client.h"

namespace multiraft::backup {

using KeySink = std::function<void(std::string_view key, const kv::StoredValue& value)>;

/// Passes the copy's keys to `sink` in ascending order. Returns kConflict for an etcd store.
Status read_set_aside(client::Client& client, const std::string& target, const KeySink& sink);

/// Writes a partial backup that consists of the copy and the cluster's current registry. Returns
/// the copy's file in it. After an error the directory holds no backup.
Result<ArchiveFile> export_set_aside(client::Client& client, const std::string& target,
                                     env::Environment& env, const std::string& directory);

}  // namespace multiraft::backup
