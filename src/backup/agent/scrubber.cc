#include "backup/agent/scrubber.h"

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "backup/agent/damage.h"
#include "client/api/failure.h"

namespace multiraft::agent {
namespace {

/// Further damaged files are still marked and reported, but later reports rely on their marks.
constexpr size_t kKeptFindingsMax = 1'000;
constexpr int64_t kUpgradePollNs = 5 * env::kSecond;

/// Lets `on_read` delay or end each read.
class MeteredStorage final : public storage::Storage {
 public:
  MeteredStorage(storage::Storage& inner, std::function<Status(uint64_t bytes)> on_read)
      : inner_(inner), on_read_(std::move(on_read)) {}

  Status read(const std::string& name, storage::ByteSink sink) override {
    MR_RETURN_IF_ERROR(on_read_(kScrubbedFileBytes));
    return inner_.read(name, [&](std::string_view bytes) {
      MR_RETURN_IF_ERROR(on_read_(bytes.size()));
      return sink(bytes);
    });
  }
  Result<std::unique_ptr<storage::FileWriter>> create(const std::string& name) override {
    return inner_.create(name);
  }
  Result<storage::Listing> list(const std::string& directory) override {
    return inner_.list(directory);
  }
  Status remove(const std::string& name) override { return inner_.remove(name); }
  Status remove_tree(const std::string& directory) override {
    return inner_.remove_tree(directory);
  }
  std::string describe(const std::string& name) const override { return inner_.describe(name); }

