// Embeds the sharded keyspace: four nodes share one sorted map, which is divided into ranges with
// three replicas each. Any node serves any key, whether it has the range or not.

#include <array>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common.h"
#include "multiraft/keyspace.h"
#include "multiraft/node_host.h"

namespace {

using namespace multiraft;

std::unique_ptr<NodeHost> start(uint64_t id, const TemporaryFolder& folder,
                                std::vector<std::string> join) {
  Options options{.id = NodeId(id), .state_dir = folder / std::to_string(id)};
  options.keyspace.emplace();
  options.log_segment_bytes = 13 << 20;
  options.join = std::move(join);
  auto host = require(NodeHost::start(std::move(options)));
  require(host->wait_ready());
  return host;
}

}  // namespace

int main() {
  const TemporaryFolder folder;
  std::array<std::unique_ptr<NodeHost>, 4> nodes;
  nodes[0] = start(1, folder, {});
  for (uint64_t id = 2; id <= nodes.size(); ++id) {
    nodes[id - 1] = start(id, folder, {nodes[0]->address()});
  }
  Keyspace first(*nodes[0]);
  Keyspace last(*nodes[3]);

  // The cluster splits large and busy ranges by itself. This split only shows what happens then.
  wait_until("the range is split", [&] { return first.split("order/").is_ok(); });
  const auto watch = require(last.watch(KeySpan::with_prefix("order/")));

  // A batch may name keys of any ranges. Each operation has its own result.
  for (const Result<KeyResult>& result : require(last.batch({
           KeyOperation::put("account/ada", "100"),
           KeyOperation::put("account/bob", "20"),
           KeyOperation::put("order/1", "a book"),
       }))) {
    require(result.status());
  }

  // A transaction is atomic, whichever ranges have its keys.
  const KeyValue ada = *require(first.get("account/ada"));
  KeyTransaction transfer;
  transfer.conditions = {{KeyCondition::Kind::kRevision, ada.key, ada.revision},
                         {.kind = KeyCondition::Kind::kValue, .key = "account/bob", .value = "20"}};
  transfer.then = {KeyOperation::put("account/ada", "70"), KeyOperation::put("account/bob", "50")};
  require(require(first.transact(transfer)).succeeded, "nobody else has changed the accounts");

  // A page ends at the border of its range at the latest.
  for (std::optional<KeySpan> rest = KeySpan(); rest;) {
    const KeyPage page = require(last.scan(*rest));
    for (const KeyValue& item : page.items) {
      std::printf("%s is %s\n", item.key.c_str(), item.value.c_str());
    }
    rest = page.rest;
  }

  // A snapshot keeps showing the keys of all ranges as they were at one instant.
  const auto snapshot = require(last.snapshot());
  require(first.erase("order/1"));
  require(require(snapshot->count()) == 3, "the snapshot still has the order");

  for (size_t seen = 0; seen < 2;) {
    for (const KeyChange& change : require(watch->next(/*timeout_ms=*/1'000))) {
      std::printf("%s %s\n", change.key.c_str(), change.value ? "was written" : "was erased");
      ++seen;
    }
  }
}
