#include "merge_drill.h"

#include <memory>
#include <string>

#include "base/coverage.h"
#include "base/span.h"
#include "range_orders.h"

namespace multiraft::sim {
namespace {

/// The time for a merge, and for the leader to measure the result and to drop a pin.
constexpr int64_t kMergeDrillNs = 4 * env::kSecond;
constexpr uint32_t kMergeDrillSnapshotSeconds = 10;

}  // namespace

void run_merge_drill(HistoryScene& scene, Operators& operators, int64_t limit_ns) {
  Machines& machines = scene.machines();
  const Settings& settings = machines.settings();
  if (!machines.violation().empty() || !settings.merges || !settings.saved_limits.is_range_small())
    return;
  const uint64_t border = scene.random().between(1, settings.range_keys - 1);
  const std::string low = HistoryScene::unusual_key(border - 1);
  const std::string high = HistoryScene::unusual_key(border);
  RangeOrders orders(machines, operators, settings);
  if (orders.range_of(low) == orders.range_of(high) &&
      !orders.split_and_wait(high, 3 * settings.election_ns())) {
    return;
  }
  const auto await_expiry = [&] {
    std::string missing;
    if (machines.wait([&] { return scene.have_writes_ended(missing); }, limit_ns)) return true;
    machines.violate("STUCK: the writes before a merge do not end: " + missing);
    return false;
  };
  for (const std::string& key : {low, high}) {
    scene.write_sized(key, settings.saved_limits.range_bytes * 6 / 10);
  }
  const auto has_snapshot = std::make_shared<bool>(false);
  if (machines.wait([&] { return scene.truth().exists(low) && scene.truth().exists(high); },
                    env::kSecond)) {
    scene.take_snapshot_at(0, {low, key_after(high)}, kMergeDrillSnapshotSeconds,
                           [has_snapshot](const auto& reply) { *has_snapshot = reply.is_ok(); });
  }
  // The ranges are then empty, so placement wants to merge them too.
  if (!await_expiry() || !*has_snapshot) return;
  MR_COVERAGE("sim: a merge would exceed the limit for saved values");
  if (scene.random().chance(0.7)) operators.merge(orders.range_of(low));
  machines.pass(kMergeDrillNs);
}

}  // namespace multiraft::sim
