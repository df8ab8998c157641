#include "backup/save.h"

#include <absl/time/time.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "backup/answers.h"
#include "backup/piece_saver.h"
#include "backup/range_saver.h"
#include "backup/workers.h"
#include "base/feature.h"
#include "registry/types.h"
#include "registry/view.h"

namespace multiraft::backup {
namespace {

constexpr int kSnapshotAttempts = 3;
/// A node sends at most four backups per worker, and must also serve its clients.
constexpr size_t kDownloadsPerNode = 2;
constexpr size_t kDefaultDownloadsMax = 16;
/// Health may call group 1 unused for this long after its first write: nodes check their replicas
/// and exchange reports once per second each, and a report takes two requests of up to 3 s.
constexpr int64_t kUsageReportAgeNs = 8 * env::kSecond;

std::vector<NodeId> settled_voters_of(const registry::GroupRecord& group) {
  std::vector<NodeId> voters;
  for (const registry::MemberRecord& member : group.members) {
    if (member.voter && !member.leaving) voters.push_back(member.replica.node());
  }
  return voters;
}

/// 0 if the text is no time.
uint64_t unix_ms_of(const std::string& rfc3339) {
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, rfc3339, &time, nullptr)) return 0;
  return static_cast<uint64_t>(std::max<int64_t>(absl::ToUnixMillis(time), 0));
}

ArchiveWriter::Place place_of(const Saver::Options& options) {
  if (options.has_own_directory) return ArchiveWriter::Place::kOwn;
  return options.is_packed ? ArchiveWriter::Place::kReusable
                           : ArchiveWriter::Place::kReusableWithUsualNames;
}

}  // namespace

Saver::Saver(Clients& clients, storage::Storage& storage, Options options)
    : clients_(clients),
      env_(clients.environment()),
      own_client_(clients.make()),
      client_(*own_client_),
      options_(std::move(options)),
      storage_(storage),
      writer_(storage, std::to_string(env_.random_u64()), place_of(options_)),
      progress_(options_.progress ? options_.progress : [](const std::string&) {}) {}

void Saver::connect() {
  nodes_.emplace(clients_, client_);
  fetcher_.emplace(clients_, *nodes_, writer_, options_.temporary_directory);
  parallel_ = options_.parallel != 0
                  ? options_.parallel
                  : std::min(kDownloadsPerNode * nodes_->live_nodes(), kDefaultDownloadsMax);
}

Result<Archive> Saver::run() { return notice_replacement(save_all()); }

Result<Archive> Saver::resume(PiecePlan plan) {
  return notice_replacement(save_rest(std::move(plan)));
}

/// Another writer removes the temporary files of this one, which then cannot be renamed.
Result<Archive> Saver::notice_replacement(Result<Archive> saved) {
  if (saved.status().code() != StatusCode::kNotFound) return saved;
  Status claimed = writer_.check_claim();
  if (claimed.code() != StatusCode::kConflict) return saved;
  plan_.reset();
  return claimed;
}

Result<Archive> Saver::save_all() {
  MR_RETURN_IF_ERROR(writer_.begin());
  archive_.is_packed = options_.is_packed;
  StateReader registry_reader;
  connect();
  const std::string registry_name = writer_.own_name(kRegistryFile);
  const auto saved = fetcher_->fetch({registry::kRegistryGroup, registry_name}, registry_reader);
  if (!saved) return saved.status();
  if (!*saved) return Status(StatusCode::kUnavailable, "the node does not know the registry yet");
  archive_.files.push_back(registry_reader.as_file(registry_name));
  const registry::RegistryView& registry = registry_reader.registry();
  archive_.cluster = registry.cluster();
  // An uncompressed backup is meant for older releases, which refuse a list with an epoch.
  const bool needs_epoch = options_.is_packed || registry.epoch().text() != kFirstEpoch;
  if (needs_epoch && has_feature(registry.cluster_version(), Feature::kEpochs)) {
    archive_.epoch = registry.epoch().text();
  }
  MR_RETURN_IF_ERROR(save_groups(registry));
  range_count_ = registry.ranges().size();
  if (options_.saves_ranges && range_count_ > 0) MR_RETURN_IF_ERROR(save_keyspace());
  return finish(registry);
}

