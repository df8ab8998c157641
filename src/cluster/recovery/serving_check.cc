#include "cluster/recovery/serving_check.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "base/checked_state.h"
#include "cluster/common/roll_call.h"

namespace multiraft::cluster {
namespace {

constexpr size_t kServingProbesMax = 128;

struct ServingCheck {
  enum class Step : uint8_t { kProbing, kDone };

  CheckedState<Step> step{Step::kProbing};
  std::vector<std::pair<GroupId, std::vector<NodeId>>> waiting;
  size_t unanswered = 0;
  std::set<GroupId> serving;
  Callback<void(std::set<GroupId>)> done;

  /// Both the last response and the timer get here, in any order.
  void finish() {
    if (step.is(Step::kDone)) return;
    step.finish(Step::kDone);
    waiting.clear();
    std::exchange(done, nullptr)(serving);
  }
};

void probe_next_group(NodeContext& context, const std::shared_ptr<ServingCheck>& check) {
  if (check->waiting.empty()) return;
  check->step.expect({ServingCheck::Step::kProbing});
  // The order is random, so that groups without a leader cannot use up the time of every check.
  std::swap(check->waiting[context.random.below(check->waiting.size())], check->waiting.back());
  const auto next = std::move(check->waiting.back());
  check->waiting.pop_back();
  ask_if_led(context, next.second, next.first, [&context, check, group = next.first](bool is_led) {
    if (is_led) check->serving.insert(group);
    MR_ASSERT(check->unanswered > check->waiting.size());
    if (--check->unanswered == 0) return check->finish();
    probe_next_group(context, check);
  });
}

}  // namespace

void find_serving(NodeContext& context, const GroupHolders& groups, int64_t timeout_ns,
                  Callback<void(std::set<GroupId>)> done) {
  if (groups.empty()) return done({});
  const auto check = std::make_shared<ServingCheck>();
  check->waiting.assign(groups.begin(), groups.end());
  check->unanswered = groups.size();
  check->done = std::move(done);
  context.after(timeout_ns, [check] { check->finish(); });
  for (size_t i = 0; i < kServingProbesMax; ++i) probe_next_group(context, check);
}

}  // namespace multiraft::cluster
