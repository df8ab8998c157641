#include "cluster/lifecycle/confirmations.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "base/feature.h"
#include "cluster/common/ask.h"
#include "cluster/common/roll_call.h"
#include "cluster/lifecycle/trust_link.h"

namespace multiraft::cluster {
namespace {

/// Includes the time that a node takes to notice the end of its lease, and the drift of its clock.
constexpr auto kLeaseSeconds = static_cast<uint32_t>(kRegistryLeaseNs / env::kSecond) + 2;

/// One round of questions. It ends when every node has responded, or when its time is up.
class ConfirmationRound : public std::enable_shared_from_this<ConfirmationRound> {
 public:
  ConfirmationRound(NodeContext& context, Callback<void(Unconfirmed)> done)
      : context_(context), done_(std::move(done)) {}

  void start(TrustLink& link, int64_t wait_ns) {
    const auto self = shared_from_this();
    context_.after(wait_ns, [self] { self->finish(); });
    const uint32_t worker = context_.host.worker_of(registry::kRegistryGroup);
    for (const NodeId node : registered_nodes(*context_.view())) {
      // A restore adds thousands of users and revocations, and must not wait for each of them.
      if (node == context_.self || context_.host.is_silent(worker, node)) continue;
      ++missing_;
      ask_node(context_, node, EnforcementCheck{}, wait_ns,
               [self, node](const auto& response) { self->record(node, response); });
    }
    link.check_enforcement(
        [self](const Result<Silences>& response) { self->record(self->context_.self, response); });
  }

 private:
  void record(NodeId node, const Result<Silences>& response) {
    if (response) confirmed_.emplace(node, *response);
    if (TrustLink::is_refusing_users(response.status())) refusing_.insert(node);
    if (--missing_ == 0) finish();
  }

  void finish() {
    if (!done_) return;
    const std::set<NodeId> removed = unaware_removed_nodes();
    std::vector<NodeId> nodes = registered_nodes(*context_.view());
    nodes.insert(nodes.end(), removed.begin(), removed.end());
    std::ranges::sort(nodes);
    const size_t node_count = nodes.size();
    std::erase_if(nodes, [this](NodeId node) { return confirmed_.contains(node); });
    const std::optional<uint32_t> seconds = seconds_max(nodes, node_count);
    if (seconds == 0U) std::erase_if(nodes, [&](NodeId node) { return removed.contains(node); });
    std::exchange(done_, nullptr)({nodes, seconds});
  }

  /// A node that was removed without its knowledge admits users like any partitioned node.
  std::set<NodeId> unaware_removed_nodes() const {
    std::set<NodeId> removed;
    std::set<NodeId> aware;
    for (const auto& [witness, silences] : confirmed_) {
      for (const Silence& each : silences) {
        if (!context_.view()->node(each.node)) removed.insert(each.node);
        if (each.seconds == TrustLink::kKnowsOfRemoval) aware.insert(each.node);
      }
    }
    for (const NodeId node : aware) removed.erase(node);
    return removed;
  }

  /// The unconfirmed nodes can renew their leases without the change only if they are a majority.
  /// Otherwise their last such renewal needed a contact between one of them and a confirmed node.
  std::optional<uint32_t> seconds_max(const std::vector<NodeId>& nodes, size_t node_count) const {
    if (std::ranges::includes(refusing_, nodes)) return 0;
    if (!has_feature(context_.view()->cluster_version(), Feature::kRegistryLeases))
      return std::nullopt;
    if (2 * nodes.size() > node_count) return std::nullopt;
    uint32_t silent_s = kLeaseSeconds;
    for (const auto& [witness, silences] : confirmed_) {
      for (const NodeId node : nodes) {
        const auto found = std::ranges::find(silences, node, &Silence::node);
        silent_s = std::min(silent_s, found == silences.end() ? 0 : found->seconds);
      }
    }
    return kLeaseSeconds - silent_s;
  }

  NodeContext& context_;
  Callback<void(Unconfirmed)> done_;  ///< Null once the round has ended.
  size_t missing_ = 1;                ///< Includes this node.
  std::map<NodeId, Silences> confirmed_;
  std::set<NodeId> refusing_;
};

}  // namespace

void find_unconfirmed_nodes(NodeContext& context, TrustLink& link, int64_t wait_ns,
                            Callback<void(Unconfirmed)> done) {
  if (!link.is_secure()) return done({});
  std::make_shared<ConfirmationRound>(context, std::move(done))->start(link, wait_ns);
}

}  // namespace multiraft::cluster
