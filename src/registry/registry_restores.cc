// The records of restores, and the command that changes them.

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "base/range_groups.h"
#include "base/sorted_ids.h"
#include "base/span.h"
#include "registry/registry.h"
#include "registry/restore.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

bool is_valid_scope(const RestoreScope& scope) {
  const auto has_keys = [](const RestoreSpan& s) { return !span_of(s).is_empty(); };
  return is_id_set(scope.groups) && std::ranges::all_of(scope.spans, has_keys) &&
         encode_fields(scope).size() <= RestoreScope::kEncodedBytesMax;
}

RegistryOutcome superseded_run() {
  return conflict(
      "this run of the restore is no longer current: another run has taken over, the restore was "
      "abandoned, or a group was deleted or recovered meanwhile. See multiraftctl backup status");
}

/// Repeating a full restore does the most harm, so those are forgotten last.
void forget_one_restore(Restores& restores) {
  const auto oldest = std::ranges::find_if(restores, [](const RestoreRecord& restore) {
    return !restore.is_full() || restore.state != RestoreState::kFinished;
  });
  restores.erase(oldest == restores.end() ? restores.begin() : oldest);
}

RegistryOutcome start_run(const UpdateRestore& c, Restores& restores) {
  if (c.run > kRestoreRunMax || c.run < c.previous_run ||
      c.run - c.previous_run < kRestoreRunStep) {
    return invalid("the number of the run is too high, or not far enough above the previous one");
  }
  if (!restores.empty() && restores.back().is_adopted()) restores.pop_back();
  RestoreRecord* const last = restores.empty() ? nullptr : &restores.back();
  const bool is_unfinished = last != nullptr && last->state == RestoreState::kUnfinished;
  const bool is_same = is_unfinished && last->source == c.source;
  if (is_same && last->run == c.run) return nothing_to_do();
  if ((last != nullptr ? last->run : 0) != c.previous_run) return superseded_run();
  if (c.action == UpdateRestore::Action::kResume) {
    if (!is_same) return superseded_run();
    last->run = c.run;
    return done();
  }
  if (is_unfinished) return conflict(explain(*last));
  if (!is_valid_scope(c.scope)) {
    return invalid(
        "the groups are not in ascending order, a span has no keys, or there are too many of them");
  }
  if (restores.size() == kRestoresKeptMax) forget_one_restore(restores);
  restores.push_back(
      {c.run, c.run, RestoreState::kUnfinished, c.source, c.scope, {}, c.files, c.now_ms});
  return done();
}

RegistryOutcome advance_run(const UpdateRestore& c, Restores& restores) {
  const auto restore = std::ranges::find(restores, c.run, &RestoreRecord::run);
  if (restore == restores.end() || restore->state != RestoreState::kUnfinished) {
    return superseded_run();
  }
  if (c.position.file > restore->files) return invalid("the backup does not have so many files");
  if (c.position <= restore->position) return nothing_to_do();
  restore->position = c.position;
  return done();
}

RegistryOutcome end_run(uint64_t run, RestoreState state, Restores& restores) {
  const auto restore = std::ranges::find(restores, run, &RestoreRecord::run);
  if (restore == restores.end()) return superseded_run();
  if (restore->state == state) return nothing_to_do();
  if (restore->state != RestoreState::kUnfinished) return superseded_run();
  restore->state = state;
  restore->scope = {};
  return done();
}

RegistryOutcome adopt_run(const UpdateRestore& c, Restores& restores) {
  if (c.run > kRestoreRunMax) return invalid("the number of the run is too high");
  const auto is_in_the_way = [&c](const RestoreRecord& each) {
    return each.state == RestoreState::kUnfinished ||
           (each.first_run <= c.run && c.run <= each.run);
  };
  if (std::ranges::any_of(restores, is_in_the_way)) return nothing_to_do();
  if (restores.size() == kRestoresKeptMax) forget_one_restore(restores);
  restores.push_back(
      {c.run, c.run, RestoreState::kUnfinished, kUnknownSource, {}, {}, 0, c.now_ms});
  return done();
}

RegistryOutcome update_restores(const UpdateRestore& c, Restores& restores) {
  using Action = UpdateRestore::Action;
  if (c.action == Action::kAdopt) return adopt_run(c, restores);
  if (c.action == Action::kAdvance) return advance_run(c, restores);
  if (c.action == Action::kFinish) return end_run(c.run, RestoreState::kFinished, restores);
  if (c.action == Action::kAbandon) return end_run(c.run, RestoreState::kAbandoned, restores);
  return start_run(c, restores);
}

