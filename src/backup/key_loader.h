#pragma once
// Sends the rows of a backup to their groups, in pieces that each become one log entry.

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "env/env.h"
#include "kv/command.h"
#include "kv/record.h"
#include "multiraft/client.h"
#include "multiraft/status.h"
#include "registry/restore.h"

namespace multiraft::backup {

/// Group 0 stands for the sharded keyspace, whose ranges may split and merge meanwhile.
/// Blocks; one thread.
class KeyLoader {
 public:
  /// `client` and `env` outlive it. All pieces carry `floor` (kv::Load).
  KeyLoader(client::Client& client, env::Environment& env, kv::Revision floor)
      : client_(client), env_(env), floor_(floor) {}

  /// Makes the pieces close these keys. Needs cluster version 4.
  void set_closed_keys(std::vector<registry::RestoreSpan> spans) {
    closed_keys_ = std::move(spans);
  }
  /// Sets kv::Load::file for the pieces of a store. Needs cluster version 4.
  void set_file(uint64_t checksum) { file_ = checksum; }
  /// After a group has refused a piece as too late: a revision that is above its fence. Otherwise
  /// 0.
  kv::Revision fence() const { return fence_; }

  /// Sends a piece without rows, which only sets the floor.
  Status raise_group(GroupId group);
  /// The same for every range that has any of these keys.
  Status raise_ranges(const registry::RestoreSpan& keys);

  /// Gathers a row. Keys must ascend. Returns true if it is time for send().
  bool add(const kv::Record& record);
  size_t gathered_bytes() const { return row_bytes_; }
  /// Drops the gathered rows whose keys exist. Below cluster version 4 a piece replaces keys with
  /// lower revisions. Raise the group first, so that all later writes have higher ones.
  Status drop_existing(GroupId group);
  Status send(GroupId group);

 private:
  /// Sends the rows from `first` on that belong to one group, at least one if there are any.
  /// Returns where the next piece begins.
  Result<size_t> send_piece(GroupId group, size_t first);
  /// False if the group is not, or not yet, the one to ask.
  Result<bool> post(GroupId group, kv::Load piece);

  client::Client& client_;
  env::Environment& env_;
  const kv::Revision floor_;
  std::vector<registry::RestoreSpan> closed_keys_;
  uint64_t file_ = 0;
  kv::Revision fence_;
  std::vector<std::pair<std::string, std::string>> rows_;  ///< Keys and what is stored for them.
  size_t row_bytes_ = 0;
  bool asks_for_forwarding_ = false;
};

}  // namespace multiraft::backup
