#pragma once
// What the registry in a backup keeps of epochs, recoveries, lost keys and former ports.

#include <vector>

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
bool needs_marks(const RegistryView& view, const RecoveryMarks& marks);

/// Readers of 0.5.0 do not count these either.
bool needs_former_ports(const RegistryView& view);

}  // namespace multiraft::registry