bool may_lose_loaded_keys(const RegistryCommand& command, const RestoreRecord& restore) {
  if (const auto* deletion = std::get_if<DeleteGroup>(&command)) {
    return restore.covers(deletion->group, {}, {});
  }
  return may_lose_writes(command);
}

}  // namespace

bool RestoreRecord::covers(GroupId group, std::string_view start, std::string_view end) const {
  if (is_range_group(group)) return covers_keys(start, end);
  return is_full() || std::ranges::binary_search(scope.groups, group);
}

bool RestoreRecord::covers_keys(std::string_view start, std::string_view end) const {
  if (is_full()) return true;
  return std::ranges::any_of(scope.spans, [&](const RestoreSpan& span) {
    return span_of(span).meets({start, end});
  });
}

std::string summary_of(const RestoreRecord& restore) {
  if (restore.is_adopted()) return "a recovery has lost the record of an unfinished restore";
  return std::string(restore.is_full() ? "a full" : "a partial") +
         " restore of a backup has not finished (" + std::to_string(restore.position.file) +
         " of " + std::to_string(restore.files) + " files are done)";
}

std::string explain(const RestoreRecord& restore) {
  if (restore.is_adopted()) {
    return summary_of(restore) +
           ", so some keys may be missing. Run the same multiraftctl backup restore command with "
           "--merge, or accept the loss with multiraftctl backup abandon";
  }
  return summary_of(restore) +
         ". If it was interrupted, run the same multiraftctl backup restore command with "
         "--continue, or abandon it with multiraftctl backup abandon";
}

bool are_valid(const Restores& restores) {
  return restores.size() <= kRestoresKeptMax &&
         std::ranges::all_of(restores, [&](const RestoreRecord& restore) {
           return is_valid_scope(restore.scope) &&
                  (restore.state != RestoreState::kUnfinished || &restore == &restores.back());
         });
}

RegistryOutcome Registry::run(const UpdateRestore& c) {
  if (view_->empty()) return stale("the cluster has not been created yet");
  if (c.action == UpdateRestore::Action::kReservePorts) {
    const auto is_port = [](uint32_t port) { return port >= 1 && port <= StoreSettings::kPortMax; };
    if (!std::ranges::all_of(c.ports, is_port)) return invalid("a port must be from 1 to 65535");
    FormerPorts ports = view_->former_ports();
    if (!ports.add(c.ports)) return nothing_to_do();
    edit().former_ports_ = std::move(ports);
    return done();
  }
  Restores restores = view_->restores();
  RegistryOutcome outcome = update_restores(c, restores);
  if (!outcome.changed) return outcome;
  for (const FenceRecord& fence : view_->fences().fences) {
    if (c.action != UpdateRestore::Action::kBegin) break;
    if (fence.is_loss() || !restores.back().covers_keys(fence.start, fence.end)) continue;
    return conflict("the fence " + std::to_string(fence.id) +
                    " covers some of these keys. multiraftctl fence list shows how to finish or "
                    "lift it");
  }
  if (c.action == UpdateRestore::Action::kFinish) open_restored_keys(view_->restores().back());
  const bool ends_full_restore =
      c.action == UpdateRestore::Action::kFinish && restores.back().is_full();
  if (ends_full_restore && has_feature(view_->cluster_version(), Feature::kEpochs)) {
    // The number of the run comes from the clock, so it tells two copies apart.
    const auto id = static_cast<uint32_t>(c.run ^ (c.run >> 32) ^ c.now_ms);
    run(BeginEpoch{view_->epoch().text(), id, EpochCause::kRestore, c.now_ms});
  }
  if (ends_full_restore && has_feature(view_->cluster_version(), Feature::kBackupDetails)) {
    // The backups of the saved cluster do not continue here, which health must not hide. This is
    // refused only if the cluster has other records.
    run(ReportBackup{.name = "restored",
                     .location = "a backup of cluster " + to_string(restores.back().source.cluster),
                     .now_ms = c.now_ms,
                     .progress = BackupProgress{.placeholder = BackupPlaceholder::kAfterSaved}});
  }
  edit().restores_ = std::make_shared<const Restores>(std::move(restores));
  return outcome;
}

void Registry::rewind_restore(const RegistryCommand& command) {
  const RestoreRecord* const restore = view_->unfinished_restore();
  if (restore == nullptr || !may_lose_loaded_keys(command, *restore)) return;
  Restores restores = view_->restores();
  restores.back().position = {};
  // No caller has this number, because runs are further apart. So the active run fails at its next
  // step, instead of finishing a restore that has holes.
  ++restores.back().run;
  edit().restores_ = std::make_shared<const Restores>(std::move(restores));
}

}  // namespace multiraft::registry
