#include "continuous/group_saver.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "registry/types.h"

namespace multiraft::continuous {
namespace {

constexpr uint64_t kLargeGroupBytes = 64 * limits::kMiB;
/// The times of two nodes may differ by this much without a new set.
constexpr uint64_t kCopyLeadMsMax = 10'000;

int64_t listing_interval_ns(const FollowOptions& options) {
  return static_cast<int64_t>(std::clamp<uint64_t>(options.max_age_seconds / 5, 1, 60)) *
         env::kSecond;
}

/// Null unless it has been finished.
const SavedArchive* find_archive(const Catalog& catalog, const std::string& directory) {
  const RunId id = RunId::parse(directory.substr(directory.find('/') + 1)).value_or(RunId());
  const auto& archives = directory == base_directory(id) ? catalog.bases() : catalog.group_sets();
  return archives.contains(id) && archives.at(id).has_manifest ? &archives.at(id) : nullptr;
}

}  // namespace

GroupSaver::GroupSaver(Workplace& place)
    : place_(place),
      clock_(place.env.clock()),
      list_at_(clock_.now() + listing_interval_ns(place.options)),
      rounds_(place.env, "backup-groups", [this] { return save_if_due(); }),
      large_groups_(place.env, "backup-large", [this] { return save_large_group(); }) {}

GroupSaver::~GroupSaver() {
  rounds_.stop();
  large_groups_.stop();
}

void GroupSaver::take_stock(const Catalog& catalog, const RestorePlan* plan, uint64_t now_ms) {
  const MutexLock lock(mutex_);
  // The catalog may lack the sets that have ended while it was loaded.
  const std::set<std::string> recent = place_.recently_saved();
  const auto is_newer = [&](const GroupCopy& copy) {
    const auto is_recent = [&](const std::string& directory) {
      return recent.contains(directory) && find_archive(catalog, directory) == nullptr;
    };
    const SavedArchive* saved = find_archive(catalog, copy.directory);
    const bool is_intact = saved != nullptr && saved->state && saved->losses.empty();
    return is_recent(copy.directory) || (is_recent(copy.confirmed_in) && is_intact);
  };
  std::map<GroupId, GroupCopy> found;
  if (plan != nullptr) {
    found = plan->copies;
    for (const GroupId group : plan->missing) found[group] = {};
    for (const auto& [group, copy] : copies_) {
      if (is_newer(copy)) found[group] = copy;
    }
  }
  copies_ = std::move(found);
  if (plan == nullptr) {
    users_ = {};
  } else if (!is_newer(users_)) {
    users_ = {plan->registry_directory(), {}, plan->users_ms};
  }
  report();
  if (plan == nullptr) return;

  // The times of the copies can only bring a round forward, as after a restart or a loss.
  const auto every_ms = static_cast<uint64_t>(place_.options.groups_every_ns / env::kMillisecond);
  const auto left_ms = [&](const GroupCopy& copy) -> uint64_t {
    if (copy.is_outdated || copy.current_ms > now_ms + kCopyLeadMsMax) return 0;
    return std::max(copy.current_ms + every_ms, now_ms) - now_ms;
  };
  uint64_t wait_ms = std::min(left_ms(users_), every_ms);
  for (const auto& [group, copy] : copies_) {
    if (!retry_at_ && !large_.contains(group)) wait_ms = std::min(wait_ms, left_ms(copy));
  }
  const env::MonotonicTime at = clock_.now() + static_cast<int64_t>(wait_ms) * env::kMillisecond;
  due_at_ = std::min(due_at_.value_or(at), at);
  rounds_.wake();
}

void GroupSaver::report() {
  std::vector<SavedGroup> groups;
  for (const auto& [group, copy] : copies_) groups.push_back({group, copy.current_ms});
  place_.reporter.update([&, users_ms = users_.current_ms](Report& report) {
    report.groups = std::move(groups);
    report.users_ms = users_ms;
  });
}

std::map<GroupId, GroupCopy> GroupSaver::known_copies() {
  const MutexLock lock(mutex_);
  return copies_;
}

/// If the registry cannot be read, the stream or the next round reports why.
std::optional<GroupSaver::Round> GroupSaver::round_for_new_groups() {
  Result<FoundersByGroup> groups = list_explicit_groups(place_.clients);
  list_at_ = clock_.now() + listing_interval_ns(place_.options);
  if (!groups) return std::nullopt;
  const FoundersByGroup earlier = std::exchange(listed_, std::move(*groups));
  const std::map<GroupId, GroupCopy> known = known_copies();
  std::optional<Round> round;
  for (const auto& [group, founders] : listed_) {
    if (group == registry::kDefaultGroup) continue;
    const auto before = earlier.find(group);
    if (!known.contains(group)) {
      if (before == earlier.end()) round = Round::kNewGroups;
    } else if (before == earlier.end() ? !earlier.empty() : before->second != founders) {
      // Its copy may be that of a deleted group with the same id.
      return Round::kIfChanged;
    }
  }
  return round;
}

env::MonotonicTime GroupSaver::save_if_due() {
  const env::MonotonicTime now = clock_.now();
  const env::MonotonicTime next = now + place_.options.groups_every_ns;
  bool is_regular = false;
  bool is_failing = false;
  env::MonotonicTime at;
  {
    const MutexLock lock(mutex_);
    // A set cannot be restored without a base. take_stock() tells when there is one.
    if (users_.directory.empty() || !place_.clients.check_running()) return next;
    at = std::min(*due_at_, retry_at_.value_or(*due_at_));
    is_failing = retry_at_.has_value();
    const auto is_overdue = now >= *due_at_;
    is_regular = is_overdue || is_set_owed_;
    if (is_overdue) due_at_ = next;
  }
  std::optional<Round> early;
  if (now < at && now >= list_at_) early = round_for_new_groups();
  if (now < at && !early) return std::min(at, list_at_);
  // Only a round that also repeats what has failed may end the report of that failure.
  Round round = is_failing ? Round::kIfChanged : early.value_or(Round::kNewGroups);
  if (is_regular) round = Round::kRegular;
  is_set_owed_ = is_regular;
  const Status saved = run_round(round);
  if (place_.reporter.note_result(Duty::kGroups, saved)) place_.options.log(saved.message());
  const MutexLock lock(mutex_);
  retry_at_.reset();
  if (saved) pauses_.reset();
  if (!saved) retry_at_ = clock_.now() + pauses_.next_ns();
  if (round == Round::kNewGroups) return clock_.now();
  // A round that takes longer than the interval must not keep the cluster busy all the time.
  due_at_ = std::max(*due_at_, clock_.now() + place_.options.groups_every_ns / 4);
  return clock_.now();
}

void GroupSaver::save_changed() {
  const Status saved = run_round(Round::kLast);
  if (!saved) place_.options.log(saved.message());
}

Status GroupSaver::run_round(Round round) {
  std::string users_directory;
  {
    const MutexLock lock(mutex_);
    users_directory = users_.directory;
  }
  if (users_directory.empty()) return Status::ok();
  GroupSet set(place_, known_copies());
  const Result<std::set<GroupId>> changed = set.find_changed();
  if (!changed)
    return {changed.status().code(), "cannot save the groups: " + changed.status().message()};
  std::set<GroupId> small = *changed;
  bool has_news = round == Round::kRegular || round == Round::kNewGroups;
  {
    const MutexLock lock(mutex_);
    for (const auto& [group, copy] : copies_) {
      if (round == Round::kNewGroups && !copy.directory.empty()) small.erase(group);
      if (copy.file.bytes < kLargeGroupBytes || round == Round::kLast) continue;
      if (place_.keeps_first_format()) continue;
      if (small.erase(group) > 0) large_.insert(group);
    }
    if (large_.empty()) place_.reporter.note_result(Duty::kLargeGroups, Status::ok());
    if (!large_.empty()) large_groups_.wake();
    // A group that has come back unchanged also needs a set that says so.
    has_news |= round == Round::kIfChanged && std::ranges::any_of(failed_, [&](GroupId group) {
                  return set.is_unchanged(group);
                });
  }
  has_news |=
      !small.empty() || (round == Round::kLast && set.has_registry_changed(users_directory));
  if (has_news) MR_RETURN_IF_ERROR(save(set, small));
  if (round == Round::kLast) return set.first_failure();
  is_set_owed_ = false;
  failed_ = set.failed_groups();
  return set.first_failure();
}

env::MonotonicTime GroupSaver::save_large_group() {
  {
    const MutexLock lock(mutex_);
    if (large_.empty() || !place_.clients.check_running()) {
      return clock_.now() + place_.options.groups_every_ns;
    }
    const auto next = large_.upper_bound(last_large_);
    last_large_ = next != large_.end() ? *next : *large_.begin();
  }
  GroupSet set(place_, known_copies());
  Status saved = save(set, {last_large_});
  if (saved) saved = set.first_failure();
  if (place_.reporter.note_result(Duty::kLargeGroups, saved)) place_.options.log(saved.message());
  // After a failure, the next round finds it changed again.
  const MutexLock lock(mutex_);
  large_.erase(last_large_);
  return clock_.now();
}

Status GroupSaver::save(GroupSet& set, const std::set<GroupId>& changed) {
  const Result<backup::Archive> archive = set.write(changed);
  if (!archive)
    return {archive.status().code(), "cannot save the groups: " + archive.status().message()};
  const std::string directory = groups_directory(set.id());
  const uint64_t time_ms = set.id().time_ms;
  const MutexLock lock(mutex_);
  // Of two sets that were saved at once, the one that began last has the registry.
  const bool is_newest = set.id() > newest_set_;
  std::map<GroupId, GroupCopy> copies = is_newest ? std::map<GroupId, GroupCopy>() : copies_;
  if (is_newest) {
    newest_set_ = set.id();
    users_ = {directory, {}, time_ms};
    for (const GroupId group : archive->missing) copies[group] = copies_[group];
  }
  for (const backup::UnchangedGroup& same : archive->unchanged) {
    GroupCopy& copy = copies[same.group] = copies_[same.group];
    if (copy.directory.empty() || copy.file.revision < same.revision) continue;
    copy.current_ms = time_ms;
    copy.confirmed_in = directory;
    copy.is_outdated = false;
  }
  for (const backup::ArchiveFile& file : archive->files) {
    if (file.name != backup::kRegistryFile) copies[file.group] = {directory, file, time_ms};
  }
  copies_ = std::move(copies);
  report();
  return Status::ok();
}

}  // namespace multiraft::continuous
