#include "backup/agent/retention.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "backup/agent/times.h"

namespace multiraft::agent {
namespace {

constexpr uint64_t kDefaultKeepMs = 7 * kDayMs;
constexpr int64_t kRoundNsMax = 3'600 * env::kSecond;
constexpr int64_t kFirstRoundNs = 60 * env::kSecond;

/// The time between two points, or 0 if it is so long that no agent may have run.
uint64_t short_pause_ms(const Segment& segment, uint64_t from_ms, uint64_t until_ms) {
  constexpr uint64_t kPauseMsMax = 35'000;
  const uint64_t every_ms = segment.start ? segment.start->every_ms : 0;
  const bool is_short = until_ms > from_ms && until_ms - from_ms <= 2 * every_ms + kPauseMsMax;
  return is_short ? until_ms - from_ms : 0;
}

/// The time of the newest point after which short pauses add up to `run_ms`; 0 if there is none.
uint64_t start_of_run_ms(const Catalog& catalog, uint64_t run_ms) {
  const std::vector<Point> points = catalog.restore_points();
  uint64_t sum_ms = 0;
  for (size_t i = points.size(); i > 1; --i) {
    const Point& from = points[i - 2];
    sum_ms +=
        short_pause_ms(catalog.segments().at(from.segment), from.time_ms, points[i - 1].time_ms);
    if (sum_ms >= run_ms) return from.time_ms;
  }
  return 0;
}

/// For a location without recorded ages, such as one of 0.4.0. Agents have run at least during
/// the short pauses between restore points. A jump of a clock looks like an outage, and does not
/// count. The margin covers jumps that are too small to be seen.
Ages estimate_ages(const Catalog& catalog) {
  constexpr uint64_t kMarginMs = 3'600'000;
  Ages ages;
  uint64_t run_ms = 0;
  const auto note = [&](const Point& point) {
    if (run_ms > kMarginMs) ages[point.path()] = run_ms - kMarginMs;
  };
  for (auto at = catalog.segments().rbegin(); at != catalog.segments().rend(); ++at) {
    const auto& [id, segment] = *at;
    note(last_point(id, segment));
    for (size_t i = 1; i < segment.changes.size(); ++i) {
      run_ms += short_pause_ms(segment, segment.changes[i - 1].time_ms, segment.changes[i].time_ms);
    }
    if (!segment.changes.empty()) note(segment.changes.front());
    note(Point{id});
  }
  return ages;
}

/// The files whose ages decide anything.
std::vector<std::string> aging_paths(const Catalog& catalog, const RetentionFiles& files) {
  std::vector<std::string> paths = files.leftovers;
  for (const HoldFile& hold : files.holds) paths.push_back(hold.path());
  for (const Point& point : first_restore_points(catalog)) paths.push_back(point.path());
  for (const auto& [id, segment] : catalog.segments()) {
    paths.push_back(last_point(id, segment).path());
  }
  return paths;
}

}  // namespace

uint64_t grace_ms(uint64_t keep_ms) { return std::min(keep_ms / 4, kDayMs); }

Retention::Retention(env::Environment& env, storage::Storage& storage, Options options)
    : env_(env),
      storage_(storage),
      options_(std::move(options)),
      began_(env.clock().now()),
      ages_saved_at_(began_) {}

/// The first rounds follow each other quickly, so that an agent that is often restarted still
/// passes on most of its running time.
int64_t Retention::interval_ns() const {
  const int64_t usual_ns =
      std::clamp(static_cast<int64_t>(keep_ms_ / 4) * env::kMillisecond, env::kSecond, kRoundNsMax);
  return std::min(usual_ns, std::max(kFirstRoundNs, (env_.clock().now() - began_) / 2));
}

Status Retention::apply(const Catalog& catalog, const std::set<std::string>& busy,
                        uint64_t now_ms) {
  const Result<RetentionFiles> files = RetentionFiles::list(storage_);
  if (files || keep_ms_ == 0) {
    choose_period((files ? *files : RetentionFiles()).recorded_keep_ms(catalog));
  }
  const Status read = files ? update_ages(catalog, *files) : files.status();
  Status lasting = warn_once(is_read_failure_noted_, "cannot look for old files", read);
  if (!read) return lasting;
  remove_old(catalog, *files, busy, now_ms);
  // The location is new, or its volume is missing for now. Nothing may be written below a mount.
  if (catalog.segments().empty()) {
    known_ages_.reset();
    return Status::ok();
  }
  remove_own_files(*files);
  MR_RETURN_IF_ERROR(warn_once(is_write_failure_noted_, "cannot record the state of retention",
                               write_own_files(*files)));
  return check_backlog(catalog, now_ms);
}

void Retention::save_ages() {
  if (written_by_.empty()) return;
  const Result<RetentionFiles> files = RetentionFiles::list(storage_);
  // Each round records the period, so without it the volume is missing.
  if (files && files->keeps.empty()) return;
  // Another agent may have measured more than this one knows.
  if (files && !files->ages.empty() && files->ages.back() != known_ages_) return;
  const Status saved = files ? write_ages(*files) : files.status();
  if (!saved) options_.log("warning: cannot record the state of retention: " + saved.message());
}

/// An agent that is killed loses its time since the last round. Outages and jumps of a clock also
/// lengthen the history, but they are no fault of retention, and leave no run of points.
Status Retention::check_backlog(const Catalog& catalog, uint64_t now_ms) {
  const uint64_t keep_ms = keep_ms_;
  const uint64_t start_ms = start_of_run_ms(catalog, 2 * (keep_ms + grace_ms(keep_ms)));
  const auto oldest = [&](absl::FunctionRef<bool(const Point&)> is_old) {
    return oldest_needed_segment(catalog, now_ms, keep_ms, is_old);
  };
  const RunId due = oldest([&](const Point& point) { return point.time_ms <= start_ms; });
  const RunId kept = oldest([&](const Point& point) { return is_old_enough(point); });
  const bool has_backlog = due > kept && due > catalog.segments().begin()->first;
  const bool is_news = !std::exchange(is_backlog_noted_, has_backlog);
  if (!has_backlog) return Status::ok();
  const std::string text = absl::StrCat(
      "the restore points go back more than twice as far as --keep, as when the backup agent "
      "keeps being killed. Let it run, or run multiraftctl backup expire ",
      storage_.describe(""), " --keep ", keep_text(keep_ms));
  if (is_news) options_.log("warning: " + text);
  return {StatusCode::kUnavailable, text};
}

void Retention::choose_period(uint64_t recorded_ms) {
  uint64_t keep_ms = std::max(recorded_ms, options_.keep_ms);
  if (keep_ms == 0) keep_ms = kDefaultKeepMs;
  if (keep_ms_.exchange(keep_ms) == keep_ms) return;
  options_.log("restore points are kept for " + rough_duration(keep_ms));
  if (options_.keep_ms == 0 || options_.keep_ms == keep_ms) return;
  const std::string given = keep_text(options_.keep_ms);
  options_.log(absl::StrCat("warning: --keep ", given, " means ", rough_duration(options_.keep_ms),
                            ", which is shorter than the period of this location, so it has no "
                            "effect. To delete the older restore points, run multiraftctl backup "
                            "expire ",
                            storage_.describe(""), " --keep ", given));
}

Status Retention::update_ages(const Catalog& catalog, const RetentionFiles& files) {
  Ages ages;
  if (files.ages.empty()) {
    if (is_first_round_) ages = estimate_ages(catalog);
  } else if (files.ages.back() != known_ages_) {
    Result<Ages> read = files.read_ages(storage_);
    if (read.status().code() == StatusCode::kUnavailable) return read.status();
    if (read) {
      ages = std::move(*read);
    } else {
      options_.log("warning: old files will be removed later than usual, because " +
                   read.status().message());
    }
    known_ages_ = files.ages.back();
  }
  is_first_round_ = false;
  // Each age is a lower bound, so the larger one is right. Ages are never added to each other,
  // because two agents may have measured the same time.
  const env::MonotonicTime now = env_.clock().now();
  std::map<std::string, env::MonotonicTime> written_by;
  for (std::string& path : aging_paths(catalog, files)) {
    const auto stored = ages.find(path);
    const auto stored_ms = static_cast<int64_t>(stored == ages.end() ? 0 : stored->second);
    env::MonotonicTime time = now + -stored_ms * env::kMillisecond;
    if (const auto own = written_by_.find(path); own != written_by_.end()) {
      time = std::min(time, own->second);
    }
    written_by.emplace(std::move(path), time);
  }
  written_by_ = std::move(written_by);
  return Status::ok();
}

uint64_t Retention::age_ms(const std::string& path) const {
  return static_cast<uint64_t>((env_.clock().now() - written_by_.at(path)) / env::kMillisecond);
}

bool Retention::is_old_enough(const Point& point) const {
  const uint64_t keep_ms = keep_ms_;
  return age_ms(point.path()) >= keep_ms + grace_ms(keep_ms);
}

void Retention::remove_old(const Catalog& catalog, const RetentionFiles& files,
                           const std::set<std::string>& busy, uint64_t now_ms) {
  const RunId unheld = oldest_needed_segment(
      catalog, now_ms, keep_ms_, [&](const Point& point) { return is_old_enough(point); });
  std::vector<HoldFile> holds = files.holds;
  std::erase_if(holds, [&](const HoldFile& hold) { return age_ms(hold.path()) >= kHoldMs; });
  const RunId oldest = with_holds(catalog, unheld, holds);
  if (!std::exchange(is_held_, oldest != unheld) && is_held_) {
    options_.log("a restore still needs the files since " + time_text(oldest.time_ms) +
                 ", so they are kept for now");
  }

  std::set<std::string> removed;
  // The later entries of a kind are newer, so a storage that protects one also protects them.
  std::map<Obsolete::Kind, Status> failures;
  std::vector<Obsolete> entries = find_obsolete(catalog, oldest);
  // A hold does not say which sets its restore reads.
  if (holds.empty()) std::ranges::move(find_surplus_sets(catalog), std::back_inserter(entries));
  for (const Obsolete& obsolete : entries) {
    if (removed.contains(obsolete.directory)) continue;
    if (busy.contains(obsolete.directory) || failures.contains(obsolete.kind)) continue;
    if (!obsolete.is_complete_base && removed_.contains(obsolete.directory)) {
      removed.insert(obsolete.directory);
      continue;
    }
    if (!options_.confirm_turn()) return;
    const RunId unneeded_before =
        obsolete.kind == Obsolete::Kind::kInterim ? RunId{.sequence = UINT64_MAX} : oldest;
    Status status = obsolete.kind == Obsolete::Kind::kUnfinished
                        ? Status::ok()
                        : check_no_new_hold(storage_, unneeded_before, files.holds);
    if (status.code() == StatusCode::kConflict) return;
    if (status) status = remove_obsolete(storage_, obsolete, options_.confirm_turn);
    if (status.code() == StatusCode::kConflict) return;
    if (!status) {
      failures.emplace(obsolete.kind, std::move(status));
      continue;
    }
    removed.insert(obsolete.directory);
    if (obsolete.is_complete_base) options_.log("removed " + storage_.describe(obsolete.directory));
  }
  removed_ = std::move(removed);
  // Write-once storage may refuse for months, which must not keep an alert firing.
  (void)warn_once(is_removal_failure_noted_,
                  "cannot remove old files, so the location keeps growing",
                  failures.empty() ? Status::ok() : failures.begin()->second);
}

/// They are small, and write-once storage refuses to remove them while they are young, so a failure
/// is not worth a warning.
void Retention::remove_own_files(const RetentionFiles& files) {
  const auto remove_all_but_last = [this](const auto& list) {
    for (size_t i = 0; i + 1 < list.size(); ++i) {
      if (!storage_.remove(list[i].path())) return;
    }
  };
  remove_all_but_last(files.ages);
  remove_all_but_last(files.keeps);
  std::vector<std::string> paths = files.leftovers;
  for (const HoldFile& hold : files.holds) paths.push_back(hold.path());
  for (const std::string& path : paths) {
    if (age_ms(path) >= kHoldMs && !storage_.remove(path)) return;
  }
}

Status Retention::write_own_files(const RetentionFiles& files) {
  if (files.keeps.empty() || files.keeps.back().keep_ms != keep_ms_) {
    MR_RETURN_IF_ERROR(files.record_keep(storage_, keep_ms_));
  }
  if (env_.clock().now() - ages_saved_at_ < interval_ns() / 2) return Status::ok();
  return write_ages(files);
}

Status Retention::write_ages(const RetentionFiles& files) {
  const env::MonotonicTime now = env_.clock().now();
  Ages ages;
  for (const auto& [path, time] : written_by_) ages[path] = age_ms(path);
  const AgesFile file{files.ages.empty() ? 1 : files.ages.back().sequence + 1, env_.random_u64()};
  MR_RETURN_IF_ERROR(storage::write_small(storage_, file.path(), encode_ages(ages)));
  known_ages_ = file;
  ages_saved_at_ = now;
  return Status::ok();
}

Status Retention::warn_once(bool& is_noted, const std::string& subject,
                            const Status& status) const {
  if (std::exchange(is_noted, !status) || status) return status;
  options_.log("warning: " + subject + ": " + status.message() +
               ". The agent keeps trying, without further warnings");
  return Status::ok();
}

}  // namespace multiraft::agent
