#include "node/report_exchange.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/sorted_ids.h"

namespace multiraft::node {
namespace {

constexpr int64_t kReportRoundNs = env::kSecond;
/// After the start, and until the clock is settled, nodes are asked as soon as they are connected.
constexpr int64_t kFirstReportsNs = 100 * env::kMillisecond;
constexpr int64_t kReportTimeoutNs = 3 * env::kSecond;
/// A group may have its quorum although most nodes are down. It must not wait for their clocks.
constexpr int64_t kClocksPatienceNs = 2 * env::kSecond;
constexpr int64_t kWorkerStalledNs = 10 * env::kSecond;
/// In a larger cluster the nodes take turns, so that the cost per node does not grow.
constexpr size_t kAskedPerRoundMax = 16;

}  // namespace

ReportExchange::ReportExchange(NodeId self, const registry::RegistryEngine& registry,
                               nodes::ClusterClock& clock, nodes::ReportTable& table, Log log,
                               Describe describe)
    : self_(self),
      registry_(registry),
      clock_(clock),
      table_(table),
      log_(std::move(log)),
      describe_(std::move(describe)) {}

void ReportExchange::start(host::NodeHost& host) {
  host_.store(&host);
  host.executor(0).post([this] {
    started_ = next_full_round_ = clock_.now();
    next_ = self_.value;  // So that not all nodes ask the same ones at the same time.
    round();
  });
}

// -- Asking.

void ReportExchange::round() {
  if (stopped_.load()) return;
  const env::MonotonicTime now = clock_.now();
  const std::shared_ptr<const registry::RegistryView> view = registry_.view();
  const bool is_full = now >= next_full_round_;
  const bool may_ask = view->cluster_version() >= nodes::kSelfReportsVersion;
  if (!view->empty()) {
    follow(*view);
    clock_.decide(others_.size() + 1);
  }
  const bool is_young = now - started_ < kClocksPatienceNs;
  if (!is_young || (!view->empty() && !may_ask)) waited_.store(true);
  if (may_ask) ask_next(/*only_connected=*/!is_full);
  if (is_full) {
    next_full_round_ = now + kReportRoundNs;
    inspect_replicas();
    publish(self_, own_report(), clock_.own_error_ns());
  }
  const bool hurries = is_young || (!clock_.is_settled() && (may_ask || view->empty()));
  host_.load()->executor(0).run_at(hurries ? now + kFirstReportsNs : next_full_round_,
                                   [this] { round(); });
}

void ReportExchange::follow(const registry::RegistryView& view) {
  for (const NodeId node : std::exchange(others_, {})) {
    if (view.node(node)) continue;
    clock_.forget(node);
    table_.erase(node);
    wrong_clocks_.erase(node);
  }
  for (const registry::NodeRecord& node : view.nodes()) {
    if (node.id != self_) others_.push_back(node.id);
  }
}

void ReportExchange::ask_next(bool only_connected) {
  host::NodeHost& host = *host_.load();
  for (size_t left = std::min(others_.size(), kAskedPerRoundMax); left > 0; --left) {
    const NodeId node = others_[next_++ % others_.size()];
    if (only_connected && (table_.find(node) || !host.transport().contact(node).connected)) {
      continue;
    }
    if (!asked_.insert(node).second) continue;
    host.ask(node, wire::RequestKind::kAdmin, SharedBytes::copy_of(nodes::kSelfReportQuery),
             kReportTimeoutNs, host.executor(0),
             [this, node, asked_at = clock_.now_since_boot()](const Result<SharedBytes>& answer) {
               if (!stopped_.load()) answered(node, asked_at, answer);
             });
  }
}

void ReportExchange::answered(NodeId node, env::MonotonicTime asked_at,
                              const Result<SharedBytes>& answer) {
  asked_.erase(node);
  std::optional<nodes::SelfReport> report;
  if (answer && contains(others_, node)) report = nodes::decode_self_report(answer->view());
  if (!report) return table_.erase(node);
  clock_.sample(node, *report, clock_.now_since_boot() - asked_at);
  clock_.decide(others_.size() + 1);
  publish(node, std::move(*report), clock_.error_ns(node));
}

void ReportExchange::publish(NodeId node, nodes::SelfReport report, int64_t clock_error_ns) {
  const bool is_wrong = nodes::ClusterClock::is_wrong(clock_error_ns);
  table_.put(node, {std::move(report), is_wrong ? clock_error_ns : 0});
  const auto clock = [node] { return "the clock of node " + to_string(node); };
  if (is_wrong && wrong_clocks_.insert(node).second) {
    log_(raft::LogLevel::kWarn,
         clock() + " is " + std::to_string(std::abs(clock_error_ns) / env::kSecond) +
             (clock_error_ns > 0 ? " s ahead of" : " s behind") + " the cluster's time");
  } else if (!is_wrong && wrong_clocks_.erase(node) > 0) {
    log_(raft::LogLevel::kInfo, clock() + " agrees with the cluster's time again");
  }
}

// -- Answering.

void ReportExchange::on_request(NodeId from,
                                Callback<void(StatusCode, SharedBytes)> respond) const {
  if (!from || host_.load() == nullptr) {
    return respond(StatusCode::kUnavailable,
                   SharedBytes::copy_of("this node is starting, or does not know the sender"));
  }
  respond(StatusCode::kOk, SharedBytes::copy_of(nodes::encode(own_report())));
}

void ReportExchange::inspect_replicas() {
  if (inspecting_since_ns_.load() != INT64_MAX) return;
  inspecting_since_ns_.store(clock_.now().ns);
  host::NodeHost& host = *host_.load();
  host.stats(host.executor(0), [this, &host](const host::HostStats& stats) {
    if (stopped_.load()) return;
    // The list costs time for every replica.
    if (stats.groups_without_leader == 0) return inspected(stats.replicas_stopped, {});
    host.list(host.executor(0), [this, stopped = stats.replicas_stopped](
                                    const std::vector<host::ReplicaStatus>& replicas) {
      inspected(stopped, replicas);
    });
  });
}

void ReportExchange::inspected(uint64_t stopped, const std::vector<host::ReplicaStatus>& replicas) {
  std::vector<GroupId> leaderless;
  for (const host::ReplicaStatus& replica : replicas) {
    if (replica.raft.soft_state.leader == raft::kNoReplica) leaderless.push_back(replica.group);
  }
  std::sort(leaderless.begin(), leaderless.end());
  leaderless.resize(std::min(leaderless.size(), nodes::SelfReport::kLeaderlessMax));
  inspecting_since_ns_.store(INT64_MAX);
  const MutexLock lock(mutex_);
  replicas_.replicas_stopped = stopped;
  replicas_.leaderless = std::move(leaderless);
}

nodes::SelfReport ReportExchange::own_report() const {
  nodes::SelfReport report;
  {
    const MutexLock lock(mutex_);
    report = replicas_;
  }
  const host::NodeHost& host = *host_.load();
  report.disk_low = host.disk().low();
  report.disk_stalled = host.disk_stalled_ns().has_value();
  report.engine_stalled = host.engine_stalled_ns().has_value();
  report.worker_stalled = inspecting_since_ns_.load() < clock_.now().ns - kWorkerStalledNs;
  if (describe_) describe_(report);
  clock_.describe(report);
  return report;
}

}  // namespace multiraft::node
