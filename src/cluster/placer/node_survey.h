#pragma once
// Asks all nodes for their load, and notices those that are silent.

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/call_payload.h"
#include "base/lifetime.h"
#include "cluster/common/messages.h"
#include "cluster/common/node_context.h"
#include "placement/types.h"

namespace multiraft::cluster {

/// Sends a request to a node, which may be this one. The answer never comes during the call.
using AskNode =
    std::function<void(NodeId, const AdminRequest&, Callback<void(Result<CallPayload>)>)>;

/// A time as the planner counts it, for which 0 means "never".
inline uint64_t planner_ms(env::MonotonicTime time) {
  return static_cast<uint64_t>(time.ns / env::kMillisecond) + 1;
}

/// On the controller's executor, at the leader of group 0.
class NodeSurvey {
 public:
  /// `is_news`: the node had not answered the previous question, or there was none.
  using OnLoad = std::function<void(NodeId, const std::vector<LedRange>&, bool is_news)>;

  NodeSurvey(NodeContext& context, AskNode ask_node, OnLoad on_load)
      : context_(context), ask_node_(std::move(ask_node)), on_load_(std::move(on_load)) {}

  /// Forgets nodes that have left, and asks new ones at once.
  void follow(const registry::RegistryView& view);
  /// Starts a round. The nodes show `problems` in their health reports.
  void ask_all(std::vector<std::string> problems);

  // -- About nodes of the last view.
  placement::Node facts(const registry::NodeRecord& record) const;
  /// True if the node has answered the last question.
  bool answers(NodeId id) const;
  /// True until the node has answered once or counts as silent.
  bool awaits(NodeId id) const;

 private:
  struct Entry {
    StateDirId uuid;
    placement::Node facts;
    GroupId next;                   ///< See NodeLoad.
    uint64_t failing_since_ms = 0;  ///< 0: the last question did not fail.
    bool is_asked = false;
    bool has_answered = false;
  };

  void ask(NodeId id);
  void answered(NodeId id, Entry& entry, const NodeLoad& load);
  void failed(NodeId id, Entry& entry);

  NodeContext& context_;
  const AskNode ask_node_;
  const OnLoad on_load_;
  std::map<NodeId, Entry> nodes_;
  std::vector<std::string> problems_;
  Lifetime lifetime_;
};

}  // namespace multiraft::cluster
