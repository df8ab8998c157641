#pragma once
// The commands that an operator runs on a location while its followers continue.

#include "judge.h"
#include "scene.h"

namespace multiraft::backup_sim {

/// Restores a point within --keep into a new cluster, slowly enough for the point to leave that
/// period. The restore must finish, and return what the cluster had at that time.
void run_slow_restore(Scene& scene, Judge& judge);

/// `backup verify`. Returns false if it could not report its result to the cluster.
bool run_verify(Scene& scene);

}  // namespace multiraft::backup_sim
