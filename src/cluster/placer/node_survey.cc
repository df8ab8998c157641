#include "cluster/placer/node_survey.h"

#include <utility>

#include "cluster/common/ask.h"

namespace multiraft::cluster {
namespace {

/// A node is silent if questions fail for this many election timeouts. A quick restart is shorter.
constexpr int64_t kSilentElections = 3;

}  // namespace

void NodeSurvey::follow(const registry::RegistryView& view) {
  std::erase_if(nodes_, [&](const auto& known) {
    const registry::NodeRecord* record = view.node(known.first);
    return !record || record->uuid != known.second.uuid;
  });
  for (const registry::NodeRecord& record : view.nodes()) {
    if (nodes_.contains(record.id)) continue;
    nodes_[record.id].uuid = record.uuid;
    ask(record.id);
  }
}

void NodeSurvey::ask_all(std::vector<std::string> problems) {
  problems_ = std::move(problems);
  for (const auto& [id, entry] : nodes_) ask(id);
}

void NodeSurvey::ask(NodeId id) {
  const auto asked = nodes_.find(id);
  if (asked == nodes_.end() || std::exchange(asked->second.is_asked, true)) return;
  ask_node_(id, LoadQuery{asked->second.next, problems_},
            if_alive(lifetime_, [this, id](const Result<CallPayload>& answer) {
              const auto found = nodes_.find(id);
              if (found == nodes_.end()) return;
              Entry& entry = found->second;
              entry.is_asked = false;
              const Result<NodeLoad> load = read_answer<LoadQuery>(answer);
              if (!load || load->uuid != entry.uuid) return failed(id, entry);
              answered(id, entry, *load);
            }));
}

void NodeSurvey::answered(NodeId id, Entry& entry, const NodeLoad& load) {
  const bool is_news = !answers(id);
  entry.has_answered = true;
  entry.failing_since_ms = 0;
  entry.next = load.next;
  placement::Node& facts = entry.facts;
  facts.labels = *placement::Labels::parse(load.labels);  // The decoder has checked them.
  facts.disk_total_bytes = load.disk_total_bytes;
  facts.disk_free_bytes = load.disk_free_bytes;
  facts.store_bytes = load.store_bytes;
  facts.sync_us_p99 = load.sync_us_p99;
  facts.cpu_percent = load.cpu_percent;
  facts.stalled = load.stalled;
  facts.disk_low = load.disk_low;
  facts.draining = load.stopping;
  facts.silent_since_ms = 0;
  on_load_(id, load.ranges, is_news);
}

/// Silence is measured between failures, not from the last answer: after a pause of this process
/// all nodes would seem dead.
void NodeSurvey::failed(NodeId id, Entry& entry) {
  const uint64_t now_ms = planner_ms(context_.now());
  if (entry.failing_since_ms == 0) entry.failing_since_ms = now_ms;
  const auto failing_ns = static_cast<int64_t>(now_ms - entry.failing_since_ms) * env::kMillisecond;
  if (failing_ns >= kSilentElections * context_.timing.election_ns) {
    entry.facts.silent_since_ms = entry.failing_since_ms;
  }
  if (!awaits(id)) return;
  // It is probably joining, and ranges may be waiting for it.
  context_.after(context_.timing.heartbeat_ns, if_alive(lifetime_, [this, id] { ask(id); }));
}

placement::Node NodeSurvey::facts(const registry::NodeRecord& record) const {
  const Entry& entry = nodes_.at(record.id);
  placement::Node node = entry.facts;
  // A node that was down when this survey began still occupies its zone.
  if (!entry.has_answered) node.labels = record.labels;
  node.id = record.id;
  node.draining |= record.draining;
  node.leaving = record.state == registry::NodeState::kLeaving;
  return node;
}

bool NodeSurvey::answers(NodeId id) const {
  const auto found = nodes_.find(id);
  return found != nodes_.end() && found->second.has_answered && found->second.failing_since_ms == 0;
}

bool NodeSurvey::awaits(NodeId id) const {
  const Entry& entry = nodes_.at(id);
  return !entry.has_answered && entry.facts.silent_since_ms == 0;
}

}  // namespace multiraft::cluster
