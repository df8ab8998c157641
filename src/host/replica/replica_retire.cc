// How a replica makes way for its successor, which continues with its state as the only voter of a
// group that has lost its majority for good (docs/adr/0025-unsafe-recovery.md).

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "host/replica/replica.h"
#include "host/worker/engine_lane.h"

namespace multiraft::host {

Status Replica::retire(ReplicaId successor) {
  if (retirement_) return Status::ok();
  if (stop_.why.code() == StatusCode::kUnsupported) return stop_.why;
  MR_COVERAGE("replica retires for its successor");
  retirement_.emplace();
  stop_.why =
      Status(StatusCode::kUnavailable,
             "group " + to_string(id()) + " is being recovered after the loss of its majority");
  core_->set_electable(false);
  fail_all(stop_.why);
  // The lost members may have committed entries that are in this log, without this replica having
  // heard of it. Nobody can tell them from the others, so all entries count as committed: the core
  // hears that from its successor, as from a leader of the next term.
  raft::Message last;
  last.type = raft::MessageType::kHeartbeat;
  last.from = successor;
  last.to = replica();
  last.term = core_->term() + 1;
  last.commit = core_->last_index();
  Status stepped = core_->step(std::move(last));
  core_->forget_leader();  // There is none until the successor has been elected.
  services_.activate(*this);
  return stepped;
}

bool Replica::retired() const {
  const LogIndex applied = std::max(state_machine_->applied_index(), log_.log_start().index);
  return retirement_ && applied >= core_->last_index() && !scheduling.applying && !has_apply() &&
         !dividing() && !install_.under_way() && appends_.all_durable();
}

void Replica::skip_to(LogIndex index, Term term) {
  *retirement_ = {index, term};
  lane->add(*this);
  services_.activate(*this);
}

std::unique_ptr<StateMachine> Replica::take_state(std::unique_ptr<Replica> retired) {
  return std::move(retired->state_machine_);
}

}  // namespace multiraft::host
