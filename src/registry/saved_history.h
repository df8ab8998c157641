#pragma once
// What the registry in a backup keeps of epochs, recoveries and lost keys.

#include <vector>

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

}  // namespace multiraft::registry
