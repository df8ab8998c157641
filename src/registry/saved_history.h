#pragma once
// What the registry in a backup keeps of epochs, recoveries, lost keys and former ports.

#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/feature.h"
#include "registry/recovery_marks.h"
#include "registry/view.h"

namespace multiraft::registry {

/// A backup has only these fences, so that a restore knows which keys it lacks.
inline FenceTable losses_of(const RegistryView& view) {
  FenceTable losses{view.fences().fences};
  std::erase_if(losses.fences, [](const FenceRecord& fence) { return !fence.is_loss(); });
  if (!losses.fences.empty()) losses.last_token = losses.fences.back().token;
  return losses;
}

inline bool has_history_to_save(const RegistryView& view) {
  return view.epoch() != Epoch() || view.fences().loss_count() > 0;
}

/// A restore needs the marks to tell that its backup was saved after the loss of a range. Readers
/// of 0.5.0 compute the version themselves, and do not count the marks.
inline bool needs_marks(const RegistryView& view, const RecoveryMarks& marks) {
  if (!has_feature(view.cluster_version(), Feature::kAcceptedLosses)) return false;
  std::string bytes;
  ByteWriter out(bytes);
  marks.write(out);
  return bytes.find_first_not_of('\0') != std::string::npos;
}

/// Readers of 0.5.0 do not count these either.
inline bool needs_former_ports(const RegistryView& view) {
  return has_feature(view.cluster_version(), Feature::kRestoredPorts) &&
         !view.former_ports().all().empty();
}

}  // namespace multiraft::registry
