#include "coverage_points.h"

#include <cinttypes>
#include <cstdio>
#include <span>
#include <string>

#include "base/coverage.h"

namespace multiraft::sim {
namespace {

constexpr const char* kRequiredPoints[] = {
    // Consensus.
    "raft: a full window was lost",
    "raft: append response of an earlier term ignored",
    "raft: both halves of a joint quorum needed",
    "raft: campaign refused over a promise",
    "raft: campaign with an unapplied configuration change refused",
    "raft: commit index learnt from a rejected vote",
    "raft: lease refused",
    "write of a deposed leader certainly lost",
    "read round repeated",
    "answer to an earlier process",
    "hibernating group woken by a silent node",
    "sim: answers to heartbeats arrive late and out of order",
    "sim: partition while a node has not applied two changes",
    "sim: quorum of a commit checked",
    // Exactly once.
    "forwarded write stops waiting for a former leader",
    "write with an unknown outcome is resent",
    "write gets a later stamp",
    "sim: retry is too old",
    "sim: request through a node without the group",
    // The front door.
    "sim: request is pipelined",
    "sim: a stream ends before a pipelined request",
    "sim: request arrives too slowly",
    "sim: client vanishes without closing its connection",
    "sim: client closes its side and waits for the responses",
    "sim: retry over HTTP gets its first response",
    "client takes no answer",
    "request refused before its body",
    "sim: request without the right is refused",
    "sim: withdrawn credential is refused",
    "sim: a node does not confirm a withdrawal",
    "sim: node that is behind refuses a withdrawn credential",
    "sim: a withdrawal ends a watch",
    // Stores.
    "sim: a lease of the store ends",
    "sim: a transaction of the store succeeds",
    "sim: the store is compacted",
    "sim: history of the store gone for a watcher",
    // Snapshots.
    "snapshot installed",
    "snapshot stream resumed",
    "snapshot stream: the receiver lost what it had taken",
    "announced install completed at restart",
    // Disks, engines and limits.
    "log.torn_tail_cut",
    "log.damage_below_mark",
    "log.segment_rewritten",
    "log.no_space_for_segment",
    "leader stepped down over a stalled disk",
    "applied write given up: the engine does not commit",
    "entry failed its checksum on arrival",
    "forwarded write failed its checksum",
    "write refused: too many bytes wait in the worker",
    "peer queue full",
    "log cut because the worker keeps too much",
    "sim: logs fill while a node is down",
    "sim: entries read back from the disk",
    // Workers and their threads.
    "workers spread over more threads",
    "workers gather on fewer threads",
    "logs of the workers merged",
    // Nodes that come and go.
    "meta: a node says that it has moved",
    "meta: wiped node registers again",
    "meta: node asked and learnt that it was removed",
    "meta: group deleted while a member is dead",
    "older state directory refused",
    "sim: node with an older disk rejoins",
    "sim: machine gone for good",
    "sim: all members of a group are set at once",
    "sim: change refused because of another one",
    "meta: change refused that would lose the quorum",
    "sim: all groups go on without one node",
    "sim: stop refused beside a fault",
    "sim: stop allowed beside a fault",
    // Ranges and their placement.
    "sim: range divides",
    "log of a replica that a split had made is started after a crash",
    "split fills a replica that was waiting for a snapshot",
    "split without a replica of the offspring",
    "creation of a replica that a split is making",
    "destruction waits for a split",
    "early message dropped: too many are kept",
    "cluster: a leader drops a reservation that was left",
    "cluster: a leader reports a split that nobody has reported",
    "request routed by a hint",
    "sim: repeated write gets its first answer",
    "placement: a replica moves",
    "placement: a move is cancelled",
    "registry: a cancelled operation gives a place back",
    "registry: a cancellation comes too late for a successor",
    "registry: an operation fails because its successor is absent",
    "sim: change of a range's voters checked",
    "sim: change of another group's voters checked",
    "sim: removal of a live node checked",
    "sim: target of a move pauses",
    "sim: seed with a completed move",
    "sim: seed with a completed repair",
    "sim: seed with a completed drain",
    "sim: cancellation races the joint change",
    "sim: target dies when its move is requested",
    "sim: target dies when it becomes a learner",
    "sim: target dies when it has caught up",
    "sim: target dies when the joint change begins",
    "sim: target dies when the joint change ends",
    "sim: target of a move has a full disk",
    "sim: move waits while group 0 has no quorum",
    // The router and merged watches.
    "sim: request through a node without the range",
    "sim: scan of several ranges",
    "sim: count of several ranges",
    "sim: removal in several ranges",
    "sim: batch for several ranges",
    "transaction commits across ranges",
    "transaction meets a lock and starts again in order",
    "sweeper ends a transaction",
    "upkeep: an idle group forgets its requests",
    "follower examines an old transaction",
    "transaction commits with a decide step",
    "decide step gets no response",
    "decide step has a void ticket",
    "kv: a split divides a span lock",
    "sim: fault during a transaction",
    "sim: count held",
    "sim: count did not hold",
    "sim: add returns its sum",
    "service: read waits for a lock",
    "kv: a deletion skips the parts that are done",
    "service: a member lacks space for remembered requests",
    "service: write meets a lock",
    "kv: a shared add is finished",
    "kv: an add passes locked adds",
    "transaction across ranges ends without locks",
    "transaction across ranges fails early",
    "keys change between the passes of a read",
    "a busy range is read between the passes over the others",
    "read of several ranges falls back on locks",
    "short attempt gives up on its home",
    "service: a read of missing keys is confirmed by the history",
    "service: read takes a turn",
    "transaction fails so that a busy key becomes its home",
    "service: a transaction fails without a turn",
    "service: write meets a reservation",
    "service: a commit takes the place of its reservation",
    "service: a turn ends by its timer",
    "sim: a transaction is retried after its response",
    "sim: an append returns its key",
    "sim: a max and a balance are judged",
    "sim: a busy home is disturbed",
    "an append removes a boundary",
    "decide step waits for its turn without locks",
    "sim: a refresh is consistent",
    "sim: a reserved run commits",
    "sim: a client vanishes with its reservation",
    "sim: all clients get on under contention",
    "sim: a key is locked for a home without a majority",
    "sim: the cluster version rises while keys are locked",
    "sim: range divided through the router",
    "forwarded request follows a redirect",
    "request is served again: its range has moved",
    "part of a batch is tried again: its range has moved",
    "sim: watch of several ranges goes on elsewhere",
    "sim: watcher of keys learns that the history is gone",
    "watch: a node is left",
    "watch: neighbours are joined",
    // Labels, rules and upkeep.
    "sim: range is spread over zones",
    "sim: health tolerates the loss of a zone",
    "sim: health is asked while a group needs a zone",
    "sim: operator runs the command of zone_majority",
    "sim: healthy cluster survives the loss of a zone",
    "sim: range has the replicas that its own rule adds",
    "sim: range avoids a node by its rule",
    "placement: small ranges are merged",
    "upkeep: a range is full",
    "upkeep: a follower learns that its range is full",
    "sim: write to a full range refused",
    "sim: replicas find their states equal",
};

/// For runs with --merge, in place of the others.
constexpr const char* kRequiredPointsOfMerges[] = {
    "sim: ranges merge",
    "sim: frozen range thaws",
    "sim: leaders or messages of a merge are lost",
    "sim: cancellation races an absorb",
    "sim: node goes down after it was ready to merge",
    "sim: node is slow to absorb",
    "sim: merge follows a split at once",
    "sim: power lost around a merge",
    "cluster: a merge is cancelled",
    "cluster: a range does not freeze without all its members",
    "meta: a merged range stays until its neighbour here has absorbed it",
    "placement: small ranges are merged",
    "registry: a range moves to the nodes of its neighbour",
    "service: watch reads the changes from before a merge",
};

/// For the schedule `history`, in place of the others.
constexpr const char* kRequiredPointsOfHistory[] = {
    "sim: snapshot of several ranges",
    "sim: snapshot shows a key that has changed since",
    "sim: reader learns that its snapshot is gone",
    "sim: a limit ends a snapshot",
    "sim: checkpoint of several ranges",
    "sim: a consumer turns to another part",
    "sim: consumer learns that its feed is lost",
    "sim: watcher asks for changes that its feed has released",
    "sim: a round of a cut is delayed",
    "sim: a leader is deposed while it stands still",
    "sim: a leader is replaced during a survey",
    "sim: a transaction commits between two holds",
    "sim: a cut succeeds beside a queue of transactions",
    "sim: split divides a pin",
    "sim: range with pins is absorbed",
    "sim: a merge would exceed the limit for saved values",
    "sim: an entry saves more than half of its limit",
    "sim: one write exceeds the limit of an entry",
    "cut: a hold finds locks",
    "cut: a hold refuses a lock",
    "cut: a transaction is ended",
    "cut: a write is held",
    "cut: an attempt fails",
    "cut: a range inherits a hold",
    "cut: a range is repeated alone",
    "cut: a range passes the check with other boundaries",
    "checkpoint: a slow consumer gets a snapshot",
    "kv: a catch-up reads only the listed keys",
    "kv: a pinned span is deleted in pieces",
    "kv: an entry that saves too much drops pins",
    "kv: too many pins",
    "pins: a command follows a split",
    "upkeep: a deleted feed is unpinned",
    "upkeep: a node has too much history",
    "upkeep: a range has too much history",
    "upkeep: a snapshot expires",
    "watch: reads saved rows",
    "watch: a compact feed catches up",
    "watch: a scan has several pages",
    "kv: a feed becomes compact",
    "kv: a load marks its span",
    "kv: an acknowledgement divides a pin",
    "sim: a first copy is resumed",
};

}  // namespace

void print_coverage() {
  for (const CoverageMark::Count& count : CoverageMark::all()) {
    std::printf("%10" PRIu64 "  %s\n", count.hits, std::string(count.name).c_str());
  }
}

bool reached_required_points(bool merges, bool history) {
  using Points = std::span<const char* const>;
  Points points = merges ? Points(kRequiredPointsOfMerges) : Points(kRequiredPoints);
  if (history) points = kRequiredPointsOfHistory;
  bool all = true;
  for (const char* point : points) {
    if (CoverageMark::hits_of(point) > 0) continue;
    std::printf("NOT REACHED: %s\n", point);
    all = false;
  }
  return all;
}

}  // namespace multiraft::sim
