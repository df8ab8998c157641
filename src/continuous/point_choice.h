#pragma once
// From the moment that a user has typed to a restore point, and back.

#include <cstdint>
#include <optional>
#include <string>

#include "continuous/catalog.h"
#include "continuous/typed_moment.h"

namespace multiraft::continuous {

/// The time that a moment stands for. The name of a base or of a set of groups has the time at
/// which its saving began, and stands for the state that it contains.
uint64_t time_of(const Catalog& catalog, const Moment& moment, uint64_t now_ms);

/// Like Catalog::plan(). The name of a file chooses its own point, and `now` the newest, even if
/// the cluster's clock has shown that time twice.
Result<RestorePlan> plan_at(const Catalog& catalog, const std::optional<Moment>& moment,
                            uint64_t now_ms);

/// The text that chooses exactly this restore point again.
std::string moment_text(const Catalog& catalog, const Point& point);

}  // namespace multiraft::continuous
