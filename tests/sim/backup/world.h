#pragma once
// One run: applications write, agents save, faults come and go, and the judge watches.

#include "scene.h"
#include "settings.h"

namespace multiraft::backup_sim {

/// The same settings always have the same outcome.
Outcome simulate(const Settings& settings, bool prints_notes);

}  // namespace multiraft::backup_sim
