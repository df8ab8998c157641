#pragma once
// What the applications of the schedule `weak` share: a machine, a thread, and their judge.

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "client/caller.h"
#include "machines.h"
#include "weak_judge.h"

namespace multiraft::sim {

struct WeakScene {
  explicit WeakScene(Machines& all)
      : machines(all),
        judge(all),
        random(all.settings().seed ^ 0x3ea5),
        env(all.scheduler(), std::make_unique<env::SimFileSystem>(), all.settings().seed,
            all.api_network().attach("applications")),
        executor(env.start_executor("applications")) {}
  ~WeakScene() { env.kill(); }

  /// The nodes in the order in which a new client asks them.
  std::vector<uint64_t> nodes_of(Endpoints endpoints) {
    std::vector<uint64_t> nodes;
    for (const uint64_t id : machines.ids()) {
      if (id == weak_node || endpoints == Endpoints::kWeakOnly) continue;
      nodes.insert(nodes.begin() + static_cast<ptrdiff_t>(random.below(nodes.size() + 1)), id);
    }
    if (endpoints != Endpoints::kHealthy) nodes.insert(nodes.begin(), weak_node);
    return nodes;
  }
  /// The C++ client, with its default timeout.
  std::unique_ptr<client::Caller> new_caller(Endpoints endpoints) {
    client::Access access;
    for (const uint64_t id : nodes_of(endpoints)) {
      access.endpoints.push_back({SimNode::host_name(NodeId(id)), kApiPort});
    }
    client::Times times;
    times.silence_ns = kStreamSilenceNs;
    return std::make_unique<client::Caller>(env, *executor, std::move(access), times);
  }
  void after(int64_t ns, Task task) { executor->run_at(machines.now() + ns, std::move(task)); }

  Machines& machines;
  WeakJudge judge;
  Prng random;
  env::SimEnvironment env;
  const std::unique_ptr<env::Executor> executor;

  /// The node that is weak, or will be next.
  uint64_t weak_node = 1;
  /// False while the weak node is down or cannot read its connections, and shortly before. No
  /// client then relies on it alone.
  bool is_weak_node_reachable = true;
  bool has_ended = false;  ///< No further call begins.
};

}  // namespace multiraft::sim
