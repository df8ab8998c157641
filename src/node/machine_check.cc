#include "node/machine_check.h"

#include <set>

#include "cluster/common/node_files.h"

namespace multiraft::node {

Status check_single_machine(env::Environment& env, const MachineCheck& check) {
  std::vector<MachineCheck::Setting> hosts = check.settings;
  if (!check.state_dir.empty()) {
    const auto known = cluster::read_known_nodes(env.file_system(), check.state_dir);
    if (known) {
      for (const state_dir::NodeAddress& peer : known->nodes) {
        const auto address = env::Address::parse(peer.raft_address);
        if (peer.node == check.id || !address) continue;
        hosts.push_back({"node " + to_string(peer.node) + " of its cluster", address->host});
      }
    } else {
      // The node can start without this file, and then logs each peer that it refuses.
      env.event_log().warn("cannot check whether the cluster has nodes on other machines",
                           {{"reason", known.status().message()}});
    }
  }
  std::set<std::string> own(check.listen_hosts.begin(), check.listen_hosts.end());
  for (const auto& [name, host] : hosts) {
    if (!own.insert(host).second || check.is_own_host(host)) continue;
    return {StatusCode::kInvalidArgument,
            "a node that needs no credentials serves only its own machine, but " + name +
                " has the host " + host + ", which does not resolve to this machine. " +
                check.remedy};
  }
  return Status::ok();
}

}  // namespace multiraft::node
