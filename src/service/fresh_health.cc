#include "service/fresh_health.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace multiraft::service {
namespace {

constexpr int64_t kConfirmationNsMax = 250 * env::kMillisecond;

bool may_be_outdated(const Problem& problem) {
  const std::string_view code = problem.code.name();
  return code == "nodes_unreachable" || code == "no_leader" || code == "replicas_behind";
}

}  // namespace

void confirm_problems(const NodeServiceContext& context, env::Executor& executor, Task task) {
  if (!context.collect_reports) return task();
  const Health health = context.health.assess(context.health_facts());
  if (health.dead + health.suspect > 0 || std::ranges::none_of(health.problems, may_be_outdated)) {
    return task();
  }
  // Only the timer owns the task, so that the task is never destroyed on another thread.
  const auto waiting = std::make_shared<Task>(std::move(task));
  const auto run_once = [weak = std::weak_ptr(waiting)] {
    if (const auto pending = weak.lock(); pending && *pending) std::exchange(*pending, nullptr)();
  };
  executor.run_at(context.clock->now() + kConfirmationNsMax, [waiting, run_once] { run_once(); });
  context.collect_reports(
      [&executor, run_once](const nodes::FreshReports&) { executor.post(run_once); });
}

}  // namespace multiraft::service