Status Saver::check_cluster(const PiecePlan& plan) {
  const Result<ClusterId> cluster = ask_cluster(client_);
  if (!cluster) return cluster.status();
  if (*cluster != plan.archive.cluster) {
    return {StatusCode::kInvalidArgument,
            storage_.describe("") + " has an unfinished backup of another cluster, " +
                to_string(plan.archive.cluster) + ": check the endpoints and the location"};
  }
  if (options_.is_packed == plan.archive.is_packed) return Status::ok();
  return {StatusCode::kInvalidArgument,
          plan.archive.is_packed
              ? "this backup was begun without --uncompressed: leave that flag out"
              : "this backup was begun with --uncompressed and without --key-file: give the same "
                "flags"};
}

Result<Archive> Saver::save_rest(PiecePlan plan) {
  plan_ = std::move(plan);
  MR_RETURN_IF_ERROR(check_cluster(*plan_));
  if (Status claimed = writer_.continue_after(plan_->token); !claimed) {
    if (claimed.code() == StatusCode::kAlreadyExists) plan_.reset();
    return claimed;
  }
  MR_RETURN_IF_ERROR(confirm_plan());
  Result<std::optional<Archive>> draft = writer_.read_draft();
  if (!draft) return draft.status();
  if (*draft) {
    archive_ = std::move(**draft);
    was_divided_ = true;
    if (options_.before_manifest) MR_RETURN_IF_ERROR(options_.before_manifest());
    MR_RETURN_IF_ERROR(writer_.finish_draft(archive_));
    return conclude();
  }
  connect();
  archive_ = plan_->archive;
  StateReader registry_reader;
  if (Status read = read_file(storage_, archive_.files.front(), registry_reader); !read) {
    if (read.code() == StatusCode::kCorruption || read.code() == StatusCode::kNotFound)
      plan_.reset();
    return read;
  }
  MR_RETURN_IF_ERROR(PieceFiles(storage_).release_all());
  Result<std::vector<RangeAnswer>> ranges = list_ranges(client_);
  if (!ranges) return ranges.status();
  MR_RETURN_IF_ERROR(save_pieces(std::move(*ranges)));
  return finish(registry_reader.registry());
}

/// Another writer may have begun just before the claim. It removes the plan before any other file.
Status Saver::confirm_plan() {
  const Result<PiecePlan> stored = PieceFiles(storage_).read_plan();
  if (!stored && stored.status().code() != StatusCode::kNotFound) return stored.status();
  if (stored && plan_ && stored->token == plan_->token) return Status::ok();
  plan_.reset();
  return {StatusCode::kAlreadyExists, "the unfinished backup in " + storage_.describe("") +
                                          " has just been discarded: save it again"};
}

Result<uint64_t> Saver::join(PiecePlan plan) {
  MR_RETURN_IF_ERROR(check_cluster(plan));
  writer_.join(plan.token);
  connect();
  Result<std::vector<RangeAnswer>> ranges = list_ranges(client_);
  if (!ranges) return ranges.status();
  RangeSaver saver(
      clients_, *nodes_, *fetcher_, writer_,
      {plan.snapshot, parallel_, false, progress_, own_file_numbers(), /*is_shared=*/true});
  return PieceSaver(clients_, storage_, plan, std::move(*ranges), saver, parallel_, progress_)
      .help();
}

/// Each process names its files from a random number on.
uint64_t Saver::own_file_numbers() const {
  constexpr uint64_t kFilesPerProcess = 1'000'000;
  return (1 + env_.random_u64() % (UINT64_MAX / kFilesPerProcess - 2)) * kFilesPerProcess;
}

