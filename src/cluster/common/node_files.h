#pragma once
// The small files of a node, written on a separate thread so that no worker waits for a disk.

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cluster/common/node_context.h"
#include "state_dir/known_nodes.h"
#include "state_dir/node_identity.h"

namespace multiraft::cluster {

/// Reads the file `peers`; empty if there is none. Blocks.
Result<state_dir::KnownNodes> read_known_nodes(env::FileSystem& fs, const std::string& state_dir);
/// True if NodeFiles::save_seal() has marked the replica. Blocks.
Result<bool> is_sealed(env::FileSystem& fs, const std::string& state_dir, ReplicaId replica);

/// On the controller's executor. `identity` belongs to this object until close().
class NodeFiles {
 public:
  /// `serial_floor` is a copy for other threads. It is fatal if the identity cannot be written,
  /// except that a member waits for disk space and file descriptors.
  NodeFiles(NodeContext& context, state_dir::NodeIdentity& identity,
            std::atomic<uint32_t>& serial_floor);
  ~NodeFiles();

  const state_dir::SavedIdentity& facts() const { return facts_; }
  /// Changes the facts at once, and calls `durable` when they would survive a crash. In order.
  void change(const std::function<void(state_dir::SavedIdentity&)>& change, Task durable);
  void set_phase(state_dir::NodePhase phase, Task durable);
  /// Calls `raised` at once if the durable serial floor is that high already, as after a restart.
  void raise_floor(uint32_t floor, Task raised);

  /// Known addresses of other nodes, as loaded at start or passed to save_addresses().
  const state_dir::KnownNodes& addresses() const { return addresses_; }
  /// Saves them if they have changed. `tried` is called afterwards, even if saving has failed.
  void save_addresses(state_dir::KnownNodes addresses, Task tried = nullptr);
  /// Saves what the transport knows about other nodes' state directories, if it has changed.
  void save_boots();

  // -- The marker of a sealed replica (recovery/group_sealer.h).
  void save_seal(ReplicaId replica, Callback<void(Status)> durable);
  void if_sealed(ReplicaId replica, Task act);
  /// For a replica that no longer exists. A marker that remains after a failure has no effect.
  void remove_seal(ReplicaId replica);

  /// Writes everything that is queued. Blocks; not on the controller's executor.
  void close();

 private:
  void write_facts(Task durable);
  void facts_not_written(const Status& status);
  void write_addresses(Task tried);

  NodeContext& context_;
  state_dir::NodeIdentity& identity_;
  std::atomic<uint32_t>& serial_floor_;
  const std::string addresses_path_;
  state_dir::SavedIdentity facts_;
  uint32_t durable_floor_;
  std::vector<Task> unwritten_;  ///< The callbacks of changes whose write has failed, in order.
  bool will_retry_ = false;
  state_dir::KnownNodes addresses_;
  std::unique_ptr<env::Executor> thread_;
};

}  // namespace multiraft::cluster
