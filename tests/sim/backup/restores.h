#pragma once
// The commands that an operator runs on a location while its agents continue.

#include "judge.h"
#include "scene.h"

namespace multiraft::backup_sim {

/// Restores a point within --keep into a new cluster, slowly enough for the point to leave that
/// period. The restore must finish, also if it is killed and continued, and return what the cluster
/// had at that time without the access that was withdrawn since.
void run_slow_restore(Scene& scene, Judge& judge);

/// Restores any time of a cluster whose clock has always been right. The command may refuse it, but
/// must not take another time.
void try_restore(Scene& scene, Judge& judge, uint64_t at_ms);

/// Gives the backups of an unrelated cluster to the commands that scripts run, with production or
/// another cluster in use as their target.
void use_wrong_backup(Scene& scene);

/// Runs commands on an encrypted location without its key. They must fail, and change nothing.
void use_wrong_key(Scene& scene);

/// `backup expire`, which may be killed. The clocks must always have been right.
void run_expire(Scene& scene, Judge& judge);

/// `backup verify`. Returns false if it could not report its result to the cluster.
bool run_verify(Scene& scene);

}  // namespace multiraft::backup_sim
