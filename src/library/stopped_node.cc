// The calls that change a state directory while no node runs there.

#include <string>

#include "env/posix/host_process.h"
#include "env/posix/posix_env.h"
#include "multiraft/node_host.h"
#include "state_dir/init_marker.h"
#include "state_dir/repair.h"

namespace multiraft {

Status NodeHost::init(const std::string& directory) {
  if (directory.empty()) return {StatusCode::kInvalidArgument, "state_dir is missing"};
  env::enter_host_process();
  return state_dir::write_init_marker(env::make_posix_environment()->file_system(), directory);
}

Status give_up_replicas(const std::string& state_dir) {
  env::enter_host_process();
  const auto env = env::make_posix_environment();
  const auto plan = state_dir::plan_repair(env->file_system(), state_dir);
  if (!plan) return plan.status();
  return state_dir::apply_repair(*env, *plan);
}

}  // namespace multiraft
