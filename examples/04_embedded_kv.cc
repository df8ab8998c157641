// Embeds a replicated key-value store: three nodes that store their keys on disk, and a lock that
// only one of two workers can take.

#include <array>
#include <cstdio>
#include <memory>
#include <string>

#include "common.h"
#include "multiraft/key_value_store.h"
#include "multiraft/node_host.h"

namespace {

using namespace multiraft;

constexpr GroupId kGroup{1};

std::unique_ptr<NodeHost> start(uint64_t id, const TemporaryFolder& folder,
                                std::vector<std::string> join) {
  Options options{.id = NodeId(id), .state_dir = folder / std::to_string(id)};
  options.state_machines =
      require(key_value_engine({.directory = folder / ("keys" + std::to_string(id))}));
  options.log_segment_bytes = 13 << 20;
  options.join = std::move(join);
  auto host = require(NodeHost::start(std::move(options)));
  require(host->wait_ready());
  return host;
}

}  // namespace

int main() {
  const TemporaryFolder folder;
  std::array<std::unique_ptr<NodeHost>, 3> nodes;
  nodes[0] = start(1, folder, {});
  nodes[1] = start(2, folder, {nodes[0]->address()});
  nodes[2] = start(3, folder, {nodes[0]->address()});

  KeyValueStore first(*nodes[0], kGroup);
  KeyValueStore second(*nodes[1], kGroup);
  wait_until("there is a leader", [&] { return first.put("fruit/apple", "red").is_ok(); });
  require(first.put("fruit/banana", "yellow"));
  // A node that has just joined answers with kNotFound until its replica has received the state.
  wait_until("node 2 has its replica", [&] { return second.get("fruit/apple").is_ok(); });
  for (const KeyValue& item : require(second.scan("fruit/", "fruit0", 100))) {
    std::printf("%s is %s\n", item.key.c_str(), item.value.c_str());
  }

  // Revision 0 means: only if the key does not exist.
  require(first.put_if("lock", "worker 1", 0));
  const auto refused = second.put_if("lock", "worker 2", 0);
  require(refused.status().code() == StatusCode::kConflict, "the lock is taken");
  const auto owner = require(second.get("lock"));
  std::printf("the lock is with %s\n", owner->value.c_str());

  // The group can spare a node only when all three vote.
  wait_until("all three vote", [&] {
    size_t voters = 0;
    for (const GroupMember& member : require(nodes[0]->group_status(kGroup)).members) {
      voters += member.voter ? 1 : 0;
    }
    return voters == nodes.size();
  });

  // A node that was stopped catches up when it starts again.
  nodes[2].reset();
  wait_until("two nodes go on", [&] { return first.put("fruit/cherry", "dark red").is_ok(); });
  nodes[2] = start(3, folder, {nodes[0]->address()});
  KeyValueStore third(*nodes[2], kGroup);
  wait_until("node 3 has caught up", [&] {
    const auto cherry = third.get("fruit/cherry");
    return cherry.is_ok() && cherry->has_value() && (*cherry)->value == "dark red";
  });
}
