#pragma once
// Simulates a cluster of any size for the planner, in steps of a second. Copying a replica takes
// time, reports are late and slightly wrong, removed data stays on the disks for minutes, and some
// actions are lost.

#include <cstdint>
#include <map>
#include <queue>
#include <vector>

#include "base/prng.h"
#include "placement/planner.h"

namespace multiraft::placement {

struct Setup {
  uint32_t nodes = 100;
  uint32_t ranges = 100'000;
  uint32_t zones = 10;
  uint32_t new_nodes = 0;      ///< The last ones, which enter the cluster with join().
  double disk_factor = 5;      ///< Disk size / mean data of a node.
  uint32_t small_disks = 0;    ///< So many nodes have 15 % smaller disks.
  bool empty_ranges = false;   ///< All are empty except the first one with 10 MiB.
  bool skewed_load = false;    ///< Zipf: the n-th busiest range has 1/n of the highest load.
  double growth_per_hour = 0;  ///< Ranges grow by this fraction of their size.
  uint64_t seed = 7;
};

/// The state at the end of a minute.
struct Sample {
  uint64_t second = 0;
  double fullest = 0;    ///< Data of the fullest node / mean.
  double emptiest = 0;   ///< Data of the emptiest node / mean.
  double load_most = 0;  ///< Led load of the busiest node / mean.
  uint64_t moves = 0;    ///< Number of moves so far.
  uint64_t transfers = 0;
  uint64_t missing = 0;  ///< Replicas on silent nodes.
};

struct Figures {
  uint64_t moves = 0;
  std::map<Reason, uint64_t> reasons;
  uint64_t moved_twice = 0;  ///< Replicas that moved on within an hour.
  uint64_t transfers = 0;
  double disk_most = 0;            ///< Highest used fraction of a disk that had been emptier.
  std::vector<uint32_t> round_us;  ///< Processor time of each round of planning.
};

class World {
 public:
  explicit World(const Setup& setup);

  uint64_t second() const { return second_; }
  void run_until(uint64_t second);
  /// Runs until there were no moves for `quiet_seconds`, or until `limit`.
  void run_until_quiet(uint64_t quiet_seconds, uint64_t limit);
  /// Adds the new nodes, which are empty.
  void join();
  /// Disconnects a node, and connects it again.
  void silence(uint32_t node);
  void restore(uint32_t node);

  const Figures& figures() const { return figures_; }
  const std::vector<Sample>& samples() const { return samples_; }
  Sample sample() const;
  uint32_t replicas_on(uint32_t node) const { return nodes_[node].replicas; }
  /// The used fraction of the disk that is fullest now.
  double fullest_disk() const;
  uint32_t nodes() const { return setup_.nodes; }
  uint32_t ranges() const { return setup_.ranges; }

 private:
  struct SimNode {
    Node facts;
    uint64_t data_bytes = 0;       ///< Size of its replicas.
    uint64_t garbage_bytes = 0;    ///< Removed replicas before the next compaction.
    uint64_t abandoned_bytes = 0;  ///< Replicas that were replaced while it was silent.
    uint64_t least_bytes = 0;      ///< The least that its disk ever held.
    uint32_t replicas = 0;
    bool is_silent = false;

    uint64_t used_bytes() const { return data_bytes + garbage_bytes + abandoned_bytes; }
    double used_share() const {
      return static_cast<double>(used_bytes()) / static_cast<double>(facts.disk_total_bytes);
    }
  };
  struct SimRange {
    Range record;
    Load load;  ///< The real values.
    uint64_t told_ops = 0;
  };
  struct Event {
    enum class Kind : uint8_t { kShow, kArrive, kTransfer, kElect, kCompact };
    uint64_t second = 0;
    uint64_t order = 0;
    Kind kind = Kind::kArrive;
    uint32_t subject = 0;  ///< Index of a range, or of a node for kCompact.
    uint64_t value = 0;    ///< A node id, or the number of removed bytes.
    friend bool operator<(const Event& a, const Event& b) {
      return std::pair(a.second, a.order) > std::pair(b.second, b.order);
    }
  };

  void place_ranges();
  void make_disks();
  void spread_load();
  void step();
  void plan();
  void take(const Action& action);
  void handle(const Event& event);
  void later(uint64_t seconds, Event::Kind kind, uint32_t subject, uint64_t value = 0);
  void arrive(uint32_t range, NodeId to);
  void remove_member(uint32_t range, NodeId node);
  void elect(uint32_t range);
  void report_node(uint32_t node);
  void report_load(uint32_t range);
  void measure_some_loads();
  void grow(uint32_t range, double fraction);
  void measure_disks();
  SimNode& node_of(NodeId id) { return nodes_[id.value - 1]; }
  const SimNode& node_of(NodeId id) const { return nodes_[id.value - 1]; }

  const Setup setup_;
  Prng random_;
  Planner planner_;
  uint64_t second_ = 1000;
  uint32_t joined_;  ///< Number of nodes that are in the cluster.
  uint64_t events_ = 0;
  std::vector<SimNode> nodes_;
  std::vector<SimRange> ranges_;
  std::priority_queue<Event> queue_;
  /// When a replica of the range last arrived on the node.
  std::map<std::pair<uint32_t, NodeId>, uint64_t> arrivals_;
  Figures figures_;
  std::vector<Sample> samples_;
};

}  // namespace multiraft::placement
