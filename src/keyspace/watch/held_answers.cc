#include "keyspace/watch/held_answers.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/limits.h"
#include "base/small_limits.h"
#include "keyspace/watch/poll_messages.h"

namespace multiraft::keyspace {
namespace {

constexpr size_t kSharedAnswerBytesMin = 16 * limits::kKiB;
constexpr size_t kRecentAnswersMax = 16;

}  // namespace

std::optional<WatchUpdates> HeldAnswers::hold(SharedBytes answer,
                                              const std::shared_ptr<MemoryBudget>& budget) {
  std::optional<std::vector<PartUpdate>> parts = decode_updates(answer.view());
  if (!parts) return std::nullopt;
  std::vector<kv::Change> changes;
  if (answer.size() >= kSharedAnswerBytesMin) {
    for (const PartUpdate& part : *parts) {
      changes.insert(changes.end(), part.changes.begin(), part.changes.end());
    }
  }
  if (std::shared_ptr<const Held> equal = find_equal(changes)) {
    auto shared = equal->changes.begin();
    for (PartUpdate& part : *parts) {
      for (kv::Change& change : part.changes) {
        change.key = shared->key;
        change.value = shared->value;
        ++shared;
      }
    }
    return WatchUpdates{std::move(*parts), {std::move(equal)}};
  }
  std::shared_ptr<const MemoryCharge> charge;
  if (answer.size() >= kChargedBytesMin) charge = MemoryCharge::take(budget, answer.size());
  const bool is_uncounted = answer.size() >= kChargedBytesMin && !charge;
  if (is_uncounted && !uncounted_.expired()) {
    MR_COVERAGE("watch: no memory for the changes of another node");
    return std::nullopt;
  }
  const auto held =
      std::make_shared<const Held>(Held{std::move(answer), std::move(charge), std::move(changes)});
  if (is_uncounted) uncounted_ = held;
  if (!held->changes.empty()) {
    std::erase_if(recent_, [](const auto& each) { return each.expired(); });
    if (recent_.size() == limit_of("held responses", kRecentAnswersMax)) recent_.pop_back();
    recent_.push_front(held);
  }
  return WatchUpdates{std::move(*parts), {held}};
}

std::shared_ptr<const HeldAnswers::Held> HeldAnswers::find_equal(
    const std::vector<kv::Change>& changes) const {
  if (changes.empty()) return nullptr;
  const auto same = [](const kv::Change& a, const kv::Change& b) {
    return a.key == b.key && a.value == b.value;
  };
  for (const std::weak_ptr<const Held>& each : recent_) {
    std::shared_ptr<const Held> held = each.lock();
    if (held && std::ranges::equal(held->changes, changes, same)) return held;
  }
  return nullptr;
}

}  // namespace multiraft::keyspace
