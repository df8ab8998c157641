// One of the three processes of bench/library/run: a node of the public library with an empty state
// machine, which proposes commands to the groups that it leads.
//
//     bench_library_node ID STATE_DIR WORKERS [JOIN_ADDRESS]
//
// A STATE_DIR of "-" keeps the log in memory. Prints its address, then answers each line of the
// standard input with a line of JSON:
//
//     create GROUPS                          makes nodes 1 to 3 the voters of groups 1 to GROUPS
//     load GROUPS IN_FLIGHT BYTES SECONDS    runs this node's share of the load
//
// It also carries the workload of bench/calls/run, which saves linking another binary:
//
//     bench_library_node calls JOIN_ADDRESS SECURITY_DIR

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <string>
#include <thread>
#include <vector>

#include "keyspace_calls.h"
#include "multiraft/node_host.h"

using namespace multiraft;

namespace {

using Clock = std::chrono::steady_clock;

void require(const Status& status) {
  if (status) return;
  std::fprintf(stderr, "bench_library_node: %s\n", status.to_string().c_str());
  std::_Exit(1);
}

class Empty final : public MemoryStateMachine {
 public:
  ApplyResult apply(const Command&) override { return {}; }
  std::string save() const override { return {}; }
  Status load(std::string_view) override { return Status::ok(); }
};

/// Counts latencies in buckets that are 1 % wide. Thread-safe.
class Histogram {
 public:
  void add(std::chrono::duration<double, std::micro> latency) {
    const double bucket = std::log(std::max(1.0, latency.count())) / kWidth;
    ++counts_[std::min(static_cast<size_t>(bucket), counts_.size() - 1)];
  }
  /// Pairs of microseconds and count.
  std::string to_json() const {
    std::string pairs;
    for (size_t i = 0; i < counts_.size(); ++i) {
      if (counts_[i] == 0) continue;
      pairs += pairs.empty() ? "[" : ",[";
      pairs += std::to_string(std::exp((static_cast<double>(i) + 0.5) * kWidth)) + "," +
               std::to_string(counts_[i]) + "]";
    }
    return "[" + pairs + "]";
  }

 private:
  static constexpr double kWidth = 0.01;
  std::array<std::atomic<uint64_t>, 1800> counts_{};
};

struct LoadOptions {
  uint64_t groups = 0;
  uint64_t in_flight = 0;  ///< In all groups and on all nodes together.
  size_t command_bytes = 0;
  double seconds = 0;
};

/// Clients that each propose their next command when the previous one is answered.
class Load {
 public:
  Load(NodeHost& host, const LoadOptions& options)
      : host_(host), options_(options), command_(options.command_bytes, 'v') {}

  void run() {
    const std::vector<GroupId> clients = local_clients();
    const Clock::time_point start = Clock::now();
    running_ = clients.size();
    for (const GroupId group : clients) propose(group, Clock::now());
    std::this_thread::sleep_for(std::chrono::duration<double>(options_.seconds));
    stopping_ = true;
    while (running_ > 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    std::cout << R"({"clients":)" << clients.size() << R"(,"failed":)" << failed_
              << R"(,"seconds":)" << std::chrono::duration<double>(Clock::now() - start).count()
              << R"(,"latencies_us":)" << latencies_.to_json() << "}" << std::endl;
  }

 private:
  /// Clients are assigned to the groups in turn. Returns the group of each one that runs here.
  std::vector<GroupId> local_clients() const {
    std::vector<GroupId> clients;
    for (uint64_t id = 1; id <= options_.groups; ++id) {
      const Result<GroupStatus> status = host_.group_status(GroupId(id));
      if (!status || status->role != Role::kLeader) continue;
      for (uint64_t i = id; i <= options_.in_flight; i += options_.groups) clients.emplace_back(id);
    }
    return clients;
  }

  void propose(GroupId group, Clock::time_point start) {
    host_.propose_async(
        group, SharedBytes::copy_of(command_),
        [this, group, start](const ProposalResult& result) { on_result(group, start, result); });
  }

  void on_result(GroupId group, Clock::time_point start, const ProposalResult& result) {
    const Clock::time_point now = Clock::now();
    if (result.outcome == Outcome::kApplied) {
      latencies_.add(now - start);
    } else {
      ++failed_;
    }
    if (!stopping_) return propose(group, now);
    --running_;
  }

  NodeHost& host_;
  const LoadOptions options_;
  const std::string command_;
  Histogram latencies_;
  std::atomic<uint64_t> failed_{0};
  std::atomic<size_t> running_{0};
  std::atomic<bool> stopping_{false};
};

void create_groups(NodeHost& host, uint64_t count) {
  const std::vector<NodeId> voters{NodeId(1), NodeId(2), NodeId(3)};
  // Nodes join the initial group as learners; this waits until they vote.
  for (const NodeId node : voters) require(host.set_member(GroupId(1), {.node = node}));
  for (uint64_t id = 2; id <= count; ++id) require(host.create_group(GroupId(id), voters));
  std::cout << "{}" << std::endl;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 4) require({StatusCode::kInvalidArgument, "ID STATE_DIR WORKERS [JOIN_ADDRESS]"});
  if (std::string_view(argv[1]) == "calls") {
    bench::run_keyspace_calls(argv[2], argv[3]);
    return 0;
  }
  Options options{.id = NodeId(std::stoull(argv[1]))};
  options.log_in_memory = std::string_view(argv[2]) == "-";
  if (!options.log_in_memory) options.state_dir = argv[2];
  options.state_machines = in_memory<Empty>();
  options.workers = static_cast<uint32_t>(std::stoul(argv[3]));
  if (argc > 4) options.join = {argv[4]};
  const auto started = NodeHost::start(std::move(options));
  require(started.status());
  NodeHost& host = **started;
  require(host.wait_ready());
  std::cout << '"' << host.address() << '"' << std::endl;

  LoadOptions load;
  for (std::string verb; std::cin >> verb >> load.groups;) {
    if (verb == "create") {
      create_groups(host, load.groups);
    } else if (std::cin >> load.in_flight >> load.command_bytes >> load.seconds) {
      Load(host, load).run();
    }
  }
}
