// The epoch of the cluster, and what its beginning means for stores and the records of backups.

#include <memory>
#include <string>
#include <utility>

#include "base/feature.h"
#include "registry/epoch.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {

std::string Epoch::text() const {
  std::string out = std::to_string(number);
  if (cause == EpochCause::kFirst) return out;
  out += '-';
  for (int shift = 28; shift >= 0; shift -= 4) out += "0123456789abcdef"[(id >> shift) & 15];
  return out;
}

bool Epoch::is_valid() const {
  if (cause == EpochCause::kFirst) return *this == Epoch();
  return number > 1 && is_feed_name(parent);
}

RegistryOutcome Registry::run(const BeginEpoch& c) {
  if (view_->empty()) return no_cluster();
  if (c.cause == EpochCause::kFirst || !is_feed_name(c.previous)) {
    return invalid("name the epoch that ends, as multiraftctl cluster status shows it");
  }
  const Epoch& present = view_->epoch();
  if (present.parent == c.previous) return nothing_to_do();
  if (present.text() != c.previous) {
    return conflict("the cluster is in the epoch " + present.text() + ", and not in " + c.previous);
  }
  if (present.number == UINT32_MAX) return exhausted("the numbers of epochs are used up");
  edit().epoch_ = {present.number + 1, c.id, c.previous, c.now_ms, c.cause};
  // A restore continues the log of this cluster, so a backup that has followed it can continue too.
  if (c.cause == EpochCause::kRestore) return done();
  if (has_feature(view_->cluster_version(), Feature::kRisingStores)) {
    // As after a takeover, each store then jumps and compacts before it serves again.
    const auto stores = view_->stores();
    for (const auto& [port, id] : *stores) {
      GroupRecord group = *view_->group(id);
      group.store->epoch = group.store->version = new_lasting_version();
      edit().put_group(std::move(group));
    }
  }
  BackupTable backups = *view_->backups();
  for (BackupRecord& backup : backups) {
    if (backup.details.location_id.empty()) continue;
    if (backup.checks.epoch.empty()) backup.checks.epoch = c.previous;
    backup.checks.is_of_other_history = true;
  }
  edit().backups_ = std::make_shared<const BackupTable>(std::move(backups));
  return done();
}

RegistryOutcome Registry::run(const NoteFirstWrite& /*command*/) {
  if (view_->empty()) return no_cluster();
  if (!view_->is_unused()) return nothing_to_do();
  edit().is_written_ = true;
  return done();
}

}  // namespace multiraft::registry
