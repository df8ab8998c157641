// Replicates one state machine on three nodes and survives the failure of one of them.
//
// To keep the example short all nodes run in one process. In production each runs on its own
// machine, with the same code.

#include <array>
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <string_view>

#include "common.h"
#include "multiraft/node_host.h"

namespace {

using namespace multiraft;

constexpr GroupId kGroup{1};

/// Adds numbers.
class Sum final : public MemoryStateMachine {
 public:
  ApplyResult apply(const Command& command) override {
    int64_t number = 0;
    const std::string_view text = command.data;
    if (std::from_chars(text.data(), text.data() + text.size(), number).ec != std::errc()) {
      return {.code = 1, .data = {}};  // Invalid, on every replica.
    }
    sum_ += number;
    return {.code = 0, .data = SharedBytes::copy_of(std::to_string(sum_))};
  }
  std::string save() const override { return std::to_string(sum_); }
  Status load(std::string_view state) override {
    const auto read = std::from_chars(state.data(), state.data() + state.size(), sum_);
    return read.ec == std::errc() ? Status::ok() : Status(StatusCode::kCorruption, "no number");
  }
  int64_t sum() const { return sum_; }

 private:
  int64_t sum_ = 0;
};

/// Repeats the proposal while it is certainly not applied, for example during an election.
ProposalResult add(NodeHost& host, std::string_view number) {
  ProposalResult result;
  wait_until("the number is added", [&] {
    result = host.propose(kGroup, number);
    return result.outcome != Outcome::kNotApplied;
  });
  require(result.status);
  return result;
}

}  // namespace

int main() {
  const TemporaryFolder folder;
  std::array<std::unique_ptr<NodeHost>, 3> nodes;
  for (size_t i = 0; i < nodes.size(); ++i) {
    Options options{.id = NodeId(i + 1), .state_dir = folder / std::to_string(i + 1)};
    options.state_machines = in_memory<Sum>();
    options.log_segment_bytes = 13 << 20;  // Three nodes share one disk here.
    if (i > 0) options.join = {nodes[0]->address()};
    nodes[i] = require(NodeHost::start(std::move(options)));
    require(nodes[i]->wait_ready());
  }
  wait_until("all three vote", [&] {
    size_t voters = 0;
    for (const GroupMember& member : require(nodes[0]->group_status(kGroup)).members) {
      voters += member.voter ? 1 : 0;
    }
    return voters == nodes.size();
  });

  add(*nodes[0], "40");
  const ProposalResult second = add(*nodes[1], "2");  // Any member accepts proposals.
  std::printf("40 + 2 = %s\n", std::string(second.result.data.view()).c_str());

  nodes[0].reset();
  // A proposal that is forwarded to the stopped node has an unknown outcome, and repeating it could
  // add the number twice.
  wait_until("another node leads", [&] {
    const NodeId leader = require(nodes[1]->group_status(kGroup)).leader;
    return leader == NodeId(2) || leader == NodeId(3);
  });
  add(*nodes[1], "-21");  // Two of three nodes are still a majority.
  const int64_t sum = require(nodes[2]->read<Sum>(kGroup, Consistency::kLinearizable,
                                                  [](const Sum& state) { return state.sum(); }));
  std::printf("42 - 21 = %lld, without node 1\n", static_cast<long long>(sum));
  require(sum == 21, "the sum is 21");
}
