#include "large_cluster.h"

#include <algorithm>
#include <format>

#include "base/range_size.h"

namespace multiraft::sim {
namespace {

// The sender also pays for the receiver. Most messages have a response, so both get the same load.
constexpr int64_t kMessageNs = 20 * env::kMicrosecond;
constexpr int64_t kByteNs = 20;
constexpr int64_t kCommandNs = 20 * env::kMicrosecond;

constexpr uint64_t kZoneCount = 3;
constexpr int64_t kTickNs = 10 * env::kMillisecond;
constexpr int64_t kDrainNs = 5 * env::kSecond;
constexpr int64_t kDownNs = 3 * env::kSecond;
constexpr int64_t kStartNsMax = 120 * env::kSecond;

NodeSettings settings_of_large_node(uint64_t id, uint64_t declared_size_factor) {
  NodeSettings settings;
  settings.id = NodeId(id);
  if (id > 1) settings.join = {NodeId(1)};
  settings.engine.kind = MachineKind::kDisk;
  settings.engine.unflushed_max = 10'000;
  settings.engine.declared_size_factor = declared_size_factor;
  settings.range_bytes_max = kUsualRangeBytes;
  settings.has_usual_upkeep = true;
  settings.labels = std::format("zone=z{}", id % kZoneCount);
  settings.heartbeat_ns = 100 * env::kMillisecond;
  settings.election_ns = env::kSecond;
  settings.request_timeout_ns = 10 * env::kSecond;
  settings.log_segment_bytes = limits::kMiB;
  return settings;
}

}  // namespace

LargeCluster::LargeCluster(uint64_t seed, uint64_t nodes, uint64_t declared_size_factor,
                           Trace trace)
    : trace_(std::move(trace)),
      scheduler_(seed),
      network_(scheduler_, seed),
      wiretap_(
          network_, seed, [this](const wire::GroupMessage&) { count_message(); },
          [this](const std::string&, const wire::Request&) { count_message(); }) {
  wiretap_.at_each_write([this](size_t bytes) { spend(static_cast<int64_t>(bytes) * kByteNs); });
  watch_.applied = [this](NodeId, GroupId, const Command&) { spend(kCommandNs); };
  watch_.leads = [](NodeId, GroupId, Term) {};
  watch_.say = [this](NodeId node, std::string_view text) {
    if (trace_) say(std::format("node {}: {}", node.value, text));
  };
  watch_.ends = [this] { violate("REFUSED: a node exits unexpectedly"); };
  for (uint64_t id = 1; id <= nodes; ++id) {
    nodes_[id] = std::make_unique<SimNode>(
        scheduler_, network_, settings_of_large_node(id, declared_size_factor), seed + id, watch_);
    for (uint64_t other = 1; other <= nodes; ++other) {
      if (other % kZoneCount == id % kZoneCount) continue;
      network_.set_delay(SimNode::host_name(NodeId(id)), SimNode::host_name(NodeId(other)),
                         {kZoneRoundTripNs / 2 - env::kMillisecond, kZoneRoundTripNs / 2});
    }
  }
}

bool LargeCluster::found() {
  start(1);
  if (!wait("node 1 is not ready", kStartNsMax, [this] { return node(1).ready(); })) return false;
  for (uint64_t id = 2; id <= size() && pass(100 * env::kMillisecond); ++id) start(id);
  return wait("some nodes do not join", kStartNsMax, [this] {
    return std::ranges::all_of(nodes_, [](const auto& each) { return each.second->ready(); });
  });
}

bool LargeCluster::restart(uint64_t id) {
  node(id).begin_drain();
  if (!pass(kDrainNs)) return false;
  node(id).stop();
  if (!pass(kDownNs)) return false;
  start(id);
  return wait(std::format("node {} is not ready after its restart", id), kStartNsMax,
              [this, id] { return node(id).ready(); });
}

void LargeCluster::start(uint64_t id) {
  if (const Status status = node(id).start(); !status) violate("REFUSED: " + status.to_string());
}

void LargeCluster::spend(int64_t ns) {
  work_ns_ += ns;
  scheduler_.spend(ns);
}

void LargeCluster::count_message() {
  ++messages_;
  spend(kMessageNs);
}

void LargeCluster::step() {
  scheduler_.advance(kTickNs);
  if (tick_) tick_();
}

bool LargeCluster::wait(const std::string& what, int64_t limit_ns,
                        const std::function<bool()>& done) {
  for (const env::MonotonicTime end = now() + limit_ns; violation_.empty() && !done(); step()) {
    if (now() >= end) violate("STUCK: " + what);
  }
  return violation_.empty();
}

bool LargeCluster::pass(int64_t ns) {
  for (const env::MonotonicTime end = now() + ns; violation_.empty() && now() < end;) step();
  return violation_.empty();
}

void LargeCluster::violate(const std::string& what) {
  say(what);
  if (violation_.empty()) violation_ = what;
}

void LargeCluster::say(const std::string& text) const {
  if (trace_) trace_(std::format("{:.3f} {}", static_cast<double>(now() - began_) / 1e9, text));
}

}  // namespace multiraft::sim
