#include "judge.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/range_groups.h"
#include "continuous/catalog.h"
#include "continuous/point_source.h"
#include "continuous/times.h"
#include "service/health/backup_health.h"

namespace multiraft::backup_sim {
namespace {

using continuous::time_text;

/// A follower adds milliseconds to keep its labels apart.
constexpr uint64_t kLabelLeadMsMax = 100;

struct Restored {
  continuous::Point point;
  Contents contents;
  std::set<GroupId> missing;  ///< The restore says that it lacks them.
};

std::vector<service::BackupHealth> health_of(const Cluster& cluster) {
  return service::assess_backups(*cluster.view().backups(), cluster.clock.now_ms());
}

}  // namespace

/// The location at one instant.
class Judge::Reading {
 public:
  explicit Reading(Scene& scene)
      : scene_(scene),
        copy_{scene.location.files},
        process_(scene.scheduler, machine_, 0),
        storage_(open_location(copy_, process_)),
        catalog_(continuous::Catalog::load(*storage_)) {}

  Result<Restored> restore_at(std::optional<uint64_t> at_ms) {
    if (!catalog_) return catalog_.status();
    const Result<continuous::RestorePlan> plan = catalog_->plan(at_ms);
    return plan ? restore(*plan) : plan.status();
  }

  /// A time that the cluster's clock has shown twice does not identify a point for --at.
  Result<Restored> restore_labelled(uint64_t time_ms) {
    if (!catalog_ || !scene_.is_ambiguous(time_ms)) return restore_at(time_ms);
    const std::optional<continuous::Point> point = catalog_->find_point(time_ms);
    return point ? restore(catalog_->plan_for(*point, time_ms)) : restore_at(time_ms);
  }

  Result<Restored> restore_point(const continuous::Point& point) {
    if (!catalog_) return catalog_.status();
    if (std::ranges::count(catalog_->restore_points(), point) == 0) {
      return Status(StatusCode::kNotFound, "the catalog does not list it");
    }
    return restore(catalog_->plan_for(point, UINT64_MAX));
  }

 private:
  Result<Restored> restore(const continuous::RestorePlan& plan) {
    ++scene_.outcome.checked_points;
    const auto source =
        continuous::PointSource::open(process_, *storage_, plan, {}, kTemporaryDirectory, nullptr);
    if (!source) return source.status();
    const Result<registry::RegistryView> registry = (*source)->read_registry();
    if (!registry) return registry.status();
    const backup::Archive& archive = (*source)->archive();
    Restored restored{plan.point, {}, {archive.missing.begin(), archive.missing.end()}};
    for (const auto& user : registry->users()->users()) restored.contents.users.insert(user->name);
    for (const backup::ArchiveFile& file : archive.files) {
      if (file.group == registry::kRegistryGroup) continue;
      const bool is_range = is_range_group(file.group);
      if (!is_range && registry->group(file.group) == nullptr) {
        return Status(StatusCode::kCorruption, "the restored registry lacks " + file.name);
      }
      Rows& rows = is_range ? restored.contents.keys : restored.contents.groups[file.group];
      const auto read = (*source)->read(file, [&rows](const kv::Record& record) {
        rows.emplace(record.key, record.stored);
        return Status::ok();
      });
      if (!read) return read.status();
    }
    return restored;
  }

  Scene& scene_;
  Location copy_;
  const Machine machine_{};
  Process process_;
  const std::unique_ptr<storage::Storage> storage_;
  const Result<continuous::Catalog> catalog_;
};

std::string Judge::health_problem() const {
  const std::vector<service::BackupHealth> backups = health_of(scene_.cluster);
  std::vector<service::Problem> problems;
  service::add_backup_problems(backups, problems);
  if (!problems.empty()) return problems.front().summary;
  if (backups.size() != 1) return "health knows " + std::to_string(backups.size()) + " backups";
  return backups.front().record.restore_point_ms == 0 ? "there is no restore point" : "";
}

uint64_t Judge::claimed_ms() const {
  const registry::BackupTable& records = *scene_.cluster.view().backups();
  return records.empty() ? 0 : records.front().restore_point_ms;
}

int64_t Judge::first_moment_of(uint64_t time_ms) const {
  if (time_ms == 0) return 0;
  return scene_.cluster.clock.first_moment_within(time_ms - kLabelLeadMsMax, time_ms).value_or(0);
}

int64_t Judge::moment_before(int64_t age_ns) const {
  const uint64_t now_ms = scene_.cluster.clock.now_ms();
  const std::optional<int64_t> by_clock = scene_.cluster.clock.first_moment_within(
      now_ms - static_cast<uint64_t>(age_ns / env::kMillisecond),
      now_ms + registry::kBackupTimeSlackMs);
  return std::min(*by_clock, scene_.now_ns() - age_ns) - kSecond;
}

Demand Judge::demand_at(uint64_t time_ms) const {
  return {{.keys_ns = first_moment_of(time_ms)}, scene_.cluster.clock.last_moment_by(time_ms)};
}

void Judge::audit() {
  if (!scene_.cluster.unknown_request.empty()) {
    return scene_.fail("MODEL: the cluster does not know " + scene_.cluster.unknown_request);
  }
  Reading reading(scene_);
  check_record(reading);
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
    // The record says that it has no copy, and health counts from when a follower first saw it.
    if (part.saved_ms == 0 && scene_.cluster.clock.last_moment_by(part.awaited_ms) >= groups_ns) {
      demand.ignored_groups.insert(part.group);
    }
  }
  return demand;
}

void Judge::check_record(Reading& reading) {
  const std::vector<service::BackupHealth> backups = health_of(scene_.cluster);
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
  if (contents.oldest_point_ms != 0) {
    check_claim(reading, "oldest", contents.oldest_point_ms);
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
  const Result<Moments> written = compare(scene_.cluster, restored->contents, demand);
  if (written) return Promise{restored->point, restored->contents.keys, *written};
  scene_.fail(written.status().message() + ", and " + subject);
  return std::nullopt;
}

void Judge::check_recent(Reading& reading, const std::string& subject, Demand demand) {
  const Result<Restored> restored = reading.restore_at(std::nullopt);
  if (!restored) return scene_.fail("LOST: " + subject + ", but " + restored.status().message());
  const Result<Moments> written = compare(scene_.cluster, restored->contents, demand);
  if (!written) scene_.fail(written.status().message() + ", although " + subject);
}

void Judge::expect_recent(const std::string& circumstance) {
  const Settings& settings = scene_.settings;
  const int64_t keys_ns = scene_.now_ns() - settings.max_age_ns;
  const int64_t groups_ns = keys_ns - settings.groups_every_ns;
  Reading reading(scene_);
  check_recent(reading, circumstance,
               {{keys_ns, groups_ns, groups_ns}, kNever, scene_.cluster.unavailable});
}

void Judge::expect_saved(int64_t moment_ns, const std::string& circumstance) {
  Reading reading(scene_);
  check_recent(reading, circumstance, {{moment_ns, moment_ns, moment_ns}});
}

Status Judge::check_promise(Reading& reading, const Promise& promise) {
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
  return compare(scene_.cluster, restored->contents, demand).status();
}

void Judge::forget_expired_promises() {
  std::erase_if(promises_, [this](const Promise& promise) {
    return promise.written.keys_ns + scene_.settings.keep_ns < scene_.now_ns();
  });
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
  return promises_[oldest ? 0 : scene_.random.below(promises_.size())].point.time_ms;
}

}  // namespace multiraft::backup_sim
