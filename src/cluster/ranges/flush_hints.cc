#include "cluster/ranges/flush_hints.h"

#include <memory>

#include "cluster/common/ask.h"

namespace multiraft::cluster {
namespace {

/// The hints for one split.
struct Round {
  size_t unanswered = 0;
  size_t voters = 0;
  size_t voters_flushed = 0;
  bool flushed_here = false;
  Task done;

  void answered(bool voter_flushed) {
    --unanswered;
    if (voter_flushed) ++voters_flushed;
    if (unanswered == 0 || (flushed_here && 2 * voters_flushed > voters)) finish();
  }
  void finish() {
    if (done) std::exchange(done, nullptr)();
  }
};

}  // namespace

void FlushHints::send(const raft::ConfState& members, Task done) {
  const auto round = std::make_shared<Round>();
  round->unanswered = members.voters.size() + members.learners.size();
  round->voters = members.voters.size();
  round->done = std::move(done);
  const int64_t timeout_ns = context_.timing.election_ns;
  context_.after(timeout_ns, [round] { round->finish(); });

  const auto ask = [&](NodeId node, bool is_voter) {
    if (node == context_.self) {
      return flush([round, is_voter] {
        round->flushed_here = true;
        round->answered(is_voter);
      });
    }
    ask_node(context_, node, FlushHint{}, timeout_ns,
             [round, is_voter](const AnswerTo<FlushHint>& answer) {
               round->answered(is_voter && answer);
             });
  };
  for (const ReplicaId voter : members.voters) ask(voter.node(), true);
  for (const ReplicaId learner : members.learners) ask(learner.node(), false);
}

void FlushHints::flush(Task done) {
  waiting_.push_back(std::move(done));
  if (waiting_.size() > 1) return;
  Task flushed = env::posted_to(context_.executor, context_.guard([this] {
    for (Task& each : std::exchange(waiting_, {})) each();
  }));
  if (!flush_engine_) return flushed();
  flush_engine_(std::move(flushed));
}

}  // namespace multiraft::cluster
