#include "service/health/node_problems.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <string>
#include <utility>

#include "base/version_range.h"
#include "env/clock.h"
#include "host/disk/disk_guard.h"
#include "nodes/port_problems.h"
#include "service/health/group_census.h"
#include "service/health/names.h"

namespace multiraft::service {
namespace {

constexpr size_t kPortProblemsShownMax = 16;

/// This also covers nodes that send no report. The size of a node's log segments is unknown here,
/// but it could only raise the threshold.
bool lacks_disk_space(const NodeInfo& node) {
  return node.disk_free_bytes < host::DiskThresholds::of(node.disk_total_bytes, 0).low_bytes;
}

Problem port_problem(NodeId node, const std::string& text) {
  const std::string summary = "node " + to_string(node) + ": " + text;
  if (text.starts_with(nodes::kRefusedConnectionsPrefix)) {
    return {"store_connections_refused", summary,
            "Raise -memory_mb or the limit of open files on that node, or move stores and their "
            "clients to other nodes",
            "multiraftctl -g GROUP member set NODES"};
  }
  // Nodes report only a text (etcd/port/store_port.cc). Another port would not help in these cases.
  if (text.ends_with("needs the setting client_ca")) {
    return {"store_port_failed", summary,
            "Create a CA with multiraftctl security tenant DIR, and give it to the store",
            "multiraftctl group set GROUP --client-ca DIR/client-ca.crt"};
  }
  if (text.ends_with("has no -security_dir")) {
    return {"store_port_failed", summary,
            "Give that node a security directory as described in docs/security.md, and restart it",
            "systemctl restart multiraft"};
  }
  return {"store_port_failed", summary,
          "Remove the cause on that node, or give the store another port",
          "multiraftctl group set GROUP --etcd-port PORT"};
}

void add_store_problems(cluster::ReplicationView& replication, std::vector<Problem>& problems) {
  const registry::RegistryView& view = replication.registry();
  std::set<GroupId> full;
  size_t port_problems = 0;
  for (const registry::NodeRecord& node : view.nodes()) {
    const auto& entry = replication.condition(node.id).entry;
    if (!entry) continue;
    full.insert(entry->report.full_stores.begin(), entry->report.full_stores.end());
    for (const std::string& problem : entry->report.port_problems) {
      if (++port_problems > kPortProblemsShownMax) break;
      problems.push_back(port_problem(node.id, problem));
    }
  }
  NameList names;
  for (const GroupId group : full) names.add(group);
  add_problem(problems, names,
              {"store_full", "etcd stores that have used up their quota and refuse puts",
               "Delete keys and compact, or raise the quota",
               "multiraftctl group set " + names.first() + " --quota-bytes BYTES"});
  NameList unreachable;
  for (const auto& [port, id] : *view.stores()) {
    const bool has_port = std::ranges::any_of(view.group(id)->members, [&](const auto& member) {
      const registry::NodeRecord* node = view.node(member.replica.node());
      return node && !node->etcd_host.empty();
    });
    if (!has_port) unreachable.add(id);
  }
  add_problem(problems, unreachable,
              {"store_unreachable", "etcd stores that no client can reach",
               "Start their members with -etcd HOST, or add a member that runs with it",
               "multiraftctl -g " + unreachable.first() + " member add NODE"});
}

void add_reported_problems(cluster::ReplicationView& replication, std::vector<Problem>& problems) {
  NameList disks;
  NameList engines;
  NameList workers;
  NameList stopped;
  NameList clocks;
  NameList locks;
  for (const registry::NodeRecord& node : replication.registry().nodes()) {
    const auto& entry = replication.condition(node.id).entry;
    if (!entry) continue;
    // A full disk stalls the log too. Its remedy is that of `disk_low`, not the node's removal.
    if (entry->report.disk_stalled && !entry->report.disk_low) disks.add(node.id);
    if (entry->report.engine_stalled) engines.add(node.id);
    if (entry->report.worker_stalled) workers.add(node.id);
    if (entry->report.replicas_stopped > 0) stopped.add(node.id);
    if (const uint64_t age_s = entry->report.old_lock_s; age_s != 0) {
      locks.add(node.id, " (" + std::to_string(age_s) + " s)");
    }
    if (const int64_t error_ns = entry->clock_error_ns; error_ns != 0) {
      clocks.add(node.id, " (" + std::to_string(std::abs(error_ns) / env::kSecond) +
                              (error_ns > 0 ? " s ahead)" : " s behind)"));
    }
  }
  add_problem(problems, disks,
              {"disk_stalled", "nodes whose disk hangs",
               "See \"A disk that hangs\" in docs/operate/disks.md. If the disk does not recover, "
               "remove the node",
               "multiraftctl node remove " + disks.first()});
  add_problem(problems, engines,
              {"engine_stalled", "nodes whose engine accepts no writes",
               "See \"An engine that accepts no writes\" in docs/operate/disks.md, and read the "
               "log on their machines",
               "journalctl -u multiraft"});
  add_problem(problems, workers,
              {"worker_stalled", "nodes with a worker that does not respond",
               "If this persists, restart them on their machines", "systemctl restart multiraft"});
  add_problem(problems, stopped,
              {"replicas_stopped", "nodes with replicas that have stopped",
               "See docs/operate/failures.md. The log on their machines gives the cause",
               "journalctl -u multiraft"});
  add_problem(
      problems, locks,
      {"old_locks", "nodes with keys that a transaction has locked for a long time",
       "Bring back the range with the transaction's first key. To list the locks of a range",
       "multiraftctl range show RANGE"});
  add_problem(problems, clocks,
              {"clock_offset", "nodes whose clock differs from the cluster's time",
               "See \"Clocks\" in docs/operate/monitor.md, and set the clock on their machines",
               "timedatectl set-ntp true"});
}

/// Every other reason why a node is not ready is a problem of its own. A drain is only a notice.
void add_missing_readiness(cluster::ReplicationView& replication, std::vector<Problem>& problems) {
  NameList drained;
  for (const registry::NodeRecord& node : replication.registry().nodes()) {
    const nodes::CopyState state = replication.condition(node.id).state;
    if (state == nodes::CopyState::kDown || state == nodes::CopyState::kImpaired) continue;
    if (!node.draining) return;
    drained.add(node.id);
  }
  add_problem(problems, drained,
              {"no_ready_node", "no node is ready, because all working nodes are drained",
               "A load balancer has no node to send requests to, so end a drain",
               "multiraftctl node undrain " + drained.first(), /*is_outage=*/true});
}

}  // namespace

void assess_nodes(const std::vector<NodeInfo>& known, cluster::ReplicationView& replication,
                  bool has_lost_quorum, Health& health) {
  NameList too_old;
  NameList dead;
  NameList unreachable;
  NameList low;
  for (const NodeInfo& node : known) {
    const std::string address = " (" + node.raft_address + ")";
    if (node.is_too_old) too_old.add(node.id, address);
    if (node.dead) {
      dead.add(node.id, address);
      continue;
    }
    const cluster::NodeCondition& condition = replication.condition(node.id);
    const bool is_suspect = node.state == "suspect";
    ++(is_suspect ? health.suspect : health.live);
    if (is_suspect || condition.state == nodes::CopyState::kUnknown) {
      unreachable.add(node.id, address);
    }
    if (condition.disk_low || lacks_disk_space(node)) low.add(node.id);
  }
  health.dead = dead.count();

  // Nodes that fail together are declared dead one by one, so a quorum may be gone unnoticed.
  const bool may_lack_quorum =
      unreachable.count() > 0 || std::ranges::any_of(health.problems, [](const Problem& problem) {
        return problem.code.name() == "registry_unavailable" || problem.code.name() == "no_leader";
      });
  Problem problem{"nodes_dead", "dead nodes",
                  "Start them again. If a node will not come back, remove it",
                  "multiraftctl node remove " + dead.first(), has_lost_quorum};
  // A group without a quorum cannot remove a member, so `node remove` would be refused.
  if (has_lost_quorum) {
    problem.advice =
        "Start them again, because groups are down without them. Only if they are lost "
        "permanently, recover, which can lose the latest writes";
    problem.command = recovery_command(replication);
  } else if (may_lack_quorum) {
    problem.advice = "Start them again, and check whether more nodes have failed";
    problem.command = "multiraftctl node list";
  }
  add_problem(health.problems, too_old,
              {"nodes_too_old", "nodes whose release is too old to take part",
               upgrade_path() + ". To see the version of each node", "multiraftctl node list"});
  add_problem(health.problems, dead, std::move(problem));
  add_problem(health.problems, unreachable,
              {"nodes_unreachable", "nodes that some other nodes cannot reach",
               "Check that they run, and that TCP and UDP reach their Raft port",
               "multiraftctl node show " + unreachable.first()});
  add_problem(health.problems, low,
              {"disk_low", "nodes with nearly full disks",
               "Free disk space as described in docs/operate/full-disk.md, and check the result",
               "multiraftctl node show " + low.first()});
  add_missing_readiness(replication, health.problems);
  add_reported_problems(replication, health.problems);
  add_store_problems(replication, health.problems);
}

}  // namespace multiraft::service
