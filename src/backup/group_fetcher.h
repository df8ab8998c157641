#pragma once
// Copies the state of one group from one of its replicas into a file of a backup.

#include <atomic>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "backup/archive_writer.h"
#include "backup/node_clients.h"
#include "backup/progress.h"
#include "backup/state_reader.h"
#include "backup/storage/spool.h"

namespace multiraft::backup {

/// Blocks. Several threads may call it at once, and it spreads them over the replicas.
class GroupFetcher {
 public:
  /// The references outlive it. If the storage is slow, downloads wait in `temporary_directory`.
  GroupFetcher(const Clients& clients, NodeClients& nodes, ArchiveWriter& writer,
               std::string temporary_directory)
      : clients_(clients),
        nodes_(nodes),
        writer_(writer),
        spooling_{std::move(temporary_directory), [this] { return clients_.check_running(); }} {}

  struct Order {
    GroupId group;
    std::string name;              ///< Of the file. With an empty one nothing is written.
    std::vector<NodeId> voters{};  ///< Empty: any node is asked.
    std::string snapshot{};        ///< Its id. Empty: the group is read as it is then.
    Meter* meter = nullptr;
    bool skips_locks = false;  ///< Locked keys are sent with their earlier values.
  };
  /// Checks the state with `reader`, and retries a download that breaks. False if a node says that
  /// there is no such group. The file is written only if the result is true.
  Result<bool> fetch(const Order& order, StateReader& reader);
  /// True if a fetch has failed because its snapshot has expired.
  bool has_snapshot_expired() const { return has_snapshot_expired_; }
  /// The same, and forgets it.
  bool take_expiry() { return has_snapshot_expired_.exchange(false); }

 private:
  struct Attempt {
    Result<client::Response> response = Status(StatusCode::kInternal, "no request was sent");
    Status written;  ///< By the storage.
    Status taken;    ///< By the reader.
    uint64_t bytes = 0;
  };

  Attempt download(const Order& order, NodeId& last_node, storage::Spool* spool,
                   StateReader& reader);
  /// The voter with the fewest downloads from this fetcher, other than `last` if there is a choice.
  NodeId begin_download(const std::vector<NodeId>& voters, NodeId last);

  const Clients& clients_;
  NodeClients& nodes_;
  ArchiveWriter& writer_;
  storage::Spooling spooling_;
  std::atomic<bool> asks_for_forwarding_{false};
  std::atomic<bool> has_snapshot_expired_{false};
  std::atomic<uint64_t> bytes_received_{0};
  Mutex mutex_;
  /// For each node the downloads in progress, and all that have begun.
  std::map<NodeId, std::pair<size_t, size_t>> downloads_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::backup
