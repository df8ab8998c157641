#include "world.h"

#include <time.h>

#include <algorithm>
#include <cmath>
#include <numeric>

#include "base/assert.h"
#include "base/range_groups.h"

namespace multiraft::placement {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kGiB = uint64_t{1} << 30;
constexpr uint64_t kReportSeconds = 10;
constexpr uint64_t kCompactionSeconds = 600;
constexpr uint64_t kElectionSeconds = 3;
/// One hour, minus the delay of the reports to the planner.
constexpr uint64_t kHour = 3600 - kReportSeconds;
/// Bandwidth of a node for the two replicas that it receives at a time.
constexpr uint64_t kReceivedMiBPerSecond = 64;
constexpr double kError = 0.05;        ///< Largest relative error of reports, in both directions.
constexpr double kLostActions = 0.01;  ///< Fraction of actions that are lost or refused.

GroupId range_id(uint32_t index) { return GroupId(kFirstRangeGroup.value + index); }
uint32_t index_of(GroupId id) { return static_cast<uint32_t>(id.value - kFirstRangeGroup.value); }

uint32_t thread_time_us() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return static_cast<uint32_t>(time.tv_sec * 1'000'000 + time.tv_nsec / 1000);
}

/// A random size between 4 and 128 MiB with a log-normal distribution around 60 MiB.
uint64_t any_size(Prng& random) {
  double exponent = 0;
  for (int i = 0; i < 12; ++i) exponent += static_cast<double>(random.below(1'000'000)) / 1e6;
  const double size = 60 * std::exp(0.5 * (exponent - 6));
  return static_cast<uint64_t>(std::clamp(size, 4.0, 128.0) * static_cast<double>(kMiB));
}

}  // namespace

World::World(const Setup& setup)
    : setup_(setup),
      random_(setup.seed),
      planner_({}, setup.seed),
      joined_(setup.nodes - setup.new_nodes) {
  for (uint32_t i = 0; i < setup_.nodes; ++i) {
    SimNode& node = nodes_.emplace_back();
    node.facts.id = NodeId(i + 1);
    node.facts.labels = Labels::parse("zone=" + std::to_string(i % setup_.zones)).value();
    node.facts.sync_us_p99 = 300 + random_.below(400);
  }
  place_ranges();
  make_disks();
  spread_load();
  for (uint32_t i = 0; i < joined_; ++i) report_node(i);
  for (uint32_t i = 0; i < ranges_.size(); ++i) {
    planner_.put_range(ranges_[i].record);
    report_load(i);
  }
}

void World::place_ranges() {
  for (uint32_t i = 0; i < setup_.ranges; ++i) {
    SimRange& range = ranges_.emplace_back();
    range.record.id = range_id(i);
    range.load.size_bytes = !setup_.empty_ranges ? any_size(random_) : i == 0 ? 10 * kMiB : 0;
    while (range.record.members.size() < 3) {
      const NodeId node(1 + random_.below(joined_));
      const auto shares_zone = [&](const Member& member) {
        return member.node.value % setup_.zones == node.value % setup_.zones;
      };
      const auto& members = range.record.members;
      if (std::none_of(members.begin(), members.end(), shares_zone)) {
        range.record.members.push_back({node});
      }
    }
    for (const Member& member : range.record.members) {
      node_of(member.node).data_bytes += range.load.size_bytes;
      ++node_of(member.node).replicas;
    }
    range.load.leader = range.record.members[random_.below(3)].node;
  }
}

void World::make_disks() {
  uint64_t data_bytes = 0;
  for (const SimNode& node : nodes_) data_bytes += node.data_bytes;
  const double mean = static_cast<double>(data_bytes) / setup_.nodes;
  // A minimum size for scenarios with almost no data.
  const double disk_bytes = std::max(setup_.disk_factor * mean, static_cast<double>(10 * kGiB));
  for (uint32_t i = 0; i < nodes_.size(); ++i) {
    const double factor = i < setup_.small_disks ? 0.85 : 1;
    nodes_[i].facts.disk_total_bytes = static_cast<uint64_t>(factor * disk_bytes);
    nodes_[i].least_bytes = nodes_[i].data_bytes;
  }
}

void World::spread_load() {
  std::vector<uint32_t> ranks(ranges_.size());
  std::iota(ranks.begin(), ranks.end(), 1);
  for (size_t i = ranks.size() - 1; i > 0; --i) std::swap(ranks[i], ranks[random_.below(i + 1)]);
  for (uint32_t i = 0; i < ranges_.size(); ++i) {
    ranges_[i].load.ops_per_s = setup_.skewed_load ? 40'000 / ranks[i] : 5;
  }
}

void World::run_until(uint64_t second) {
  while (second_ < second) step();
}

void World::run_until_quiet(uint64_t quiet_seconds, uint64_t limit) {
  uint64_t moves = figures_.moves;
  uint64_t since = second_;
  while (second_ < limit && second_ - since < quiet_seconds) {
    step();
    if (figures_.moves == moves) continue;
    moves = figures_.moves;
    since = second_;
  }
}

