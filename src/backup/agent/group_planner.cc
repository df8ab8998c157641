#include "backup/agent/group_planner.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "registry/types.h"

namespace multiraft::agent {
namespace {

constexpr uint64_t kLargeGroupBytes = 64 * limits::kMiB;
/// A large group may be copied once in as many minutes as it has of these.
constexpr uint64_t kLargeBytesPerMinute = 16 * limits::kMiB;
/// Very many small groups also take time, both to ask and to copy.
constexpr int64_t kProbeNsPerGroup = 100 * env::kMillisecond;
constexpr uint64_t kSmallBytesPerSecond = 16 * limits::kMiB;
/// The pauses between the sets for users begin again after this time without a change.
constexpr int64_t kAccessCalmNs = 30 * env::kSecond;
/// The times of two nodes may differ by this much without a new set.
constexpr uint64_t kCopyLeadMsMax = 10'000;

RunId id_of_archive(const std::string& directory) {
  return RunId::parse(directory.substr(directory.find('/') + 1)).value_or(RunId());
}

/// Null unless it has been finished.
const SavedArchive* find_archive(const Catalog& catalog, const std::string& directory) {
  const RunId id = id_of_archive(directory);
  const auto& archives = directory == base_directory(id) ? catalog.bases() : catalog.group_sets();
  return archives.contains(id) && archives.at(id).has_manifest ? &archives.at(id) : nullptr;
}

}  // namespace

GroupPlanner::GroupPlanner(const FollowOptions& options, env::MonotonicTime now)
    : options_(options),
      every_ns_(options.groups_every_ns),
      list_every_ns_(
          static_cast<int64_t>(std::clamp<uint64_t>(options.max_age_seconds / 5, 1, 60)) *
          env::kSecond),
      list_at_(now + list_every_ns_) {}

void GroupPlanner::take_stock(const Catalog& catalog, const RestorePlan* plan,
                              const std::set<std::string>& recent, env::MonotonicTime now,
                              uint64_t now_ms) {
  if (plan == nullptr) {
    copies_.clear();
    users_ = {};
    return;
  }
  // The catalog may lack the sets that have ended while it was loaded.
  const auto is_newer = [&](const GroupCopy& copy) {
    const auto is_recent = [&](const std::string& directory) {
      return recent.contains(directory) && find_archive(catalog, directory) == nullptr;
    };
    const SavedArchive* saved = find_archive(catalog, copy.directory);
    const bool is_intact = saved != nullptr && saved->state && saved->losses.empty();
    return is_recent(copy.directory) || (is_recent(copy.confirmed_in) && is_intact);
  };
  std::map<GroupId, GroupCopy> found = plan->copies;
  for (const GroupId group : plan->missing) found[group] = {};
  for (const auto& [group, copy] : copies_) {
    if (is_newer(copy)) found[group] = copy;
  }
  const auto place_of = [](const auto& entry) {
    return std::pair(entry.first, entry.second.directory);
  };
  bool has_moved = !std::ranges::equal(copies_, found, {}, place_of, place_of);
  copies_ = std::move(found);
  if (!is_newer(users_)) {
    has_moved |= users_.directory != plan->registry_directory();
    users_ = {plan->registry_directory(), {}, plan->users_ms};
  }
  if (users_.current_ms == 0) {
    // The registry is lost, whatever was known about it.
    users_confirmed_ = {};
    saved_access_.reset();
  }
  for (const auto& [id, set] : catalog.group_sets()) {
    if (set.is_interim) interim_.insert(groups_directory(id));
  }
  forget_unused();
  if (has_moved) {
    stock_ = Stock::kUncompared;
    probe_at_ = now;
  }

  // The times of the copies can only bring a round forward, as after a restart or a loss.
  const auto every_ms = static_cast<uint64_t>(every_ns_ / env::kMillisecond);
  const auto left_ms = [&](const GroupCopy& copy) -> uint64_t {
    if (copy.is_outdated || copy.current_ms > now_ms + kCopyLeadMsMax) return 0;
    return std::max(copy.current_ms + every_ms, now_ms) - now_ms;
  };
  uint64_t wait_ms = std::min(left_ms(users_), every_ms);
  for (const auto& [group, copy] : copies_) {
    if (!retry_at_ && !large_.contains(group)) wait_ms = std::min(wait_ms, left_ms(copy));
  }
  const env::MonotonicTime at = now + static_cast<int64_t>(wait_ms) * env::kMillisecond;
  due_at_ = std::min(due_at_.value_or(at), at);
}

void GroupPlanner::note_saved(const SavedSet& saved) {
  const RunId& set = saved.id;
  const backup::Archive& archive = saved.archive;
  const std::string directory = groups_directory(set);
  // Of two sets that were saved at once, the one that began last has the registry.
  const bool is_newest = set > newest_set_;
  std::map<GroupId, GroupCopy> copies = is_newest ? std::map<GroupId, GroupCopy>() : copies_;
  if (is_newest) {
    newest_set_ = set;
    users_ = {directory, {}, set.time_ms};
    digested_directory_ = directory;
    saved_access_ = saved.access_digest;
    for (const GroupId group : archive.missing) copies[group] = copies_[group];
  }
  for (const backup::UnchangedGroup& same : archive.unchanged) {
    GroupCopy& copy = copies[same.group] = copies_[same.group];
    if (copy.directory.empty() || copy.file.revision < same.revision) continue;
    copy.current_ms = set.time_ms;
    copy.confirmed_in = directory;
    copy.is_outdated = false;
  }
  for (const backup::ArchiveFile& file : archive.files) {
    if (file.is_registry()) continue;
    // A restore also takes a group from the set that began last, even if this one read it later.
    GroupCopy& copy = copies[file.group];
    if (id_of_archive(copy.directory) < set) copy = {directory, file, set.time_ms};
    large_tried_ms_.erase(file.group);
  }
  copies_ = std::move(copies);
  if (saved.is_interim) interim_.insert(directory);
  forget_unused();
}

void GroupPlanner::forget_unused() {
  std::set<std::string> used;
  for (const auto& [group, copy] : copies_) used.insert(copy.directory);
  std::erase_if(interim_, [&](const std::string& directory) { return !used.contains(directory); });
  const auto is_gone = [this](const auto& entry) { return !copies_.contains(entry.first); };
  std::erase_if(confirmed_, is_gone);
  std::erase_if(large_tried_ms_, is_gone);
}

uint64_t GroupPlanner::Confirmation::current_ms(const GroupCopy& copy) const {
  return directory == copy.directory ? std::max(time_ms, copy.current_ms) : copy.current_ms;
}

uint64_t GroupPlanner::current_ms(GroupId group) const {
  const GroupCopy& copy = copies_.at(group);
  const auto confirmed = confirmed_.find(group);
  return confirmed != confirmed_.end() ? confirmed->second.current_ms(copy) : copy.current_ms;
}

bool GroupPlanner::is_large(const GroupCopy& copy) const {
  return copy.file.bytes >= kLargeGroupBytes;
}

int64_t GroupPlanner::probe_interval_ns() const {
  uint64_t bytes = 0;
  for (const auto& [group, copy] : copies_) bytes += is_large(copy) ? 0 : copy.file.bytes;
  return std::min(every_ns_,
                  std::max({options_.small_groups_every_ns,
                            static_cast<int64_t>(copies_.size()) * kProbeNsPerGroup,
                            static_cast<int64_t>(bytes / kSmallBytesPerSecond) * env::kSecond}));
}

int64_t GroupPlanner::interval_of_large_ns(const GroupCopy& copy) const {
  constexpr int64_t kMinuteNs = 60 * env::kSecond;
  const uint64_t minutes = copy.file.bytes / kLargeBytesPerMinute;
  if (minutes > static_cast<uint64_t>(every_ns_ / kMinuteNs)) return every_ns_;
  return static_cast<int64_t>(minutes) * kMinuteNs;
}

void GroupPlanner::describe(Report& report) const {
  int64_t large_ns = 0;
  report.groups.emplace();
  for (const auto& [group, copy] : copies_) {
    report.groups->push_back({group, current_ms(group)});
    if (is_large(copy)) large_ns = std::max(large_ns, interval_of_large_ns(copy));
  }
  report.users_ms = users_confirmed_.current_ms(users_);
  // The location knows of an idle group only what the last regular round has recorded.
  const int64_t longest_ns =
      stock_ == Stock::kCompared ? std::min(probe_interval_ns() + large_ns, every_ns_) : every_ns_;
  report.groups_max_age_seconds = options_.max_age_of_copies(longest_ns);
}

env::MonotonicTime GroupPlanner::round_at() const {
  MR_ASSERT(due_at_.has_value());
  const env::MonotonicTime at = std::min(*due_at_, retry_at_.value_or(*due_at_));
  return has_frequent_rounds() ? std::min(at, probe_at_) : at;
}

env::MonotonicTime GroupPlanner::next_at(env::MonotonicTime now) const {
  MR_ASSERT(state_ == State::kIdle);
  return has_base() ? std::min(round_at(), list_at_) : now + every_ns_;
}

GroupPlanner::State GroupPlanner::next(env::MonotonicTime now) {
  MR_ASSERT(state_ == State::kIdle);
  if (!has_base()) return state_;
  if (now < round_at()) {
    if (now >= list_at_) state_ = State::kListing;
    return state_;
  }
  if (now < *due_at_) return begin_round(Round::kIfChanged, now);
  due_at_ = now + every_ns_;
  return begin_round(Round::kRegular, now);
}

GroupPlanner::State GroupPlanner::end_listing(std::optional<FoundersByGroup> groups,
                                              env::MonotonicTime now) {
  MR_ASSERT(state_ == State::kListing);
  state_ = State::kIdle;
  list_at_ = now + list_every_ns_;
  // The stream or the next round reports why the registry cannot be read.
  if (!groups) return state_;
  const FoundersByGroup earlier = std::exchange(listed_, std::move(*groups));
  bool has_new_group = false;
  for (const auto& [group, founders] : listed_) {
    if (group == registry::kDefaultGroup) continue;
    const auto before = earlier.find(group);
    if (!copies_.contains(group)) {
      has_new_group |= before == earlier.end();
    } else if (before == earlier.end() ? !earlier.empty() : before->second != founders) {
      // Its copy may be that of a deleted group with the same id.
      return begin_round(Round::kIfChanged, now);
    }
  }
  return has_new_group ? begin_round(Round::kNewGroups, now) : state_;
}

GroupPlanner::State GroupPlanner::begin_round(Round round, env::MonotonicTime now) {
  MR_ASSERT(state_ == State::kIdle);
  // Only a round that also repeats what has failed may end the report of that failure.
  if (retry_at_ && round == Round::kNewGroups) round = Round::kIfChanged;
  is_set_owed_ |= round == Round::kRegular;
  round_ = is_set_owed_ ? Round::kRegular : round;
  round_began_ = now;
  if (round_ != Round::kNewGroups) {
    probe_at_ = now + probe_interval_ns();
    if (stock_ == Stock::kUncompared) stock_ = Stock::kComparing;
  }
  state_ = State::kInRound;
  return state_;
}

GroupPlanner::Round GroupPlanner::round() const {
  MR_ASSERT(state_ == State::kInRound);
  return round_;
}

/// An idle cluster costs no set, so only the cluster's record learns that the copies are current.
void GroupPlanner::note_probe(const Probe& probe) {
  for (const auto& [group, directory] : probe.unchanged) {
    confirmed_[group] = {directory, probe.time_ms};
    large_tried_ms_.erase(group);
  }
  if (probe.registry_directory != users_.directory) return;
  digested_directory_ = probe.registry_directory;
  saved_access_ = probe.saved_access;
  if (!probe.has_registry_changed) users_confirmed_ = {probe.registry_directory, probe.time_ms};
}

bool GroupPlanner::is_large_group_due(GroupId group, Round round, const Probe& probe) const {
  const GroupCopy& copy = copies_.at(group);
  if (round == Round::kRegular || !has_frequent_rounds()) return true;
  const auto tried = large_tried_ms_.find(group);
  const uint64_t tried_ms = tried != large_tried_ms_.end() ? tried->second : 0;
  // The size of its copy says nothing about a new group, but a failed attempt counts as usual.
  if (probe.replaced.contains(group) && tried_ms == 0) return true;
  const int64_t interval_ns = interval_of_large_ns(copy);
  if (interval_ns == every_ns_) return false;
  const uint64_t last_ms = std::max(current_ms(group), tried_ms);
  return last_ms > probe.time_ms + kCopyLeadMsMax ||
         last_ms + static_cast<uint64_t>(interval_ns / env::kMillisecond) <= probe.time_ms;
}

std::optional<GroupPlanner::Order> GroupPlanner::choose(Round round, const Probe& probe) {
  MR_ASSERT(round != Round::kAccess || is_saving_access_);
  MR_ASSERT(round == Round::kAccess || round == Round::kComplete || round == this->round());
  note_probe(probe);
  Order order{probe.changed, round != Round::kRegular && has_frequent_rounds()};
  for (const auto& [group, copy] : copies_) {
    if (round == Round::kNewGroups && !copy.directory.empty()) order.groups.erase(group);
    if (!is_large(copy)) {
      // Otherwise the regular sets would keep the interim sets of all hours from being removed.
      const bool is_interim = probe.unchanged.contains(group) && interim_.contains(copy.directory);
      if (round == Round::kRegular && is_interim) order.groups.insert(group);
    } else if (round != Round::kComplete && order.groups.erase(group) > 0 &&
               is_large_group_due(group, round, probe) && large_.insert(group).second) {
      large_tried_ms_[group] = probe.time_ms;
    }
  }
  bool has_news = !order.groups.empty() || probe.has_registry_changed;
  switch (round) {
    case Round::kRegular:
    case Round::kNewGroups:
      return order;
    case Round::kIfChanged:
      // A group that has come back unchanged also needs a set that says so.
      has_news |= std::ranges::any_of(
          failed_, [&](GroupId group) { return probe.unchanged.contains(group); });
      break;
    case Round::kAccess:
      has_news = probe.has_registry_changed;
      break;
    case Round::kComplete:
      break;
  }
  return has_news ? std::optional(std::move(order)) : std::nullopt;
}

void GroupPlanner::end_round(const std::optional<std::set<GroupId>>& failed,
                             env::MonotonicTime now) {
  MR_ASSERT(state_ == State::kInRound);
  state_ = State::kIdle;
  if (failed) {
    is_set_owed_ = false;
    failed_ = *failed;
  }
  if (failed && failed->empty()) {
    retry_at_.reset();
    pauses_.reset();
  } else {
    retry_at_ = now + pauses_.next_ns();
  }
  if (round_ == Round::kNewGroups) return;
  if (stock_ == Stock::kComparing) stock_ = Stock::kCompared;
  // A round that takes longer than its interval must not keep the cluster busy all the time.
  if (round_ == Round::kRegular || !has_frequent_rounds()) {
    due_at_ = std::max(*due_at_, now + every_ns_ / 4);
  }
  const int64_t failure_ns = retry_at_ ? now - round_began_ : 0;
  probe_at_ = std::max(probe_at_, now + std::max(probe_interval_ns() / 4, failure_ns));
}

void GroupPlanner::retry_soon(env::MonotonicTime now) {
  retry_at_ = std::min(retry_at_.value_or(now + env::kSecond), now + env::kSecond);
}

bool GroupPlanner::is_access_saved(const Record& record) const {
  return digested_directory_ == users_.directory && saved_access_ == record.access_digest;
}

bool GroupPlanner::begin_access(const Record& record, env::MonotonicTime now) {
  MR_ASSERT(!is_saving_access_);
  if (!has_base() || !record.has_checks || now < access_at_) return false;
  if (is_access_saved(record)) return false;
  if (now >= access_at_ + kAccessCalmNs) access_pauses_.reset();
  is_saving_access_ = true;
  return true;
}

/// The first change is saved at once, and a series of changes in ever fewer sets.
void GroupPlanner::end_access(env::MonotonicTime now) {
  MR_ASSERT(is_saving_access_);
  is_saving_access_ = false;
  access_at_ = now + access_pauses_.next_ns();
}

std::optional<GroupPlanner::Order> GroupPlanner::next_large_group() {
  MR_ASSERT(!is_saving_large_);
  if (large_.empty()) return std::nullopt;
  const auto next = large_.upper_bound(last_large_);
  last_large_ = next != large_.end() ? *next : *large_.begin();
  is_saving_large_ = true;
  const auto copy = copies_.find(last_large_);
  return Order{{last_large_},
               has_frequent_rounds() && copy != copies_.end() &&
                   interval_of_large_ns(copy->second) < every_ns_};
}

void GroupPlanner::end_large_group() {
  MR_ASSERT(is_saving_large_);
  is_saving_large_ = false;
  large_.erase(last_large_);
}

}  // namespace multiraft::agent