Result<Archive> Saver::finish(const registry::RegistryView& registry) {
  // A range that the saved registry does not know may be the empty one that has replaced a lost
  // one.
  const auto is_new = [&](const ArchiveFile& file) { return !registry.group(file.group); };
  if (has_feature(registry.cluster_version(), Feature::kAcceptedLosses) &&
      std::ranges::any_of(archive_.files, is_new)) {
    StateReader now;
    const Result<bool> is_read = fetcher_->fetch({registry::kRegistryGroup, ""}, now);
    if (!is_read) return is_read.status();
    const auto is_new_loss = [&](const registry::FenceRecord& fence) {
      return fence.is_loss() && !registry.fences().find(fence.id);
    };
    if (*is_read && std::ranges::any_of(now.registry().fences().fences, is_new_loss)) {
      plan_.reset();
      return Status(
          StatusCode::kUnavailable,
          "keys have lost their last copy while the backup was being saved: save it again");
    }
  }
  MR_RETURN_IF_ERROR(clients_.check_running());
  if (options_.before_manifest) MR_RETURN_IF_ERROR(options_.before_manifest());
  archive_.taken_ms = static_cast<uint64_t>(env_.clock().wall_ns() / env::kMillisecond);
  MR_RETURN_IF_ERROR(writer_.finish(archive_, plan_.has_value()));
  return conclude();
}

Archive Saver::conclude() {
  plan_.reset();
  if (was_divided_ && options_.release_snapshot) options_.release_snapshot();
  progress_("");
  return archive_;
}

Status Saver::save_groups(const registry::RegistryView& registry) {
  struct Task {
    GroupFetcher::Order order;
    std::optional<ArchiveFile> file{};
    bool is_unknown = false;
  };
  std::vector<Task> tasks;
  for (const registry::GroupRecord* group : registry.groups()) {
    if (group->id == registry::kRegistryGroup || group->range) continue;
    if (group->id == registry::kDefaultGroup && is_default_group_dispensable(client_)) {
      MR_RETURN_IF_ERROR(clients_.pause(kUsageReportAgeNs));
      if (is_default_group_dispensable(client_)) continue;
    }
    tasks.push_back({{group->id, writer_.own_name("group-" + to_string(group->id)),
                      settled_voters_of(*group)}});
  }
  Meter meter(env_, progress_, "saving", "groups", tasks.size());
  MR_RETURN_IF_ERROR(run_parallel(env_, parallel_, tasks.size(), [&](size_t index) {
    Task& task = tasks[index];
    task.order.meter = &meter;
    StateReader reader;
    const Result<bool> exists = fetcher_->fetch(task.order, reader);
    meter.add_done();
    if (!exists)
      return judge_unsaved(task.order.group, exists.status(), accepts_missing_groups(), meter);
    task.is_unknown = !*exists;
    if (*exists) task.file = reader.as_file(task.order.name);
    return Status::ok();
  }));

  // A node whose copy of the registry lags does not know a new group. Only the registry itself can
  // say that a group has been deleted.
  StateReader now;
  Result<bool> has_registry = false;
  if (std::ranges::any_of(tasks, &Task::is_unknown)) {
    has_registry = fetcher_->fetch({registry::kRegistryGroup, ""}, now);
    if (!has_registry) return has_registry.status();
  }
  for (const Task& task : tasks) {
    const GroupId group = task.order.group;
    if (task.file) {
      archive_.files.push_back(*task.file);
      continue;
    }
    if (task.is_unknown) {
      if (*has_registry && now.registry().group(group) == nullptr) continue;
      const Status why(StatusCode::kUnavailable, "it exists, but the node does not know it yet");
      MR_RETURN_IF_ERROR(judge_unsaved(group, why, accepts_missing_groups(), meter));
    }
    archive_.missing.push_back(group);
  }
  return Status::ok();
}

