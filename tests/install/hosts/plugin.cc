// A shared object that contains the library.

#include "common.h"
#include "multiraft/key_value_store.h"

/// Starts a node, reads from RocksDB on the calling thread, and stops the node.
extern "C" void run_node(const char* directory) {
  using namespace hosts;
  const auto node = start(keyspace_options(directory));
  write_and_read(*node);
  require(node->create_group(GroupId(7), {NodeId(1)}));
  KeyValueStore store(*node, GroupId(7));
  require(store.put("key", "value").status());
  require(store.scan("", "", 10)->size() == 1);
}
