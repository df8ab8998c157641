#include "judge.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "backup/agent/catalog.h"
#include "backup/agent/point_source.h"
#include "backup/agent/times.h"
#include "backup/agent/typed_moment.h"
#include "base/range_groups.h"
#include "service/health/backup_health.h"
#include "tool.h"

namespace multiraft::backup_sim {
namespace {

using agent::time_text;

/// An agent adds milliseconds to keep its labels apart.
constexpr uint64_t kLabelLeadMsMax = 100;
/// What the manual promises while an agent works, apart from the time that the storage takes.
constexpr int64_t kGroupsLossNsMax = kMinute;
constexpr int64_t kAccessLossNsMax = 15 * kSecond;
constexpr int64_t kStorageCallsPerSet = 30;

struct Restored {
  agent::Point point;
  Contents contents;
  std::set<GroupId> missing;  ///< The restore says that it lacks them.
};

backup::RecordSink collect_in(Rows& rows) {
  return [&rows](const kv::Record& record) {
    rows.emplace(record.key, record.stored);
    return Status::ok();
  };
}

std::vector<service::BackupHealth> health_of(const Cluster& cluster) {
  return service::assess_backups(*cluster.view().backups(), cluster.clock.now_ms());
}

}  // namespace

/// The location at one instant.
class Judge::Reading {
 public:
  explicit Reading(Scene& scene) : Reading(scene, scene.location()) {}
  Reading(Scene& scene, const Location& location)
      : scene_(scene),
        copy_{location.url, location.is_encrypted, location.files},
        process_(scene.scheduler, kWorkingMachine, 0),
        storage_(open_location(copy_, process_)),
        catalog_(agent::Catalog::load(*storage_)) {}

  /// False if the point needs another location, or another --epoch.
  bool covers(const Location& location, const agent::Point& point) const {
    if (copy_.url != location.url) return false;
    const std::string history = history_of(point);
    return history.empty() || history == catalog_->selected_history();
  }

  /// Empty unless the newest set of groups is finished, and counts for another history.
  std::string find_stray_set() const {
    if (!catalog_ || catalog_->group_sets().empty()) return "";
    const auto& [id, set] = *catalog_->group_sets().rbegin();
    return set.state && set.history != catalog_->selected_history() ? id.text() : "";
  }

  /// As --epoch does.
  void select_history_of(const agent::Point& point) {
    const std::string history = history_of(point);
    if (!history.empty()) (void)catalog_->select(history);
  }

  /// The point with this time, if it is not of the selected history.
  std::optional<agent::Point> find_in_other_history(uint64_t time_ms) const {
    if (!catalog_ || catalog_->find_point(time_ms)) return std::nullopt;
    for (const agent::Point& point : catalog_->all_points()) {
      if (point.time_ms == time_ms) return point;
    }
    return std::nullopt;
  }

  Result<Restored> restore_at(std::optional<uint64_t> at_ms) {
    if (!catalog_) return catalog_.status();
    const Result<agent::RestorePlan> plan = catalog_->plan(at_ms);
    return plan ? restore(*plan) : plan.status();
  }

  /// A time that the cluster's clock has shown twice does not identify a point for --at.
  Result<Restored> restore_labelled(uint64_t time_ms) {
    if (!catalog_ || !scene_.is_ambiguous(time_ms)) return restore_at(time_ms);
    const std::optional<agent::Point> point = catalog_->find_point(time_ms);
    return point ? restore(catalog_->plan_for(*point, time_ms)) : restore_at(time_ms);
  }

  Result<Restored> restore_point(const agent::Point& point) {
    if (!catalog_) return catalog_.status();
    if (std::ranges::count(catalog_->restore_points(), point) == 0) {
      return Status(StatusCode::kNotFound, "the catalog does not list it");
    }
    return restore(catalog_->plan_for(point, UINT64_MAX));
  }

  Result<Rows> read_undo_copy(const std::string& directory) {
    const std::unique_ptr<storage::Storage> copy = storage::subdirectory(*storage_, directory);
    const auto source = backup::open_archive(*copy);
    if (!source) return source.status();
    Rows rows;
    for (const backup::ArchiveFile& file : (*source)->archive().files) {
      MR_RETURN_IF_ERROR((*source)->read(file, collect_in(rows)).status());
    }
    return rows;
  }

 private:
  std::string history_of(const agent::Point& point) const {
    if (!catalog_ || !catalog_->segments().contains(point.segment)) return "";
    return catalog_->segments().at(point.segment).history;
  }

