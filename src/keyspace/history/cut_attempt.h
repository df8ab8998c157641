#pragma once
// The rounds of one attempt at a cut. Cuts decides when it starts, and who shares its result.

#include <memory>
#include <string>

#include "keyspace/history/cuts.h"

namespace multiraft::keyspace {

void run_cut_attempt(Cuts& cuts, const std::string& tenant, const std::shared_ptr<CutPlan>& plan,
                     Router::Done<Cut> done);

}  // namespace multiraft::keyspace
