// Which commands this program knows, and the cluster version that each of them needs.

#include <limits>
#include <string>

#include "base/cluster_version.h"
#include "base/feature.h"
#include "kv/command.h"
#include "kv/command_format.h"
#include "kv/fence_command.h"
#include "kv/pins/pin_command.h"
#include "kv/refill.h"
#include "kv/restore_mark.h"

namespace multiraft::kv {

Status check_known(std::string_view payload) {
  if (payload.size() < 2 || is_known(payload)) return Status::ok();
  return {StatusCode::kUnsupported,
          "a key-value command of version " + std::to_string(static_cast<uint8_t>(payload[0])) +
              " and kind " + std::to_string(static_cast<uint8_t>(payload[1])) +
              " is not known to this version of multiraft"};
}

uint32_t version_needed(std::string_view payload) {
  // A command that this program does not know must not be proposed.
  if (!check_known(payload)) return std::numeric_limits<uint32_t>::max();
  if (is_fence_command(payload)) return version_of(Feature::kWriteFences);
  if (is_strict(payload)) return version_of(Feature::kStrictPuts);
  if (is_sharing(payload)) return version_of(Feature::kSharedLocks);
  const Stamp stamp = stamp_of(payload).value_or(Stamp());
  if (is_load(payload) && is_rising_load(stamp)) return version_of(Feature::kRisingLoads);
  if (stamp.keeps_long || stamp.resumes) return version_of(Feature::kLongRetention);
  if (is_extended(payload)) return version_of(Feature::kCounts);
  if (is_stamped(payload))
    return version_of(stamp.sweeps ? Feature::kTinyMerges : Feature::kStamps);
  if (has_add(payload)) return version_of(Feature::kCounters);
  const CommandKind kind = encoded_kind(payload);
  if (kind == kKeepingAbsorb) return version_of(Feature::kKeepingAbsorb);
  if (needs_shared_feeds(payload)) return version_of(Feature::kSharedFeeds);
  if (has_snapshot_facts(payload)) return version_of(Feature::kListedSnapshots);
  if (needs_compact_feeds(payload)) return version_of(Feature::kCompactFeeds);
  if (sets_saving_limit(payload)) return version_of(Feature::kSavingLimits);
  if (kind == CommandKind::kPin) return version_of(Feature::kPins);
  if (kind == CommandKind::kStore) return version_of(Feature::kStores);
  if (kind > kLastRangeKind) return version_of(Feature::kTransactionSteps);
  return kind >= kFirstRangeKind ? version_of(Feature::kRanges) : kFirstClusterVersion;
}

}  // namespace multiraft::kv
