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

Refusal backups_upgrade_error(const registry::RegistryView& view) {
  if (view.empty()) {
    return Error{StatusCode::kUnavailable, "this node does not know the registry yet"};
  }
  if (has_feature(view.cluster_version(), Feature::kBackups)) return std::nullopt;
  return Error{StatusCode::kUnsupported,
               "records of backups and the role backup need cluster version " +
                   std::to_string(version_of(Feature::kBackups)) + ", and the cluster is at " +
                   std::to_string(view.cluster_version()) + MR_UPGRADE_ADVICE};
}

}  // namespace

bool is_about_backups(const Change& change) {
  return std::holds_alternative<registry::ReportBackup>(change) ||
         std::holds_alternative<registry::NoteBackupEvent>(change) ||
         std::holds_alternative<registry::DeleteBackup>(change);
}

Refusal fit_backup_change(Change& change, const registry::RegistryView& view) {
  const auto* user = std::get_if<PutUser>(&change);
  if (user ? !auth::has_backup_role(user->grants) : !is_about_backups(change)) return std::nullopt;
  if (Refusal refused = backups_upgrade_error(view)) return refused;
  if (has_feature(view.cluster_version(), Feature::kBackupChecks)) return std::nullopt;
  if (auto* report = std::get_if<registry::ReportBackup>(&change)) report->checks.reset();
  if (const auto* event = std::get_if<registry::NoteBackupEvent>(&change);
      event && event->type == registry::NoteBackupEvent::Type::kPointRequested) {
    return Error{StatusCode::kUnsupported, "requests for a restore point need cluster version " +
                                               std::to_string(version_of(Feature::kBackupChecks)) +
                                               MR_UPGRADE_ADVICE};
  }
  if (has_feature(view.cluster_version(), Feature::kBackupDetails)) return std::nullopt;
  // A follower must still be able to report its newest restore point.
  if (auto* report = std::get_if<registry::ReportBackup>(&change); report && report->progress) {
    if (const auto& period = report->progress->period) report->restore_point_ms = period->newest_ms;
    report->progress.reset();
  }
  if (!std::holds_alternative<registry::NoteBackupEvent>(change)) return std::nullopt;
  return Error{StatusCode::kUnsupported, "events of backups need cluster version " +
                                             std::to_string(version_of(Feature::kBackupDetails)) +
                                             MR_UPGRADE_ADVICE};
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
    if (Refusal refused = backups_upgrade_error(*view)) return done({*refused});
    done({describe_backups(*view, unix_ms())});
  });
}

}  // namespace multiraft::service
