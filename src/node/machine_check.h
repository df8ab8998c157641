#pragma once
// Refuses to start a node that would serve only its own machine, if its cluster has other machines.
// Such a node would otherwise be partitioned. Used in the same way by the server and the library.

#include <functional>
#include <string>
#include <vector>

#include "env/env.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::node {

struct MachineCheck {
  struct Setting {
    std::string name;  ///< As the operator writes it.
    std::string host;
  };

  NodeId id;
  /// Its list of peers is read. Empty: the node has no peers, or is about to leave them.
  std::string state_dir;
  /// They count as this machine, even if an interface gets the address only later.
  std::vector<std::string> listen_hosts;
  /// The hosts that the node advertises or joins.
  std::vector<Setting> settings;
  std::function<bool(const std::string& host)> is_own_host;
  /// Completes the error: how to serve other machines.
  std::string remedy;
};

/// kInvalidArgument names the first host that is not this machine. Writes nothing, and takes no
/// lock, so the node may be running. Blocks while it resolves names.
Status check_single_machine(env::Environment& env, const MachineCheck& check);

}  // namespace multiraft::node
