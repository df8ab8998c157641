#include "backup/restore_journal.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/assert.h"
#include "client/api/backups.h"
#include "kv/command.h"

namespace multiraft::backup {
namespace {

using Action = registry::UpdateRestore::Action;

static_assert(registry::kRestoreRunMax < kv::kLoadFloorMax.value, "the seal needs a higher floor");

/// The record has no field for the edition, so the number of each run keeps some bits of it. That
/// raises the floor by no more than the clock does in a quarter of a second.
constexpr uint64_t kEditionModulus = uint64_t{1} << 20;
/// The registry adds one to the number whenever it rewinds the restore.
constexpr uint64_t kRewindsMax = 7;
constexpr int kPortsPerRequest = 4'096;

uint64_t with_edition(uint64_t run, uint64_t edition) {
  return edition == 0 ? run : run + ((edition & ~kRewindsMax) - run) % kEditionModulus;
}

}  // namespace

bool has_edition(const registry::RestoreRecord& restore, uint64_t edition) {
  const uint64_t run = restore.run & ~kRewindsMax;
  return with_edition(run, edition) == run;
}

Status RestoreJournal::read() {
  const auto listed = send(client_, client_api::list_restores());
  if (!listed) return listed.status();
  Result<registry::Restores> history = restores_from(*listed);
  if (!history) return history.status();
  restores_ = std::move(*history);
  adopted_run_ = 0;
  if (!restores().empty() && restores().back().is_adopted()) {
    adopted_run_ = restores().back().run;
    restores_.pop_back();
  }
  return Status::ok();
}

const registry::RestoreRecord* RestoreJournal::unfinished() const {
  if (restores().empty()) return nullptr;
  const registry::RestoreRecord& last = restores().back();
  return last.state == registry::RestoreState::kUnfinished ? &last : nullptr;
}

const registry::RestoreRecord* RestoreJournal::latest_of(
    const registry::RestoreSource& source) const {
  const auto found = std::find_if(restores().rbegin(), restores().rend(),
                                  [&](const auto& restore) { return restore.source == source; });
  return found == restores().rend() ? nullptr : &*found;
}

Result<kv::Revision> RestoreJournal::start(const registry::RestoreSource& source,
                                           registry::RestoreScope scope, uint64_t files,
                                           kv::Revision floor_min, uint64_t edition) {
  const uint64_t previous = restores().empty() ? 0 : restores().back().run;
  edition_ = edition;
  run_ = with_edition(std::max(floor_min.value, previous + registry::kRestoreRunStep), edition);
  if (run_ > registry::kRestoreRunMax) {
    return Status(StatusCode::kInvalidArgument, "the revisions are too high to continue from");
  }
  const Action action = unfinished() != nullptr ? Action::kResume : Action::kBegin;
  MR_RETURN_IF_ERROR(record({action, run_, previous, source, std::move(scope), files}));
  return kv::Revision(run_);
}

Result<kv::Revision> RestoreJournal::renumber(const registry::RestoreSource& source,
                                              kv::Revision floor_min) {
  const uint64_t run =
      with_edition(std::max(floor_min.value, run_ + registry::kRestoreRunStep), edition_);
  MR_RETURN_IF_ERROR(record({Action::kResume, run, run_, source}));
  run_ = run;
  return kv::Revision(run_);
}

Status RestoreJournal::advance(registry::RestorePosition position) {
  if (run_ == 0) return Status::ok();
  return record({.action = Action::kAdvance, .run = run_, .position = position});
}

Status RestoreJournal::finish() { return record({Action::kFinish, run_}); }

Status RestoreJournal::abandon() {
  if (has_adopted()) return record({Action::kAbandon, adopted_run_});
  MR_ASSERT(unfinished() != nullptr);
  return record({Action::kAbandon, unfinished()->run});
}

Status RestoreJournal::withdraw() {
  if (record({Action::kAbandon, run_})) return Status::ok();
  // Deleting one of the groups raises the number by one. That of a later run is higher still.
  return record({Action::kAbandon, run_ + 1});
}

Status RestoreJournal::reserve_ports(std::span<const uint32_t> ports) {
  for (const auto some : ports | std::views::chunk(kPortsPerRequest)) {
    MR_RETURN_IF_ERROR(
        record({.action = Action::kReservePorts, .ports = {some.begin(), some.end()}}));
  }
  return Status::ok();
}

Status RestoreJournal::record(const registry::UpdateRestore& update) {
  const auto response =
      client_.call(client_api::update_restore(restore_update_json(update)).request);
  if (!response) return response.status();
  if (response->status == 413) {
    return {StatusCode::kInvalidArgument,
            "too many groups and ranges are chosen: restore them with several commands"};
  }
  return response->status == 204 ? Status::ok() : client_api::status_of(response);
}

}  // namespace multiraft::backup