 private:
  storage::Storage& inner_;
  const std::function<Status(uint64_t bytes)> on_read_;
};

}  // namespace

Scrubber::Scrubber(Workplace& place)
    : place_(place),
      clock_(place.env.clock()),
      planner_(place.options),
      thread_(place.env, "backup-scrub", [this] { return step(); }) {}

void Scrubber::take_stock(const Catalog& catalog) {
  uint64_t bytes = 0;
  for (const auto* archives : {&catalog.bases(), &catalog.group_sets()}) {
    for (const auto& [id, saved] : *archives)
      bytes += saved.bytes + saved.files * kScrubbedFileBytes;
  }
  for (const auto& [id, segment] : catalog.segments()) bytes += segment.files * kScrubbedFileBytes;
  if (expected_bytes_.exchange(bytes) == 0) thread_.wake();
}

env::MonotonicTime Scrubber::step() {
  using State = ScrubPlanner::State;
  if (!place_.clients.check_running() || !place_.reporter.record().has_checks) {
    return clock_.now() + kUpgradePollNs;
  }
  Status status;
  if (planner_.state() == State::kStarting) {
    Result<ScrubProgress> stored = read_scrub_progress(place_.storage, place_.identity.id);
    status = stored.status();
    if (stored) planner_.start(std::move(*stored), clock_.now(), place_.reporter.last_time_ms());
  }
  report_progress();
  int64_t pause_ns = 0;
  if (place_.options.verify_bytes_per_second == 0) {
    pause_ns = place_.options.verify_every_ns;
  } else if (planner_.state() == State::kResting) {
    pause_ns = planner_.rest_ns(place_.reporter.last_time_ms());
  }
  if (status && pause_ns == 0) status = read_on();
  const Status error(status.code(), "cannot verify the location: " + status.message());
  if (place_.reporter.note_result(Duty::kScrub, status ? status : error)) {
    place_.options.log(error.message());
  }
  if (status) pauses_.reset();
  if (!status || unconfirmed_) pause_ns = pauses_.next_ns();
  return clock_.now() + pause_ns;
}

Status Scrubber::read_on() {
  MR_RETURN_IF_ERROR(place_.check_identity());
  const uint64_t now_ms = place_.reporter.last_time_ms();
  std::set<std::string> suspects;
  for (const Finding& finding : findings_) suspects.insert(finding.path);
  const Result<Catalog> catalog = Catalog::load(place_.storage, suspects, &place_.env);
  if (!catalog) return catalog.status();
  if (is_report_owed_) MR_RETURN_IF_ERROR(report_result(*catalog, /*is_end_of_pass=*/false));
  if (planner_.state() == ScrubPlanner::State::kResting) {
    const auto directories = directories_to_verify(*catalog);
    if (directories.empty()) return {StatusCode::kNotFound, "it has no restore point"};
    planner_.begin_pass(directories.rbegin()->first, clock_.now(), now_ms);
  }
  const Result<std::optional<Finding>> fault = find_fault(*catalog);
  // A storage that refuses everything, or a volume that is gone, is not damaged.
  MR_RETURN_IF_ERROR(place_.check_identity());
  if (!fault) return fault.status();
  const std::optional<Finding> earlier = std::exchange(unconfirmed_, *fault);
  if (!*fault) {
    MR_RETURN_IF_ERROR(report_result(*catalog, /*is_end_of_pass=*/true));
    findings_.clear();
    planner_.end_pass(place_.reporter.last_time_ms());
    report_progress();
    return store_progress();
  }
  // Retention may have removed the file, or the storage may have failed for a moment. So it counts
  // only if it fails again with a new catalog.
  const Finding& finding = **fault;
  if (!earlier || earlier->path != finding.path) return Status::ok();
  unconfirmed_.reset();
  place_.options.log("verification has found damage: " + finding.problem.message());
  if (findings_.size() == kKeptFindingsMax) findings_.erase(findings_.begin());
  findings_.push_back(finding);
  is_report_owed_ = true;
  MR_RETURN_IF_ERROR(report_result(*catalog, /*is_end_of_pass=*/false));
  const ScrubProgress progress = planner_.progress();
  return advance(progress.directory, progress.files + 1);
}

Result<std::optional<Finding>> Scrubber::find_fault(const Catalog& catalog) {
  MeteredStorage metered(place_.storage, [this](uint64_t bytes) {
    return place_.clients.pause(planner_.note_read(bytes, clock_.now()));
  });
  const ScrubProgress from = planner_.progress();
  for (const auto& [each, directory] : directories_to_verify(catalog)) {
    const RunId& id = each;
    if (id < from.directory || id > from.last) continue;
    const uint64_t first = id == from.directory ? from.files : 0;
    MR_RETURN_IF_ERROR(advance(id, first));
    Result<std::optional<Finding>> fault = verify_directory(
        metered, catalog, directory, first, [&](uint64_t files) { return advance(id, files); });
    if (!fault || *fault) return fault;
  }
  return std::optional<Finding>();
}

Status Scrubber::advance(const RunId& directory, uint64_t files) {
  if (!planner_.advance(directory, files, clock_.now())) return Status::ok();
  report_progress();
  // The storage may have recovered long before this pass ends.
  place_.reporter.note_result(Duty::kScrub, Status::ok());
  return store_progress();
}

/// A pass without damage is no result of `verify`, whose time the record keeps apart.
Status Scrubber::report_result(const Catalog& catalog, bool is_end_of_pass) {
  const Result<std::vector<Status>> problems =
      settle_findings(place_.env, place_.storage, findings_);
  if (!problems) return problems.status();
  MR_RETURN_IF_ERROR(place_.check_identity());
  MR_RETURN_IF_ERROR(place_.confirm_turn().status());
  const bool has_news = is_end_of_pass
                            ? planner_.has_news(!problems->empty(), place_.reporter.record())
                            : !problems->empty();
  if (has_news) {
    const DamageSummary damage = summarize_damage(place_.storage, *problems);
    const bool needs_base =
        !damage.is_complete || needs_new_base(place_.storage, catalog, *problems);
    const client_api::MaybeFailure failure = report_verification(
        *place_.clients.make(), place_.identity.name, place_.identity.id, damage.text, needs_base);
    if (failure) return client_api::status_of(*failure);
  }
  is_report_owed_ = false;
  return Status::ok();
}

/// The stream reports a location that cannot be written, and the pass can continue meanwhile.
Status Scrubber::store_progress() {
  MR_RETURN_IF_ERROR(place_.check_identity());
  (void)write_scrub_progress(place_.storage, planner_.progress(),
                             static_cast<uint32_t>(place_.env.random_u64()));
  return Status::ok();
}

void Scrubber::report_progress() {
  planner_.expect(expected_bytes_);
  place_.reporter.update([this](Report& report) { planner_.describe(report); });
}

}  // namespace multiraft::agent
