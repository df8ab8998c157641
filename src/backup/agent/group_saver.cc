#include "backup/agent/group_saver.h"

#include <optional>
#include <string>
#include <utility>

namespace multiraft::agent {
namespace {

/// This looks only at the record that the last report has brought.
constexpr int64_t kAccessPollNs = env::kSecond;

Status failure_to_save(const Status& cause) {
  return {cause.code(), "cannot save the groups: " + cause.message()};
}

}  // namespace

GroupSaver::GroupSaver(Workplace& place)
    : place_(place),
      clock_(place.env.clock()),
      registries_(place.storage),
      planner_(place.options, clock_.now()),
      rounds_(place.env, "backup-groups", [this] { return save_if_due(); }),
      access_(place.env, "backup-access", [this] { return save_access(); }),
      large_groups_(place.env, "backup-large", [this] { return save_large_group(); }) {}

GroupSaver::~GroupSaver() {
  rounds_.stop();
  access_.stop();
  large_groups_.stop();
}

void GroupSaver::take_stock(const Catalog& catalog, const RestorePlan* plan, uint64_t now_ms) {
  const MutexLock lock(mutex_);
  planner_.take_stock(catalog, plan, place_.recently_saved(), clock_.now(), now_ms);
  report();
  if (plan == nullptr) return;
  // What was known about a registry must not hide that its file is damaged.
  if (!catalog.problems().empty()) registries_.keep_only({});
  rounds_.wake();
  access_.wake();
}

void GroupSaver::report() {
  place_.reporter.update([this](Report& report) MR_REQUIRES(mutex_) { planner_.describe(report); });
}

std::map<GroupId, GroupCopy> GroupSaver::known_copies() {
  const MutexLock lock(mutex_);
  return planner_.copies();
}

env::MonotonicTime GroupSaver::save_if_due() {
  using State = GroupPlanner::State;
  if (!place_.clients.check_running()) return clock_.now() + place_.options.groups_every_ns;
  State state = State::kIdle;
  {
    const MutexLock lock(mutex_);
    state = planner_.next(clock_.now());
  }
  if (state == State::kListing) {
    Result<FoundersByGroup> groups = list_explicit_groups(place_.clients);
    const MutexLock lock(mutex_);
    state = planner_.end_listing(groups ? std::optional(std::move(*groups)) : std::nullopt,
                                 clock_.now());
  }
  Round round = Round::kRegular;
  {
    const MutexLock lock(mutex_);
    if (state == State::kIdle) return planner_.next_at(clock_.now());
    round = planner_.round();
  }
  // Reading them again shows whether they still exist.
  if (round == Round::kRegular) registries_.keep_only({});
  GroupSet set(place_, registries_, known_copies());
  const Status ran = run_round(round, set);
  const Status saved = ran ? set.first_failure() : ran;
  if (place_.reporter.note_result(Duty::kGroups, saved)) place_.options.log(saved.message());
  const MutexLock lock(mutex_);
  planner_.end_round(ran ? std::optional(set.failed_groups()) : std::nullopt, clock_.now());
  report();
  return clock_.now();
}

env::MonotonicTime GroupSaver::save_access() {
  const Record record = place_.reporter.record();
  {
    const MutexLock lock(mutex_);
    if (planner_.is_access_saved(record)) place_.reporter.note_result(Duty::kAccess, Status::ok());
    if (!place_.clients.check_running() || !planner_.begin_access(record, clock_.now())) {
      return clock_.now() + kAccessPollNs;
    }
  }
  // The other rounds report the groups that fail.
  GroupSet set(place_, registries_, known_copies());
  const Status saved = run_round(Round::kAccess, set);
  if (place_.reporter.note_result(Duty::kAccess, saved)) place_.options.log(saved.message());
  const MutexLock lock(mutex_);
  planner_.end_access(clock_.now());
  return clock_.now();
}

Status GroupSaver::save_changed() {
  {
    const MutexLock lock(mutex_);
    if (!planner_.has_base()) {
      return failure_to_save({StatusCode::kUnavailable, "no base has been checked yet"});
    }
  }
  GroupSet set(place_, registries_, known_copies());
  Status saved = run_round(Round::kComplete, set);
  if (saved) saved = set.first_failure();
  if (saved) return saved;
  if (place_.reporter.note_result(Duty::kGroups, saved)) place_.options.log(saved.message());
  const MutexLock lock(mutex_);
  planner_.retry_soon(clock_.now());
  rounds_.wake();
  return saved;
}

Status GroupSaver::run_round(Round round, GroupSet& set) {
  std::string registry_directory;
  {
    const MutexLock lock(mutex_);
    if (!planner_.has_base()) return Status::ok();
    registry_directory = planner_.registry_directory();
    std::set<std::string> used = {registry_directory};
    for (const auto& [group, copy] : planner_.copies()) used.insert(copy.directory);
    registries_.keep_only(used);
  }
  const Result<GroupPlanner::Probe> probe = set.probe(registry_directory, round != Round::kAccess);
  if (!probe) return failure_to_save(probe.status());
  std::optional<GroupPlanner::Order> order;
  {
    const MutexLock lock(mutex_);
    order = planner_.choose(round, *probe);
    report();
    if (planner_.has_large_groups()) {
      large_groups_.wake();
    } else if (!planner_.has_failed_large_group()) {
      place_.reporter.note_result(Duty::kLargeGroups, Status::ok());
    }
  }
  return order ? save(set, *order) : Status::ok();
}

env::MonotonicTime GroupSaver::save_large_group() {
  std::optional<GroupPlanner::Order> order;
  if (place_.clients.check_running()) {
    const MutexLock lock(mutex_);
    order = planner_.next_large_group();
  }
  if (!order) return clock_.now() + place_.options.groups_every_ns;
  GroupSet set(place_, registries_, known_copies());
  Status saved = save(set, *order);
  if (saved) saved = set.first_failure();
  if (place_.reporter.note_result(Duty::kLargeGroups, saved)) place_.options.log(saved.message());
  const MutexLock lock(mutex_);
  planner_.end_large_group();
  return clock_.now();
}

Status GroupSaver::save(GroupSet& set, const GroupPlanner::Order& order) {
  const Result<GroupPlanner::SavedSet> saved = set.write(order);
  if (!saved) return failure_to_save(saved.status());
  const MutexLock lock(mutex_);
  planner_.note_saved(*saved);
  report();
  return Status::ok();
}

}  // namespace multiraft::agent
