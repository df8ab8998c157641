#include "service/backup_records.h"

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/feature.h"
#include "base/upgrade_advice.h"
#include "service/health/backup_health.h"
#include "service/node_administration.h"
#include "service/node_service.h"
#include "service/restore_gate.h"

namespace multiraft::service {
namespace {

Refusal unknown_registry_error(const registry::RegistryView& view) {
  if (!view.empty()) return std::nullopt;
  return Error{StatusCode::kUnavailable, "this node does not know the registry yet"};
}

}  // namespace

bool is_about_backups(const Change& change) {
  return std::holds_alternative<registry::ReportBackup>(change) ||
         std::holds_alternative<registry::NoteBackupEvent>(change) ||
         std::holds_alternative<registry::DeleteBackup>(change);
}

Refusal fit_backup_change(Change& change, const registry::RegistryView& view) {
  if (!is_about_backups(change)) return std::nullopt;
  if (Refusal refused = unknown_registry_error(view)) return refused;
  if (has_feature(view.cluster_version(), Feature::kBackupChecks)) return std::nullopt;
  if (auto* report = std::get_if<registry::ReportBackup>(&change)) report->checks.reset();
  if (const auto* event = std::get_if<registry::NoteBackupEvent>(&change);
      event && event->type == registry::NoteBackupEvent::Type::kPointRequested) {
    return Error{StatusCode::kUnsupported, "requests for a restore point need cluster version " +
                                               std::to_string(version_of(Feature::kBackupChecks)) +
                                               MR_UPGRADE_ADVICE};
  }
  return std::nullopt;
}

void NodeAdministration::list_backups(Callback<void(Reply<std::vector<BackupHealth>>)> done) {
  // An agent must not take a copy for its original before the copy has its epoch.
  if (context_.expects_restore) return done({restoring_error(context_)});
  read_registry([this, done = std::move(done)](const Status& read) mutable {
    if (!read) {
      return done({Error{StatusCode::kUnavailable,
                         "this node cannot read the registry (group 0); see multiraftctl health"}});
    }
    const auto view = context_.controller->view();
    if (Refusal refused = unknown_registry_error(*view)) return done({*refused});
    done({describe_backups(*view, unix_ms())});
  });
}

}  // namespace multiraft::service