Status Saver::save_keyspace() {
  for (int attempt = 0; attempt < kSnapshotAttempts; ++attempt) {
    if (attempt > 0) progress_("saving all ranges again, because the snapshot has expired");
    Snapshot snapshot;
    if (const client_api::MaybeFailure failure = options_.take_snapshot(snapshot)) {
      if (options_.needs_first_snapshot) return client_api::status_of(*failure);
      const Status why = client_api::status_of(*failure);
      // A fence ends soon, so it is no reason to settle for a partial backup.
      if (client_api::has_code(*failure, "fenced")) return why;
      return save_one_by_one({why.code(), "cannot take a snapshot: " + why.message()});
    }
    Status saved = save_at(snapshot);
    // The writer that has replaced this one may be continuing at the same snapshot.
    const bool is_shared = plan_ || (was_divided_ && saved.code() == StatusCode::kConflict);
    if (!is_shared && options_.release_snapshot) options_.release_snapshot();
    if (!fetcher_->take_expiry() || saved) return saved;
    archive_.snapshot_ms = 0;
    if (options_.needs_first_snapshot) {
      return {StatusCode::kUnavailable, "the snapshot has expired before all ranges were saved"};
    }
  }
  return save_one_by_one(
      {StatusCode::kUnavailable,
       "each snapshot has expired before all ranges were saved, probably because too many keys "
       "have changed meanwhile: raise -history_max_mb, or try again with fewer writes"});
}

Status Saver::save_at(const Snapshot& snapshot) {
  archive_.snapshot_ms = unix_ms_of(snapshot.time);
  if (!is_worth_dividing(range_count_)) return save_ranges(snapshot.id);
  Result<std::vector<RangeAnswer>> ranges = list_ranges(client_);
  if (!ranges) return ranges.status();
  // The processes that have joined for an earlier snapshot must not add to the new plan.
  if (was_divided_) MR_RETURN_IF_ERROR(writer_.begin_again(std::to_string(env_.random_u64())));
  PiecePlan plan{writer_.token(), snapshot.id, archive_, piece_starts_for(*ranges)};
  MR_RETURN_IF_ERROR(PieceFiles(storage_).write_plan(plan));
  plan_ = std::move(plan);
  if (options_.on_divided) options_.on_divided();
  return save_pieces(std::move(*ranges));
}

Status Saver::save_pieces(std::vector<RangeAnswer> ranges) {
  was_divided_ = true;
  RangeSaver saver(clients_, *nodes_, *fetcher_, writer_,
                   {plan_->snapshot, parallel_, accepts_missing(), progress_, own_file_numbers(),
                    /*is_shared=*/true});
  Status saved =
      PieceSaver(clients_, storage_, *plan_, std::move(ranges), saver, parallel_, progress_)
          .save_all();
  if (saved) saved = saver.run();
  if (saved) add_ranges(saver.cover());
  if (!saved && (fetcher_->has_snapshot_expired() || saved.code() == StatusCode::kConflict)) {
    plan_.reset();
  }
  return saved;
}

Status Saver::save_one_by_one(const Status& why) {
  if (why.code() != StatusCode::kUnavailable) return why;
  if (!accepts_missing()) {
    return {why.code(), why.message() + std::string(kPartialAdvice)};
  }
  progress_("the ranges are saved one by one, so a transaction may be saved in part");
  const size_t first = archive_.files.size();
  MR_RETURN_IF_ERROR(save_ranges(""));
  if (archive_.files.size() - first < 2) return Status::ok();
  // The ranges are from different instants, so each may lack a transaction that another one has.
  archive_.undecided.clear();
  for (size_t i = first; i < archive_.files.size(); ++i) {
    archive_.undecided.push_back(archive_.files[i].group);
  }
  return Status::ok();
}

Status Saver::save_ranges(const std::string& snapshot) {
  RangeSaver saver(clients_, *nodes_, *fetcher_, writer_,
                   {snapshot, parallel_, accepts_missing(), progress_, last_file_});
  Status saved = saver.run();
  last_file_ = saver.last_file();
  if (saved) {
    add_ranges(saver.cover());
    return saved;
  }
  for (const auto& [start, span] : saver.cover().spans()) {
    // The files must go before another attempt. If they cannot, the next backup removes them.
    if (span.file && !writer_.remove(span.file->name)) break;
  }
  return saved;
}

void Saver::add_ranges(const KeyCover& cover) {
  for (const auto& [start, span] : cover.spans()) {
    if (!span.file) {
      archive_.missing.push_back(span.range);
      continue;
    }
    archive_.files.push_back(*span.file);
    if (!span.undecided) continue;
    archive_.undecided.push_back(span.range);
    undecided_.push_back(*span.undecided);
  }
}

}  // namespace multiraft::backup
