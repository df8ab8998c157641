// Runs many groups on three nodes: one for each shop. All groups share the logs and connections of
// their nodes, so a group costs little.

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "common.h"
#include "multiraft/node_host.h"

namespace {

using namespace multiraft;

constexpr uint64_t kShops = 32;
constexpr uint64_t kOrders = 50;

/// The orders of one shop, in the order in which they were placed. Duplicates are ignored.
class Orders final : public MemoryStateMachine {
 public:
  ApplyResult apply(const Command& command) override {
    if (std::find(orders_.begin(), orders_.end(), command.data) == orders_.end()) {
      orders_.emplace_back(command.data);
    }
    return {.code = 0, .data = {}};
  }
  std::string save() const override {
    std::string lines;
    for (const std::string& order : orders_) lines += order + "\n";
    return lines;
  }
  Status load(std::string_view state) override {
    for (size_t end = state.find('\n'); end != state.npos; end = state.find('\n')) {
      orders_.emplace_back(state.substr(0, end));
      state.remove_prefix(end + 1);
    }
    return Status::ok();
  }
  size_t count() const { return orders_.size(); }

 private:
  std::vector<std::string> orders_;
};

GroupId group_of(uint64_t shop) { return GroupId(100 + shop); }

}  // namespace

int main() {
  const TemporaryFolder folder;
  std::array<std::unique_ptr<NodeHost>, 3> nodes;
  for (size_t i = 0; i < nodes.size(); ++i) {
    Options options{.id = NodeId(i + 1), .state_dir = folder / std::to_string(i + 1)};
    options.state_machines = in_memory<Orders>();
    options.log_segment_bytes = 13 << 20;
    if (i > 0) options.join = {nodes[0]->address()};
    nodes[i] = require(NodeHost::start(std::move(options)));
    require(nodes[i]->wait_ready());
  }
  for (uint64_t shop = 0; shop < kShops; ++shop) {
    require(nodes[0]->create_group(group_of(shop), {NodeId(1), NodeId(2), NodeId(3)}));
  }

  // Sends all orders without waiting in between, so that many of them share a log write and a
  // message. An order with an unknown outcome may have been placed already. Repeating it is safe
  // only because the state machine ignores duplicates.
  std::atomic<uint64_t> placed{0};
  std::function<void(uint64_t, std::string)> place = [&](uint64_t shop, std::string order) {
    nodes[shop % nodes.size()]->propose_async(
        group_of(shop), SharedBytes::copy_of(order),
        [&place, &placed, shop, order](const ProposalResult& result) {
          if (result.outcome != Outcome::kApplied) return place(shop, order);
          ++placed;
        });
  };
  for (uint64_t order = 0; order < kOrders; ++order) {
    for (uint64_t shop = 0; shop < kShops; ++shop) place(shop, "order " + std::to_string(order));
  }
  wait_until("all orders are placed", [&] { return placed == kShops * kOrders; });

  std::array<int, 4> led{};
  for (uint64_t shop = 0; shop < kShops; ++shop) {
    const size_t count =
        require(nodes[0]->read<Orders>(group_of(shop), Consistency::kLinearizable,
                                       [](const Orders& orders) { return orders.count(); }));
    require(count == kOrders, "each shop has its orders");
    ++led[require(nodes[0]->group_status(group_of(shop))).leader.value];
  }
  std::printf("%d orders in %d shops; nodes 1, 2 and 3 lead %d, %d and %d groups\n",
              static_cast<int>(placed), static_cast<int>(kShops), led[1], led[2], led[3]);
}
