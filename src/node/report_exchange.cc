#include "node/report_exchange.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/sorted_ids.h"
#include "nodes/node_table.h"

namespace multiraft::node {
namespace {

constexpr int64_t kReportRoundNs = env::kSecond;
/// After the start, and until the clock is settled, nodes are asked as soon as they are connected.
constexpr int64_t kFirstReportsNs = 100 * env::kMillisecond;
constexpr int64_t kReportTimeoutNs = 3 * env::kSecond;
/// A group may have its quorum although most nodes are down. It must not wait for their clocks.
constexpr int64_t kClocksPatienceNs = 2 * env::kSecond;
constexpr size_t kCollectionCallersMax = 64;
/// In a larger cluster the nodes take turns, so that the cost per node does not grow.
constexpr size_t kAskedPerRoundMax = 16;

}  // namespace

ReportExchange::ReportExchange(NodeId self, const registry::RegistryEngine& registry,
                               nodes::ClusterClock& clock, nodes::ReportTable& table, Log log,
                               Describe describe, ReplicaInspector::OnProgress on_progress)
    : self_(self),
      registry_(registry),
      clock_(clock),
      table_(table),
      log_(std::move(log)),
      describe_(std::move(describe)),
      inspector_(self, registry, clock, std::move(on_progress)) {}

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
  if (!view->empty()) {
    follow(*view);
    clock_.decide(others_.size() + 1);
  }
  const bool is_young = now - started_ < kClocksPatienceNs;
  if (!is_young) waited_.store(true);
  ask_next(/*only_connected=*/!is_full);
  if (is_full) {
    next_full_round_ = now + kReportRoundNs;
    publish_own();  // The inspection does not end if a worker hangs.
    inspector_.inspect(*host_.load(), [this](const ReplicaInspector::Report&) { publish_own(); });
  }
  const bool hurries = is_young || !clock_.is_settled();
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
    fetch(node, /*fresh=*/false, [this, node](std::optional<Entry> entry) {
      asked_.erase(node);
      if (!entry || !contains(others_, node)) return table_.erase(node);
      publish(node, std::move(*entry), clock_.error_ns(node));
    });
  }
}

void ReportExchange::fetch(NodeId node, bool fresh, Fetched done) {
  auto answered = [this, node, fresh, asked_at = clock_.now_since_boot(),
                   done = std::move(done)](const Result<CallPayload>& answer) mutable {
    if (stopped_.load()) return;
    std::optional<nodes::SelfReport> report;
    if (answer && contains(others_, node)) report = nodes::decode_self_report(*answer);
    if (!report) return done(std::nullopt);
    const int64_t round_trip_ns = clock_.now_since_boot() - asked_at;
    host_.load()->transport().nodes().contacts().note_round_trip(node, round_trip_ns);
    clock_.sample(node, *report, round_trip_ns);
    clock_.decide(others_.size() + 1);
    fetch_replication(node, fresh, {std::move(*report)}, std::move(done));
  };
  host::NodeHost& host = *host_.load();
  host.ask(node, wire::RequestKind::kAdmin, SharedBytes::copy_of(nodes::kSelfReportQuery),
           kReportTimeoutNs, host.executor(0), std::move(answered));
}

void ReportExchange::fetch_replication(NodeId node, bool fresh, Entry entry, Fetched done) {
  // The node itself says whether it knows the query. Waiting for the cluster version would leave
  // health without these reports during a rolling upgrade, when they matter most.
  const uint64_t revision = entry.report.replication_revision;
  if (revision == 0) return done(std::move(entry));
  const auto known = table_.find(node);
  if (!fresh && known && known->replication && known->replication->revision == revision) {
    entry.replication = known->replication;
    return done(std::move(entry));
  }
  auto answered = [this, entry = std::move(entry),
                   done = std::move(done)](const Result<CallPayload>& answer) mutable {
    if (stopped_.load()) return;
    if (auto report = answer ? nodes::decode_replication_report(answer->body) : std::nullopt) {
      entry.replication = std::make_shared<const nodes::ReplicationReport>(std::move(*report));
    }
    done(std::move(entry));
  };
  const std::string_view query = fresh ? nodes::kFreshReplicationQuery : nodes::kReplicationQuery;
  host::NodeHost& host = *host_.load();
  host.ask(node, wire::RequestKind::kAdmin, SharedBytes::copy_of(query), kReportTimeoutNs,
           host.executor(0), std::move(answered));
}

void ReportExchange::publish_own() {
  if (stopped_.load()) return;
  publish(self_, {own_report(), 0, inspector_.last_report()}, clock_.own_error_ns());
}

