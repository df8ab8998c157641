#pragma once
// From the moment that a user has typed to a restore point, and back.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backup/agent/catalog.h"
#include "backup/agent/record.h"
#include "backup/agent/typed_moment.h"

namespace multiraft::agent {

/// True without a moment, and for `now`.
bool means_newest(const std::optional<Moment>& moment);
/// The time that a moment stands for. The name of a base or of a set of groups has the time at
/// which its saving began, and stands for the state that it contains.
uint64_t time_of(const Catalog& catalog, const Moment& moment, uint64_t now_ms);

/// Like Catalog::plan(). The name of a file chooses its own point, and `now` the newest, even if
/// the cluster's clock has shown that time twice.
Result<RestorePlan> plan_nearest(const Catalog& catalog, const std::optional<Moment>& moment,
                                 uint64_t now_ms);

/// Like plan_nearest(), but refuses with kConflict to put another state in place of the one that
/// was asked for: if another history covers the time and none was selected, if the clock has shown
/// it twice, or if no agent has watched the keys between the point and that time. The message names
/// the alternatives. `agent_end_ms` is when the agent has stopped, if the cluster knows that.
Result<RestorePlan> plan_at(const Catalog& catalog, const std::optional<Moment>& moment,
                            uint64_t now_ms, uint64_t agent_end_ms = UINT64_MAX);

/// The periods without restore points that end after `oldest_ms`, oldest first.
std::vector<Gap> reported_gaps(const Catalog& catalog, uint64_t oldest_ms);

/// The text that chooses exactly this restore point again.
std::string moment_text(const Catalog& catalog, const Point& point);

}  // namespace multiraft::agent
