// How a replica stops serving: after an impossible message, or at a command that this program does
// not know.

#include <utility>

#include "base/coverage.h"
#include "host/replica/replica.h"

namespace multiraft::host {

void Replica::stop_taking_part(ReplicaId from, raft::MessageType type, const Status& why) {
  // Examples: two leaders in one term, an append that contradicts committed entries, a log that
  // lost entries it had acknowledged. Whichever side is wrong, continuing could spread the damage.
  MR_COVERAGE("replica stopped over what cannot be");
  stop_.why = Status(StatusCode::kUnavailable,
                     "group " + to_string(id()) + ": the replica on node " +
                         to_string(replica().node()) + " has stopped, because of an impossible " +
                         std::string(raft::message_type_name(type)) + " from node " +
                         to_string(from.node()) + ": " + std::string(why.message()));
  services_.warn(stop_.why.message() +
                 ". Keep copies of the state directories of both nodes for examination, and "
                 "replace the faulty replica");
  services_.note_stopped(*this);
  core_->set_electable(false);
  core_->step_down();
  announce_weakness(true);
  fail_all(only_here(stop_.why));
}

void Replica::stop_before(const raft::Entry& entry, const Status& why) {
  // Skipping a command that others apply would make this copy differ from theirs, silently and
  // forever. The entries from here on stay in the log for a program that knows them.
  MR_COVERAGE("replica stopped at a command that is not known");
  stop_.why = Status(
      StatusCode::kUnsupported,
      "group " + to_string(id()) + ": the replica on node " + to_string(replica().node()) +
          " has stopped before entry " + to_string(entry.index) + ": " + why.message() +
          ". It was written by a newer version of multiraft: upgrade node " +
          to_string(replica().node()) +
          ". The replica continues from there once the node runs a version that knows the command");
  services_.warn(stop_.why.message());
  services_.note_stopped(*this);
  services_.count_to_upgrade(+1);
  // Clients of entries applied before this one still get answers from finish_apply().
  to_apply_.clear();
  core_->set_electable(false);
  core_->hold_applying(true);
  announce_weakness(true);
  fail_waiting(only_here(stop_.why));
  if (core_->role() != raft::Role::kLeader) return;
  if (only_voter()) {
    core_->step_down();
    return;
  }
  // It remains leader, without accepting requests, until another member takes over.
  stop_.handing_over = true;
  (void)transfer_leadership_away();
  services_.activate(*this);
}

void Replica::tick_stopped() {
  // The engine may never commit what was applied before.
  expire_applied(services_.now());
  if (!stop_.handing_over) return;
  if (core_->role() == raft::Role::kLeader && core_->status().transfer_target != raft::kNoReplica) {
    return;
  }
  // Another member leads now, or none could take over in time; then an election decides.
  MR_COVERAGE("stopped leader has handed over or given up");
  stop_.handing_over = false;
  core_->step_down();
}

}  // namespace multiraft::host
