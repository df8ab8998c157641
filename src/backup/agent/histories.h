#pragma once
// Which history each segment of a location belongs to, and whether a cluster may add to it. All
// functions are pure (docs/formats/continuous-backup.md#histories).

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "backup/agent/catalog.h"
#include "backup/agent/record.h"

namespace multiraft::agent {

using Segments = std::map<RunId, Segment>;

/// Sets Segment::history and Segment::is_fork. `adopted` is Identity::epoch.
void assign_histories(Segments& segments, const std::string& adopted);
/// For a base or a set with this Archive::epoch. Empty if two histories may have written it.
std::string history_of_archive(const Segments& segments, const RunId& id, const std::string& epoch);
/// True if two clusters have written the history `adopted` without epochs, and nothing shows which
/// of them the location has stayed with.
bool is_disputed(const Segments& segments, const std::string& adopted);
/// True if an agent has written to the location at cluster version 7 or later.
bool has_epochs(const Segments& segments, const Identity& identity);
/// The epoch in which the adopted history has been written last.
std::string present_epoch(const Segments& segments, const Identity& identity);

enum class Succession : uint8_t {
  kContinue,    ///< The cluster is where the location's history ends.
  kAdopt,       ///< The location changes to the cluster's epoch.
  kUndecided,   ///< As kAdopt, unless the location gets a restore point that is still due.
  kDiverged,    ///< The cluster was copied or rewound, and has to begin an epoch.
  kOtherEpoch,  ///< The cluster has another epoch than the location.
  kOutlived,    ///< As kOtherEpoch, and the location's cluster has run after this one began.
  kDisplaced,   ///< As kOtherEpoch, and the location was this cluster's before another adopted it.
  kUnrecorded,  ///< The cluster has forgotten the backup, or is a copy from before it.
};

/// Read `record` after the segments, and only from a response to a report, which is never stale.
/// `adopt_epoch` is the option of that name.
Succession judge_succession(const Segments& segments, const Identity& identity,
                            const Record& record, const std::string& adopt_epoch);
/// What an agent says when it refuses the location, for kOtherEpoch and the later values.
std::string refusal_text(Succession succession, const std::string& location_epoch,
                         const std::string& cluster_epoch);

/// An agent that has the turn.
struct Writer {
  Lineage lineage{};  ///< Its `follows` is the present head.
  uint32_t nonce = 0;
  /// Its cluster has not stopped since it last found the location in order. A cluster that has
  /// begun to write since then is therefore the copy.
  bool is_uninterrupted = false;
};

struct Rivalry {
  bool has_lost = false;       ///< The location has stayed with another cluster.
  std::vector<Mark> rivals{};  ///< For Lineage::rivals.
};

Rivalry judge_rivalry(const Segments& segments, const Writer& writer);

}  // namespace multiraft::agent
