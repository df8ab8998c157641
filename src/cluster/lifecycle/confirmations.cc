#include "cluster/lifecycle/confirmations.h"

#include <memory>
#include <set>
#include <utility>

#include "cluster/common/ask.h"
#include "cluster/common/roll_call.h"
#include "cluster/lifecycle/trust_link.h"

namespace multiraft::cluster {
namespace {

constexpr int64_t kOldNodePollNs = 50 * env::kMillisecond;

/// One round of questions. It ends when every node has responded, or when its time is up.
class ConfirmationRound : public std::enable_shared_from_this<ConfirmationRound> {
 public:
  ConfirmationRound(NodeContext& context, Callback<void(std::vector<NodeId>)> done)
      : context_(context), done_(std::move(done)) {}

  void start(TrustLink& link, int64_t wait_ns) {
    const auto self = shared_from_this();
    wait_ns_ = wait_ns;
    context_.after(wait_ns, [self] { self->finish(); });
    const uint32_t worker = context_.host.worker_of(registry::kRegistryGroup);
    for (const NodeId node : registered_nodes(*context_.view())) {
      // A restore adds thousands of users and revocations, and must not wait for each of them.
      if (node == context_.self || context_.host.is_silent(worker, node)) continue;
      ++missing_;
      ask_node(context_, node, EnforcementCheck{}, wait_ns, [self, node](const auto& response) {
        if (response.status().code() == StatusCode::kInvalidArgument) return self->ask_old(node);
        self->record(node, response.is_ok());
      });
    }
    link.check_enforcement(
        [self](const Status& status) { self->record(self->context_.self, status.is_ok()); });
  }

 private:
  /// A node of 0.3.0 or earlier does not know the check, but reports the version of its registry.
  void ask_old(NodeId node) {
    context_.read_barrier([self = shared_from_this(), node](const Status& status) {
      if (!status) return self->record(node, false);
      self->await_version(node, self->context_.view()->version());
    });
  }

  void await_version(NodeId node, LogIndex version) {
    if (!done_) return;
    ask_node(context_, node, MembersQuery{}, wait_ns_,
             [self = shared_from_this(), node, version](const Result<Members>& members) {
               if (!members || members->version >= version) {
                 return self->record(node, members.is_ok());
               }
               self->context_.after(kOldNodePollNs,
                                    [self, node, version] { self->await_version(node, version); });
             });
  }

  void record(NodeId node, bool has_confirmed) {
    if (has_confirmed) confirmed_.insert(node);
    if (--missing_ == 0) finish();
  }

  void finish() {
    if (!done_) return;
    std::vector<NodeId> nodes = registered_nodes(*context_.view());
    std::erase_if(nodes, [this](NodeId node) { return confirmed_.contains(node); });
    std::exchange(done_, nullptr)(std::move(nodes));
  }

  NodeContext& context_;
  Callback<void(std::vector<NodeId>)> done_;  ///< Null once the round has ended.
  int64_t wait_ns_ = 0;
  size_t missing_ = 1;  ///< Includes this node.
  std::set<NodeId> confirmed_;
};

}  // namespace

void find_unconfirmed_nodes(NodeContext& context, TrustLink& link, int64_t wait_ns,
                            Callback<void(std::vector<NodeId>)> done) {
  if (!link.is_secure()) return done({});
  std::make_shared<ConfirmationRound>(context, std::move(done))->start(link, wait_ns);
}

}  // namespace multiraft::cluster