void World::step() {
  ++second_;
  while (!queue_.empty() && queue_.top().second <= second_) {
    const Event event = queue_.top();
    queue_.pop();
    handle(event);
  }
  for (auto i = static_cast<uint32_t>(second_ % kReportSeconds); i < joined_; i += kReportSeconds) {
    report_node(i);
  }
  measure_some_loads();
  plan();
  measure_disks();
  if (second_ % 60 == 0) samples_.push_back(sample());
}

void World::plan() {
  const uint32_t began_us = thread_time_us();
  const std::vector<Action> actions = planner_.plan(second_ * 1000);
  figures_.round_us.push_back(thread_time_us() - began_us);
  for (const Action& action : actions) {
    if (random_.chance(kLostActions)) {
      // The planner hears of only half of these failures.
      if (random_.chance(0.5)) planner_.refused(action.range);
      continue;
    }
    take(action);
  }
}

void World::take(const Action& action) {
  const uint32_t index = index_of(action.range);
  SimRange& range = ranges_[index];
  std::vector<Member>& members = range.record.members;
  const auto member_on = [&](NodeId node) {
    return std::find_if(members.begin(), members.end(),
                        [&](const Member& member) { return member.node == node; });
  };
  if (action.kind == ActionKind::kTransferLeader) {
    ++figures_.transfers;
    later(1 + random_.below(2), Event::Kind::kTransfer, index, action.to.value);
    return;
  }
  if (action.kind == ActionKind::kCancelMove) {
    remove_member(index, action.to);
    for (Member& member : members) member.phase = Phase::kSettled;
    later(1, Event::Kind::kShow, index);
    return;
  }
  // All ranges have three voters, so the planner needs no other kind of action.
  MR_ASSERT(action.kind == ActionKind::kMoveReplica);
  ++figures_.moves;
  ++figures_.reasons[action.reason];
  const auto came = arrivals_.find({index, action.from});
  if (came != arrivals_.end() && second_ - came->second < kHour &&
      action.reason != Reason::kDeadNode) {
    ++figures_.moved_twice;
  }
  member_on(action.from)->phase = Phase::kLeaving;
  members.push_back({action.to, action.role, Phase::kComing});
  SimNode& to = node_of(action.to);
  to.data_bytes += range.load.size_bytes;
  ++to.replicas;
  // The planner sees the change of the registry a second later.
  later(1, Event::Kind::kShow, index);
  const uint64_t mib = range.load.size_bytes / kMiB;
  later(2 + 2 * mib / kReceivedMiBPerSecond + random_.below(2), Event::Kind::kArrive, index,
        action.to.value);
}

void World::later(uint64_t seconds, Event::Kind kind, uint32_t subject, uint64_t value) {
  queue_.push({second_ + seconds, ++events_, kind, subject, value});
}

void World::handle(const Event& event) {
  switch (event.kind) {
    case Event::Kind::kShow:
      planner_.put_range(ranges_[event.subject].record);
      break;
    case Event::Kind::kArrive:
      arrive(event.subject, NodeId(event.value));
      break;
    case Event::Kind::kTransfer: {
      SimRange& range = ranges_[event.subject];
      const NodeId to(event.value);
      const auto& members = range.record.members;
      const bool is_member = std::any_of(members.begin(), members.end(), [&](const Member& member) {
        return member.node == to && member.phase == Phase::kSettled;
      });
      if (is_member && !node_of(to).is_silent) range.load.leader = to;
      report_load(event.subject);
      break;
    }
    case Event::Kind::kElect:
      elect(event.subject);
      break;
    case Event::Kind::kCompact:
      nodes_[event.subject].garbage_bytes -= event.value;
      break;
  }
}

void World::arrive(uint32_t index, NodeId to) {
  SimRange& range = ranges_[index];
  const auto& members = range.record.members;
  const auto in_phase = [&](Phase phase) {
    const auto at = std::find_if(members.begin(), members.end(),
                                 [&](const Member& member) { return member.phase == phase; });
    return at == members.end() ? NodeId{} : at->node;
  };
  if (in_phase(Phase::kComing) != to) return;  // It was cancelled.
  const NodeId from = in_phase(Phase::kLeaving);
  if (node_of(to).is_silent || node_of(range.load.leader).is_silent) {
    later(5, Event::Kind::kArrive, index, to.value);
    return;
  }
  remove_member(index, from);
  for (Member& member : range.record.members) member.phase = Phase::kSettled;
  arrivals_[{index, to}] = second_;
  planner_.put_range(range.record);
  if (range.load.leader == from) elect(index);
}

void World::remove_member(uint32_t index, NodeId id) {
  SimRange& range = ranges_[index];
  std::erase_if(range.record.members, [&](const Member& member) { return member.node == id; });
  SimNode& node = node_of(id);
  node.data_bytes -= range.load.size_bytes;
  --node.replicas;
  if (node.is_silent) {
    node.abandoned_bytes += range.load.size_bytes;
    return;
  }
  node.garbage_bytes += range.load.size_bytes;
  later(kCompactionSeconds, Event::Kind::kCompact, static_cast<uint32_t>(id.value - 1),
        range.load.size_bytes);
}