  Result<Restored> restore(const agent::RestorePlan& plan) {
    ++scene_.outcome.checked_points;
    const auto source =
        agent::PointSource::open(process_, *storage_, plan, {}, kTemporaryDirectory, nullptr);
    if (!source) return source.status();
    const Result<registry::RegistryView> registry = (*source)->read_registry();
    if (!registry) return registry.status();
    const backup::Archive& archive = (*source)->archive();
    Restored restored{plan.point, {}, {archive.missing.begin(), archive.missing.end()}};
    restored.contents.access = access_of(*registry);
    for (const backup::ArchiveFile& file : archive.files) {
      if (file.group == registry::kRegistryGroup) continue;
      const bool is_range = is_range_group(file.group);
      if (!is_range && registry->group(file.group) == nullptr) {
        return Status(StatusCode::kCorruption, "the restored registry lacks " + file.name);
      }
      Rows& rows = is_range ? restored.contents.keys : restored.contents.groups[file.group];
      MR_RETURN_IF_ERROR((*source)->read(file, collect_in(rows)).status());
    }
    return restored;
  }

  Scene& scene_;
  Location copy_;
  Process process_;
  const std::unique_ptr<storage::Storage> storage_;
  Result<agent::Catalog> catalog_;
};

std::string health_problem_of(const Cluster& cluster) {
  const std::vector<service::BackupHealth> backups = health_of(cluster);
  std::vector<service::Problem> problems;
  service::add_backup_problems(backups, problems);
  if (!problems.empty()) return problems.front().summary;
  if (backups.size() != 1) return "health knows " + std::to_string(backups.size()) + " backups";
  return backups.front().record.restore_point_ms == 0 ? "there is no restore point" : "";
}

uint64_t Judge::claimed_ms() const {
  const registry::BackupTable& records = *scene_.cluster().view().backups();
  return records.empty() ? 0 : records.front().restore_point_ms;
}

int64_t Judge::first_moment_of(uint64_t time_ms) const {
  if (time_ms == 0) return 0;
  return scene_.cluster().clock.first_moment_within(time_ms - kLabelLeadMsMax, time_ms).value_or(0);
}

int64_t Judge::moment_before(int64_t age_ns) const {
  const uint64_t now_ms = scene_.cluster().clock.now_ms();
  const std::optional<int64_t> by_clock = scene_.cluster().clock.first_moment_within(
      now_ms - static_cast<uint64_t>(age_ns / env::kMillisecond),
      now_ms + registry::kBackupTimeSlackMs);
  return std::min(*by_clock, scene_.now_ns() - age_ns) - kSecond;
}

Demand Judge::demand_at(uint64_t time_ms) const {
  return {{.keys_ns = first_moment_of(time_ms)}, scene_.cluster().clock.last_moment_by(time_ms)};
}

Demand Judge::demand_near(uint64_t time_ms) const {
  Demand demand = demand_at(time_ms);
  demand.earliest.keys_ns -= 2 * scene_.settings.every_ns + 10 * kSecond;
  return demand;
}

AccessDemand Judge::access_demand_at(uint64_t time_ms) {
  AccessDemand demand;
  const Result<Restored> restored = Reading(scene_).restore_at(time_ms);
  if (restored && !scene_.is_ambiguous(time_ms)) demand.saved = restored->contents.access;
  for (const registry::BackupRecord& record : *scene_.cluster().view().backups()) {
    const auto& users = record.details.contents.users;
    if (users) demand.newest_ns = first_moment_of(users->saved_ms);
  }
  return demand;
}

Result<Rows> Judge::keys_read_by(const std::string& line) {
  const std::string copy = text_after(line, scene_.location().url + "/", " ");
  if (!copy.empty()) return Reading(scene_).read_undo_copy(copy);
  const std::string at = text_after(line, "--at ", " ");
  const Result<agent::Moment> moment = agent::typed_moment(at, absl::UTCTimeZone());
  if (!moment) return moment.status();
  const Result<Restored> restored = Reading(scene_).restore_at(moment->ms);
  if (!restored) return restored.status();
  return restored->contents.keys;
}

void Judge::audit() {
  if (!has_other_history_ && scene_.cluster().view().epoch().text() != epoch_) {
    return scene_.fail("REFUSED: production is taken for a copy");
  }
  Reading reading(scene_);
  if (!has_other_history_) check_record(reading);
  forget_expired_promises();
  if (promises_.empty()) return;
  for (const Promise& promise :
       {promises_.front(), promises_[scene_.random.below(promises_.size())]}) {
    const Status kept = check_promise(reading, promise);
    if (kept) continue;
    return scene_.fail("DELETED: the restore point " + promise.point.path() +
                       " is within --keep, but " + kept.message());
  }
}

Demand Judge::demand_of(const registry::BackupRecord& record, bool is_ok) const {
  const Settings& settings = scene_.settings;
  const registry::BackupContents& contents = record.details.contents;
  const int64_t keys_ns = is_ok ? moment_before(settings.max_age_ns) : 0;
  const int64_t groups_ns =
      is_ok ? moment_before(2 * settings.groups_every_ns + settings.max_age_ns) : 0;
  Demand demand{
      {std::max(keys_ns, first_moment_of(record.restore_point_ms)), groups_ns, groups_ns}};
  if (contents.users) {
    demand.earliest.users_ns = std::max(groups_ns, first_moment_of(contents.users->saved_ms));
  }
  for (const registry::BackupPart& part : contents.groups) {
    demand.earliest.groups_ns[part.group] = std::max(groups_ns, first_moment_of(part.saved_ms));
    // The record says that it has no copy, and health counts from when an agent first saw it.
    if (part.saved_ms == 0 && scene_.cluster().clock.last_moment_by(part.awaited_ms) >= groups_ns) {
      demand.ignored_groups.insert(part.group);
    }
  }
  return demand;
}

void Judge::check_record(Reading& reading) {
  const std::vector<service::BackupHealth> backups = health_of(scene_.cluster());
  if (backups.empty() || backups.front().record.restore_point_ms == 0) return;
  const registry::BackupRecord& record = backups.front().record;
  const registry::BackupContents& contents = record.details.contents;
  if (backups.front().has(service::BackupFault::kVerifyFailed)) {
    const bool awaits_base = record.details.damage_request > record.details.base_requests_served;
    if (awaits_base || has_unknown_damage_) return;
    return check_recent(reading, "verify has asked for no base",
                        {{.keys_ns = first_moment_of(record.restore_point_ms)}});
  }
  scene_.note("the record has " + time_text(contents.oldest_point_ms) + " to " +
              time_text(record.restore_point_ms));
  const bool is_ok = health_problem().empty();
  const Demand claimed = demand_of(record, is_ok);

  std::optional<Promise> newest = check_claim(reading, "newest", record.restore_point_ms);
  const bool is_new = newest && (promises_.empty() || promises_.back().point != newest->point);
  if (is_new && newest->point.time_ms == record.restore_point_ms) {
    promises_.push_back(std::move(*newest));
  }
  if (contents.oldest_point_ms != 0 && !has_expired(contents.oldest_point_ms)) {
    if (const auto former = reading.find_in_other_history(contents.oldest_point_ms)) {
      check_former_claim(*former);
    } else {
      check_claim(reading, "oldest", contents.oldest_point_ms);
    }
  }
  if (has_unknown_damage_) return;
  check_recent(reading, is_ok ? "health is ok" : "the record claims more", claimed);
}

std::optional<Judge::Promise> Judge::check_claim(Reading& reading, const std::string& claim,
                                                 uint64_t time_ms) {
  const std::string subject = "the record's " + claim + " point is " + time_text(time_ms);
  const Result<Restored> restored = reading.restore_labelled(time_ms);
  if (!restored) {
    if (!has_unknown_damage_)
      scene_.fail("LOST: " + subject + ", but " + restored.status().message());
    return std::nullopt;
  }
  Demand demand = demand_at(time_ms);
  if (has_unknown_damage_) demand.earliest = {};
  demand.ignored_groups = restored->missing;
  const Result<Moments> written = compare(scene_.cluster(), restored->contents, demand);
  if (written)
    return Promise{restored->point,   restored->contents.keys, *written,
                   &scene_.cluster(), &scene_.location(),      epoch_};
  scene_.fail(written.status().message() + ", and " + subject);
  return std::nullopt;
}

void Judge::check_former_claim(const agent::Point& point) {
  const std::string subject = "the record's oldest point is " + point.path();
  Reading reading(scene_);
  reading.select_history_of(point);
  const Result<Restored> restored = reading.restore_at(point.time_ms);
  if (!restored) return scene_.fail("LOST: " + subject + ", but " + restored.status().message());
  const auto has_had_state = [&](const Cluster& cluster) {
    return compare_keys(cluster, restored->contents.keys, demand_at(point.time_ms)).is_ok();
  };
  if (std::ranges::none_of(scene_.clusters, has_had_state)) {
    scene_.fail("WRONG: " + subject + ", but no cluster had its keys at that time");
  }
}

void Judge::check_recent(Reading& reading, const std::string& subject, Demand demand) {
  const Result<Restored> restored = reading.restore_at(std::nullopt);
  if (!restored) return scene_.fail("LOST: " + subject + ", but " + restored.status().message());
  const Result<Moments> written = compare(scene_.cluster(), restored->contents, demand);
  if (!written) scene_.fail(written.status().message() + ", although " + subject);
}

void Judge::expect_recent(const std::string& circumstance) {
  const Settings& settings = scene_.settings;
  const int64_t keys_ns = scene_.now_ns() - settings.max_age_ns;
  const int64_t saved_ns = scene_.now_ns() - kStorageCallsPerSet * settings.storage_latency_ns_max;
  Reading reading(scene_);
  check_recent(reading, circumstance,
               {{keys_ns, saved_ns - kAccessLossNsMax, saved_ns - kGroupsLossNsMax},
                kNever,
                scene_.cluster().unavailable});
}

void Judge::check_newest_set() {
  if (has_other_history_) return;
  const std::string stray = Reading(scene_).find_stray_set();
  if (!stray.empty()) scene_.fail("TWO HISTORIES: the set " + stray + " counts for a former one");
}

void Judge::expect_saved(int64_t moment_ns, const std::string& circumstance) {
  if (has_unknown_damage_ || has_other_history_) return;
  Reading reading(scene_);
  check_recent(reading, circumstance, {{moment_ns, moment_ns, moment_ns}});
}

Status Judge::check_promise(Reading& reading, const Promise& promise) {
  if (reading.covers(*promise.location, promise.point)) return restore_promise(reading, promise);
  Reading former(scene_, *promise.location);
  former.select_history_of(promise.point);
  return restore_promise(former, promise);
}

Status Judge::restore_promise(Reading& reading, const Promise& promise) {
  const uint64_t time_ms = promise.point.time_ms;
  const bool has_unique_time = !scene_.is_ambiguous(time_ms);
  const Result<Restored> restored =
      has_unique_time ? reading.restore_at(time_ms) : reading.restore_point(promise.point);
  if (!restored) return restored.status();
  if (restored->contents.keys != promise.keys) {
    return {StatusCode::kNotFound, "its time now leads to " + restored->point.path()};
  }
  Demand demand =
      has_unique_time ? Demand{promise.written, demand_at(time_ms).latest_ns} : Demand();
  for (const GroupId group : restored->missing) {
    if (!promise.written.groups_ns.contains(group)) demand.ignored_groups.insert(group);
  }
  return compare(*promise.cluster, restored->contents, demand).status();
}

void Judge::forget_expired_promises() {
  std::erase_if(promises_, [this](const Promise& promise) {
    return promise.written.keys_ns + scene_.settings.keep_ns < scene_.now_ns() ||
           has_expired(promise.point.time_ms);
  });
}

bool Judge::has_expired(uint64_t time_ms) const {
  const auto keep_ms = static_cast<uint64_t>(expiry_keep_ns_.value_or(0) / env::kMillisecond);
  return time_ms < (keep_ms > 0
                        ? std::max(expired_before_ms_, scene_.cluster().clock.now_ms() - keep_ms)
                        : expired_before_ms_);
}

void Judge::end_expiry() {
  const auto keep_ms =
      static_cast<uint64_t>(*std::exchange(expiry_keep_ns_, {}) / env::kMillisecond);
  expired_before_ms_ = std::max(expired_before_ms_, scene_.cluster().clock.now_ms() - keep_ms);
}

void Judge::note_own_history() {
  has_other_history_ = false;
  epoch_ = scene_.cluster().view().epoch().text();
}

/// The points that have survived the damage remain promised.
void Judge::note_damage() {
  has_unknown_damage_ = true;
  has_seen_damage_ = true;
  Reading reading(scene_);
  std::deque<Promise> survivors;
  for (const Promise& promise : std::deque(promises_)) {
    const Status kept = check_promise(reading, promise);
    if (kept.message().starts_with("WRONG")) scene_.fail(kept.message());
    if (kept && reading.restore_point(promise.point)) survivors.push_back(promise);
  }
  promises_ = std::move(survivors);
}

std::optional<uint64_t> Judge::choose_kept_time(bool oldest) {
  forget_expired_promises();
  if (promises_.empty()) return std::nullopt;
  const Promise& promise = promises_[oldest ? 0 : scene_.random.below(promises_.size())];
  if (promise.cluster != &scene_.cluster() || promise.location != &scene_.location() ||
      promise.epoch != epoch_) {
    return std::nullopt;
  }
  return promise.point.time_ms;
}

}  // namespace multiraft::backup_sim
