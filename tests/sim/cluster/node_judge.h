#pragma once
// Checks what nodes send, and what they report about their replicas and their queues.

#include <cstdint>
#include <map>
#include <string>

#include "machines.h"
#include "message_judge.h"

namespace multiraft::sim {

/// Anything that is wrong is a violation at once.
class NodeJudge {
 public:
  explicit NodeJudge(Machines& machines);
  ~NodeJudge();

  void sent(const wire::GroupMessage& message);
  /// Looks at the replicas before a leader can give them back what the restart has lost.
  void process_started(uint64_t node) { look_at(node); }
  void process_ended(uint64_t node);
  /// Asks all nodes. Their answers are checked when they arrive.
  void look();
  /// True if at the last look no request waited in any node, and no cache of a log was over its
  /// limit, as it may be while entries are not written. Otherwise `missing` says where.
  bool queues_are_empty(std::string& missing) const;

 private:
  struct Process {
    uint64_t number = 0;
    uint64_t requests_waiting = 0;
    bool cache_is_over_limit = false;
  };

  void look_at(uint64_t node);
  void judge_queues(uint64_t node, const host::HostStats& stats);

  Machines& machines_;
  MessageJudge messages_;
  env::SimExecutor executor_;
  std::map<uint64_t, Process> processes_;
};

}  // namespace multiraft::sim