void World::elect(uint32_t index) {
  SimRange& range = ranges_[index];
  std::vector<NodeId> voters;
  for (const Member& member : range.record.members) {
    if (member.phase != Phase::kComing && !node_of(member.node).is_silent) {
      voters.push_back(member.node);
    }
  }
  if (2 * voters.size() <= 3) {
    later(kElectionSeconds, Event::Kind::kElect, index);
    return;
  }
  range.load.leader = voters[random_.below(voters.size())];
  report_load(index);
}

void World::join() {
  joined_ = setup_.nodes;
  for (uint32_t i = 0; i < joined_; ++i) report_node(i);
}

void World::silence(uint32_t index) {
  SimNode& node = nodes_[index];
  node.is_silent = true;
  node.facts.silent_since_ms = second_ * 1000;
  for (uint32_t i = 0; i < ranges_.size(); ++i) {
    if (ranges_[i].load.leader == node.facts.id) later(kElectionSeconds, Event::Kind::kElect, i);
  }
}

void World::restore(uint32_t index) {
  SimNode& node = nodes_[index];
  node.is_silent = false;
  node.facts.silent_since_ms = 0;
  // The node destroys the replicas that were replaced in the meantime.
  node.garbage_bytes += node.abandoned_bytes;
  later(kCompactionSeconds, Event::Kind::kCompact, index, node.abandoned_bytes);
  node.abandoned_bytes = 0;
}

void World::report_node(uint32_t index) {
  SimNode& node = nodes_[index];
  if (!node.is_silent) {
    node.facts.store_bytes = node.data_bytes + node.garbage_bytes;
    node.facts.disk_free_bytes =
        node.facts.disk_total_bytes - std::min(node.facts.disk_total_bytes, node.facts.store_bytes);
  }
  planner_.put_node(node.facts);
}

void World::report_load(uint32_t index) {
  SimRange& range = ranges_[index];
  Load told = range.load;
  const auto roughly = [&](uint64_t value) {
    const double error = kError * (static_cast<double>(random_.below(2001)) / 1000 - 1);
    return static_cast<uint64_t>(std::lround(static_cast<double>(value) * (1 + error)));
  };
  told.size_bytes = roughly(told.size_bytes);
  told.ops_per_s = roughly(told.ops_per_s);
  planner_.put_load(range.record.id, told);
}

void World::measure_some_loads() {
  // Each range reports a new value about every quarter of an hour.
  for (size_t i = 0; i < ranges_.size() / 900 + 1; ++i) {
    const auto index = static_cast<uint32_t>(random_.below(ranges_.size()));
    grow(index, setup_.growth_per_hour / 4);
    if (!node_of(ranges_[index].load.leader).is_silent) report_load(index);
  }
}

void World::grow(uint32_t index, double fraction) {
  SimRange& range = ranges_[index];
  const auto bytes = static_cast<uint64_t>(fraction * static_cast<double>(range.load.size_bytes));
  range.load.size_bytes += bytes;
  for (const Member& member : range.record.members) node_of(member.node).data_bytes += bytes;
}

/// The random distribution at the start is not the work of the planner, so only growth counts.
void World::measure_disks() {
  for (SimNode& node : nodes_) {
    node.least_bytes = std::min(node.least_bytes, node.used_bytes());
    if (node.used_bytes() == node.least_bytes) continue;
    figures_.disk_most = std::max(figures_.disk_most, node.used_share());
  }
}

double World::fullest_disk() const {
  return std::ranges::max_element(nodes_, {}, &SimNode::used_share)->used_share();
}

Sample World::sample() const {
  Sample sample;
  sample.second = second_;
  sample.moves = figures_.moves;
  sample.transfers = figures_.transfers;
  std::vector<double> load(nodes_.size());
  for (const SimRange& range : ranges_) {
    load[range.load.leader.value - 1] += static_cast<double>(range.load.ops_per_s + 1);
  }
  double data_sum = 0;
  double live = 0;
  double least = INFINITY;
  double most = 0;
  for (uint32_t i = 0; i < joined_; ++i) {
    const SimNode& node = nodes_[i];
    if (node.is_silent) {
      sample.missing += node.replicas;
      continue;
    }
    const auto data = static_cast<double>(node.data_bytes);
    data_sum += data;
    least = std::min(least, data);
    most = std::max(most, data);
    ++live;
  }
  const double mean = std::max(data_sum / live, 1.0);
  sample.fullest = most / mean;
  sample.emptiest = least / mean;
  sample.load_most = *std::max_element(load.begin(), load.end()) /
                     (std::accumulate(load.begin(), load.end(), 0.0) / live);
  return sample;
}

}  // namespace multiraft::placement