void ReportExchange::publish(NodeId node, Entry entry, int64_t clock_error_ns) {
  const bool is_wrong = nodes::ClusterClock::is_wrong(clock_error_ns);
  entry.clock_error_ns = is_wrong ? clock_error_ns : 0;
  table_.put(node, std::move(entry));
  const auto clock = [node] { return "the clock of node " + to_string(node); };
  if (is_wrong && wrong_clocks_.insert(node).second) {
    log_(raft::LogLevel::kWarn,
         clock() + " is " + std::to_string(std::abs(clock_error_ns) / env::kSecond) +
             (clock_error_ns > 0 ? " s ahead of" : " s behind") + " the cluster's time");
  } else if (!is_wrong && wrong_clocks_.erase(node) > 0) {
    log_(raft::LogLevel::kInfo, clock() + " agrees with the cluster's time again");
  }
}

// -- Asking all nodes at once.

void ReportExchange::collect(Callback<void(nodes::FreshReports)> done) {
  host_.load()->executor(0).post([this, done = std::move(done)]() mutable {
    if (stopped_.load()) return;
    if (next_callers_.size() >= kCollectionCallersMax) return done(nullptr);
    // A collection that is under way may have reports from before this call.
    next_callers_.push_back(std::move(done));
    if (!collection_) begin_collection();
  });
}

void ReportExchange::begin_collection() {
  const auto view = registry_.view();
  if (!view->empty()) follow(*view);
  collection_ = std::make_shared<Collection>();
  collection_->callers = std::exchange(next_callers_, {});
  collection_->missing = 1 + others_.size();
  const auto is_over = [this, weak = std::weak_ptr(collection_)] {
    return stopped_.load() || weak.expired();
  };
  const auto add = [this, is_over](NodeId node, std::optional<Entry> entry) {
    if (is_over()) return;
    if (node == self_) publish_own();
    if (entry && contains(others_, node)) publish(node, *entry, clock_.error_ns(node));
    if (entry) collection_->table->put(node, std::move(*entry));
    if (--collection_->missing == 0) end_collection();
  };
  for (const NodeId node : others_) fetch(node, /*fresh=*/true, std::bind_front(add, node));
  host::NodeHost& host = *host_.load();
  host.executor(0).run_at(clock_.now() + host.time_limit_ns(kReportTimeoutNs, 2), [this, is_over] {
    if (!is_over()) end_collection();
  });
  inspector_.inspect(host, [this, is_over, add](ReplicaInspector::Report replication) {
    if (!is_over()) add(self_, Entry{own_report(), 0, std::move(replication)});
  });
}

void ReportExchange::end_collection() {
  Collection ended = std::move(*std::exchange(collection_, nullptr));
  for (auto& done : ended.callers) done(ended.table);
  if (!next_callers_.empty()) begin_collection();
}

// -- Answering.

bool ReportExchange::is_query(std::string_view payload) {
  return payload == nodes::kSelfReportQuery || payload == nodes::kReplicationQuery ||
         payload == nodes::kFreshReplicationQuery;
}

void ReportExchange::on_request(NodeId from, std::string_view query,
                                Callback<void(StatusCode, CallPayload)> respond) {
  if (!from || host_.load() == nullptr) {
    return respond(StatusCode::kUnavailable,
                   SharedBytes::copy_of("this node is starting, or does not know the sender"));
  }
  if (query == nodes::kSelfReportQuery) {
    return respond(StatusCode::kOk, nodes::encode(own_report()));
  }
  auto send = [respond = std::move(respond)](const ReplicaInspector::Report& report) mutable {
    if (report) return respond(StatusCode::kOk, SharedBytes::copy_of(nodes::encode(*report)));
    respond(StatusCode::kUnavailable, SharedBytes::copy_of("a worker has not responded yet"));
  };
  if (query == nodes::kReplicationQuery) return send(inspector_.last_report());
  host_.load()->executor(0).post([this, send = std::move(send)]() mutable {
    if (!stopped_.load()) inspector_.inspect(*host_.load(), std::move(send));
  });
}

nodes::SelfReport ReportExchange::own_report() const {
  nodes::SelfReport report;
  inspector_.describe(report);
  const host::NodeHost& host = *host_.load();
  report.disk_low = host.disk().low();
  report.disk_stalled = host.disk_stalled_ns().has_value();
  report.engine_stalled = host.engine_stalled_ns().has_value();
  report.stopping = stopping_.load();
  if (describe_) describe_(report);
  clock_.describe(report);
  return report;
}

}  // namespace multiraft::node
