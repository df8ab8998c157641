#include "backup/restore.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "backup/answers.h"
#include "backup/cluster_clock.h"
#include "backup/range_recovery.h"
#include "backup/restore_obstacles.h"
#include "backup/source_check.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "client/api/groups.h"
#include "client/api/history.h"
#include "client/api/placement.h"
#include "kv/revision_floor.h"
#include "kv/snapshot_format.h"
#include "registry/types.h"

namespace multiraft::backup {
namespace {

namespace json = boost::json;

constexpr int64_t kTurnPollNs = 500 * env::kMillisecond;
constexpr size_t kGroupsAtOnce = 100;

/// False also if the cluster does not answer. Health then still reports the keys.
bool keeps_keys_closed(client::Client& client, const std::vector<registry::RestoreSpan>& spans) {
  const auto listed = send(client, client_api::list_fences().once());
  return std::ranges::any_of(listed->fences, [&](const responses::Fence& fence) {
    const KeySpan keys{fence.span.start.value_or(""), fence.span.end.value_or("")};
    const auto is_met = [&](const auto& span) { return span_of(span).overlaps(keys); };
    return fence.holder == registry::kLossHolder && std::ranges::any_of(spans, is_met);
  });
}

}  // namespace

Restorer::Restorer(Clients& clients, Options options)
    : clients_(clients),
      direct_client_(clients.make()),
      client_(*direct_client_, clients.environment(), clients.patience(kPatienceNs)),
      env_(clients.environment()),
      options_(std::move(options)) {}

uint64_t Restorer::now_ms() const {
  return static_cast<uint64_t>(std::max<int64_t>(env_.clock().wall_ns(), 0) / env::kMillisecond);
}

uint64_t Restorer::floor_time_ms() const { return std::max(now_ms(), began_ms_); }

Status Restorer::run() {
  MR_RETURN_IF_ERROR(check());
  if (options_.share.number > 1) {
    MR_RETURN_IF_ERROR(options_.is_dry ? Status::ok() : load_share());
    warn_of_expired_keys();
    return Status::ok();
  }
  const Result<registry::RegistryView> saved_registry = options_.source->read_registry();
  if (!saved_registry) return saved_registry.status();
  const registry::RegistryView& former = *saved_registry;
  MR_RETURN_IF_ERROR(await_turn());
  Result<bool> is_started = start(former);
  while (is_part() && is_started.status().code() == StatusCode::kConflict) {
    // Another partial restore may have taken the turn first.
    const registry::Restores seen = journal_.restores();
    if (journal_.unfinished() != nullptr) break;
    MR_RETURN_IF_ERROR(await_turn());
    if (journal_.restores() == seen) break;
    is_started = start(former);
  }
  if (is_started && options_.is_dry) warn_of_expired_keys();
  if (!is_started || !*is_started) return is_started.status();
  if (options_.on_started) options_.on_started();
  const Status restored = restore(former);
  options_.progress("");
  if (restored) warn_of_expired_keys();
  if (restored &&
      keeps_keys_closed(*direct_client_,
                        is_part() ? scope_.spans : std::vector<registry::RestoreSpan>(1))) {
    options_.warn(
        "lost keys stay closed, because this backup is from another cluster or from after their "
        "loss. See multiraftctl fence list; fence lift ID --accept-loss opens them as they are "
        "now");
  }
  if (!restored && !withdraw(restored)) {
    options_.warn(
        "the keys of an unfinished restore are unavailable until it is resumed with --continue, or "
        "abandoned with multiraftctl backup abandon");
  }
  return restored;
}

/// The cluster may have changed since the checks. A record without any keys would then only block
/// clients and backups. It stays for a caller that would take an abandoned restore for complete.
bool Restorer::withdraw(const Status& failure) {
  const bool is_refusal =
      failure.code() == StatusCode::kConflict || failure.code() == StatusCode::kInvalidArgument;
  if (!is_refusal || has_groups_ || is_resumed() || options_.accepts_abandoned) return false;
  if (!journal_.withdraw()) return false;
  options_.warn(
      "no key was loaded, so the restore is recorded as abandoned. Once the cause is corrected, "
      "run the command with --again");
  return true;
}

Status Restorer::await_turn() {
  registry::RestoreRecord seen;
  env::MonotonicTime deadline = env_.clock().now();
  for (;; (void)clients_.pause(kTurnPollNs)) {
    MR_RETURN_IF_ERROR(journal_.read());
    const registry::RestoreRecord* const other = journal_.unfinished();
    if (!is_part() || other == nullptr || other->is_full() || other->source == source_) break;
    if (seen.run == 0)
      options_.warn("this restore is waiting for its turn: " + registry::explain(*other));
    if (*other != seen) deadline = env_.clock().now() + kPatienceNs;
    if (env_.clock().now() >= deadline) break;
    seen = *other;
  }
  return Status::ok();
}

Result<bool> Restorer::start(const registry::RegistryView& former) {
  Result<bool> has_work = check_history();
  if (!has_work || !*has_work) return has_work;
  MR_RETURN_IF_ERROR(find_stores(former));
  MR_RETURN_IF_ERROR(skip_unused_default_group());
  MR_RETURN_IF_ERROR(plan_access(former));
  // A restore that is already recorded has passed these checks, and has loaded keys since.
  if (!is_resumed()) {
    MR_RETURN_IF_ERROR(check_has_keys(former));
    if (!options_.accepts_partial) {
      MR_RETURN_IF_ERROR(
          refuse_lost_keys(options_.source->describe(), former,
                           is_part() ? scope_.spans : std::vector<registry::RestoreSpan>(1)));
    }
    MR_RETURN_IF_ERROR(check_obstacles(former));
    MR_RETURN_IF_ERROR(check_target());
  }
  MR_RETURN_IF_ERROR(
      check_user_choice(credentials_to_confirm(), options_.permissions, options_.user_flags));
  MR_RETURN_IF_ERROR(plan_revocations());
  announce_access();
  if (options_.is_dry) return false;

  const Result<kv::Revision> floor =
      journal_.start(source_, scope_, file_numbers_.size(), floor_, options_.source->edition());
  if (!floor) return floor.status();
  floor_ = *floor;
  return true;
}

/// If an earlier run has closed the group, the first request after the restore opens it again.
Status Restorer::skip_unused_default_group() {
  const auto file = std::ranges::find(archive_.files, registry::kDefaultGroup, &ArchiveFile::group);
  if (is_part() || file == archive_.files.end() || stores_.contains(file->group) ||
      !is_default_group_dispensable(client_)) {
    return Status::ok();
  }
  MR_RETURN_IF_ERROR(summarize({*file}));
  if (summaries_.at(file->name).keys == 0) archive_.files.erase(file);
  return Status::ok();
}

Status Restorer::check_has_keys(const registry::RegistryView& former) {
  if (!options_.only_keys || !options_.only_groups.empty() || has_chosen_keys_) return Status::ok();
  const std::string empty = options_.source->describe() + " has none of the chosen keys";
  if (has_range_recovery(registry::RegistryView(), former)) {
    return {StatusCode::kNotFound,
            empty +
                ", so nothing was changed. It was saved after a recovery had replaced a lost range "
                "by an empty one. Use a backup from before that recovery, or choose such a time "
                "with --at"};
  }
  return {StatusCode::kNotFound,
          empty + ", so nothing was changed. Check --start, --end and the time of the backup"};
}

Status Restorer::check_obstacles(const registry::RegistryView& former) {
  RestoreNeeds needs{{}, scope_.spans};
  for (const GroupId group : explicit_groups()) needs.groups[group] = 0;
  for (const auto& [group, settings] : stores_) needs.groups[group] = settings.port;
  if (!is_part() && former.ranges().size() > 0) needs.spans = {registry::RestoreSpan()};
  for (const env::MonotonicTime began = env_.clock().now();; (void)clients_.pause(kTurnPollNs)) {
    const Result<ClusterSurvey> cluster = survey_cluster(client_);
    if (!cluster) return cluster.status();
    const auto [refusal, patience_ns] = find_restore_obstacle(needs, *cluster);
    if (refusal.is_ok()) return refusal;
    if (env_.clock().now() - began >= patience_ns) {
      return {refusal.code(), refusal.message() + ". Nothing was changed"};
    }
    options_.progress("waiting: " + refusal.message());
  }
}

Result<bool> Restorer::check_history() {
  if (const registry::RestoreRecord* unfinished = journal_.unfinished()) {
    const bool is_same = unfinished->source == source_;
    if (!is_same || !options_.goes_on) {
      return Status(StatusCode::kConflict,
                    (is_same ? "" : "another backup or part is being restored: ") +
                        registry::explain(*unfinished));
    }
    if (!has_edition(*unfinished, options_.source->edition())) {
      return Status(StatusCode::kConflict,
                    "the unfinished restore was begun from files of " +
                        options_.source->describe() +
                        " that are no longer complete. Begin again in a new cluster, or run "
                        "multiraftctl backup abandon and delete what it has loaded");
    }
    resumed_at_ = unfinished->position;
    return true;
  }
  const registry::RestoreRecord* earlier = journal_.latest_of(source_);
  if (earlier == nullptr || options_.repeats) return true;
  // A part may have been lost once more. check_target() refuses it if it still has keys.
  const bool has_finished = earlier->state == registry::RestoreState::kFinished;
  if (!options_.goes_on && (is_part() || !has_finished)) return true;
  const std::string ended =
      std::string(has_finished ? "this restore has already finished"
                               : "this restore was abandoned") +
      ", so nothing is loaded. To run it once more, which also restores what "
      "was deleted since, repeat the command with --again --merge and without --continue";
  if (!options_.goes_on || !(has_finished || options_.accepts_abandoned)) {
    return Status(StatusCode::kConflict, ended);
  }
  options_.warn(ended);
  return false;
}

Status Restorer::restore(const registry::RegistryView& former) {
  // Revocations come first, so that a revoked certificate never sees any restored key. A resumed
  // run adds those that the backup has got since.
  MR_RETURN_IF_ERROR(restore_revocations());
  MR_RETURN_IF_ERROR(reserve_ports());
  if (resumed_at_.file == 0) MR_RETURN_IF_ERROR(create_groups(former));
  has_groups_ = true;
  connect_to_nodes();
  // Also where there are no keys, the revisions continue above those of the former cluster.
  MR_RETURN_IF_ERROR(close_groups(former));
  MR_RETURN_IF_ERROR(is_part() ? load_files() : restore_all(former));
  // The seal opens the keys, and keeps a delayed copy of a piece from bringing back a key that a
  // client deletes afterwards.
  MR_RETURN_IF_ERROR(raise_floors(former, floor_ + 1, /*closes=*/false));
  for (const auto& store : stores_) MR_RETURN_IF_ERROR(open_store(store.first));
  return journal_.finish();
}

Status Restorer::close_groups(const registry::RegistryView& former) {
  for (;;) {
    Status closed = raise_floors(former, floor_, /*closes=*/true);
    const kv::Revision fence = loader_->take_fence();
    if (closed || !fence) return closed;
    // If a later run has set the fence, the registry refuses this step. Otherwise the fence is from
    // a restore whose record was lost with an earlier registry.
    const auto floor = journal_.renumber(source_, kv::revision_floor(fence, floor_time_ms()));
    if (!floor) return floor.status();
    floor_ = *floor;
  }
}

Status Restorer::restore_all(const registry::RegistryView& former) {
  if (resumed_at_.file == 0) MR_RETURN_IF_ERROR(prepare_ranges(former));
  MR_RETURN_IF_ERROR(load_files());
  release_boundaries(former);
  if (former.placement_paused()) {
    MR_RETURN_IF_ERROR(apply(client_api::pause_placement(true).request));
    options_.warn("placement is paused, as it was when the backup was taken");
  }
  // After the keys, so that no client with a former token sees or changes a part of them.
  return restores_users() ? restore_users(former) : Status::ok();
}

Status Restorer::choose_files() {
  const std::vector<GroupId>& named = options_.only_groups;
  for (const GroupId group : named) {
    const auto is_its = [&](const ArchiveFile& file) { return file.group == group; };
    if (group && std::any_of(archive_.files.begin(), archive_.files.end(), is_its)) continue;
    return {StatusCode::kNotFound,
            options_.source->describe() + " has no group or range " + to_string(group) +
                ". backup inspect lists what a saved backup has, and --at chooses an earlier state "
                "of a continuous one; --start and --end choose keys of any ranges"};
  }
  if (archive_.files.empty() || !archive_.files.front().is_registry()) {
    return {StatusCode::kCorruption, options_.source->describe() + " has no registry"};
  }
  const auto names = [&](const ArchiveFile& file) {
    return std::ranges::count(named, file.group) > 0;
  };
  std::vector<ArchiveFile> candidates = archive_.files;
  std::erase_if(candidates, [&](const ArchiveFile& file) {
    return !names(file) && !(is_range_group(file.group) && options_.only_keys);
  });
  MR_RETURN_IF_ERROR(summarize(candidates));
  std::vector<ArchiveFile> chosen = {archive_.files.front()};
  for (const ArchiveFile& file : candidates) {
    const bool is_named = names(file);
    const bool is_range = is_range_group(file.group);
    const kv::RangeDescriptor& borders = summaries_.at(file.name).descriptor;
    registry::RestoreSpan keys{borders.start, borders.end};
    if (!is_named) {
      const Span common = span_of(borders).intersection(span_of(*options_.only_keys));
      if (common.is_empty()) continue;
      keys = {std::string(common.start), std::string(common.end)};
    }
    chosen.push_back(file);
    if (!is_range) {
      scope_.groups.push_back(file.group);
      continue;
    }
    if (scope_.spans.empty() || scope_.spans.back().end != keys.start) scope_.spans.push_back(keys);
    scope_.spans.back().end = keys.end;
    chosen_keys_[file.name] = std::move(keys);
  }
  std::ranges::sort(scope_.groups);
  source_.part = std::max<uint64_t>(kv::crc64(encode_fields(scope_)), 1);
  archive_.files = std::move(chosen);
  archive_.missing.clear();
  return Status::ok();
}

Status Restorer::summarize(std::vector<ArchiveFile> files) {
  std::erase_if(files, [this](const ArchiveFile& file) { return summaries_.contains(file.name); });
  const auto read = check_files(env_, *options_.source, files, options_.progress, key_counter());
  if (!read) return read.status();
  for (size_t i = 0; i < files.size(); ++i) summaries_[files[i].name] = (*read)[i];
  return Status::ok();
}

Status Restorer::check() {
  archive_ = options_.source->archive();
  source_ = {archive_.cluster, archive_.taken_ms};
  for (const ArchiveFile& file : archive_.files) {
    file_numbers_.emplace(file.name, file_numbers_.size());
  }
  const bool needs_all = options_.only_groups.empty() || options_.only_keys;
  const auto is_chosen = [this](GroupId range) {
    return std::ranges::count(options_.only_groups, range) > 0;
  };
  const bool is_partial =
      needs_all ? archive_.is_partial() : std::ranges::any_of(archive_.undecided, is_chosen);
  if (is_partial && !options_.accepts_partial) {
    return {StatusCode::kConflict, options_.source->describe() +
                                       " is a partial backup that lacks " +
                                       std::to_string(archive_.missing.size()) +
                                       " groups or ranges, and has undecided transactions in " +
                                       std::to_string(archive_.undecided.size()) +
                                       " ranges. To restore it anyway, add --partial"};
  }
  // A user who has mistyped the endpoint should not have to wait.
  Result<ClusterHistory> history = ask_history(options_.is_checked ? client_ : *direct_client_);
  if (!history) return history.status();
  history_ = std::move(*history);
  if (history_.cluster == archive_.cluster && !is_part()) {
    return {StatusCode::kConflict,
            "this is the cluster that was saved: a backup is restored into a new one. To restore "
            "data that this cluster has lost, select it with --only, or with --start and --end. To "
            "undo a mistake, use multiraftctl backup rollback"};
  }
  ClusterClock clock(env_.clock());
  clock.synchronize(*direct_client_);
  began_ms_ = clock.now_ms();
  if (is_part()) {
    MR_RETURN_IF_ERROR(choose_files());
  } else if (!options_.is_checked || archive_.files.empty()) {
    const size_t first = first_file_of(options_.share.number);
    const size_t end = first_file_of(options_.share.number + 1);
    // The first share may have to load the files of all others.
    if (options_.share.number == 1 && end < archive_.files.size()) {
      holes_ = std::make_shared<HoleFinder>(*options_.source);
      MR_RETURN_IF_ERROR(check_beginnings(
          env_, *options_.source, std::span(archive_.files).subspan(end), options_.progress));
    }
    const auto read =
        check_run_of_files(env_, *options_.source, first, end, options_.progress, key_counter());
    if (!read) return read.status();
    for (size_t i = 0; i < read->size(); ++i) {
      summaries_[archive_.files[first + i].name] = (*read)[i];
    }
  }
  origin_ = options_.source->origin();
  kv::Revision highest;
  for (const ArchiveFile& file : archive_.files) highest = std::max(highest, file.revision);
  floor_ = kv::restore_floor({.highest = highest, .taken_ms = archive_.taken_ms}, floor_time_ms());
  return Status::ok();
}

std::vector<GroupId> Restorer::explicit_groups() const {
  std::vector<GroupId> groups;
  for (const ArchiveFile& file : archive_.files) {
    if (file.name.starts_with("group-")) groups.push_back(file.group);
  }
  for (const GroupId group : archive_.missing) {
    if (!is_range_group(group)) groups.push_back(group);
  }
  std::erase_if(groups, [this](GroupId group) { return stores_.contains(group); });
  return groups;
}

Status Restorer::create_groups(const registry::RegistryView& former) {
  const auto nodes = ask_live_nodes(client_);
  if (!nodes) return nodes.status();
  if (nodes->empty()) return {StatusCode::kUnavailable, "no node of the cluster is live"};
  Placer placer(*nodes, former);
  json::array groups;
  const auto create = [&]() -> Status {
    if (groups.empty()) return Status::ok();
    return create_listed_groups(std::exchange(groups, {}));
  };
  for (const GroupId id : explicit_groups()) {
    const registry::GroupRecord* group = former.group(id);
    if (group == nullptr) continue;
    // In a cluster that is in use the group may exist, with other members.
    const Result<GroupKind> kind = is_part() ? ask_group_kind(client_, id) : GroupKind::kMissing;
    if (!kind) return kind.status();
    if (*kind != GroupKind::kMissing) continue;
    groups.push_back(placer.group_json(*group));
    if (groups.size() == kGroupsAtOnce) MR_RETURN_IF_ERROR(create());
  }
  MR_RETURN_IF_ERROR(create());
  return create_stores(former, placer);
}

Status Restorer::create_listed_groups(const json::value& groups) {
  MR_RETURN_IF_ERROR(journal_.advance({}));
  // The response comes before the client gives up; leaders may come later.
  const auto response =
      client_.call(client_api::create_group(groups).with_parameter("wait", "500ms").request);
  if (!response) return response.status();
  const auto refusals = refused_groups(*response);
  if (!refusals) return refusals.status();
  for (const GroupRefusal& refusal : *refusals) {
    // A group that exists keeps its members, as group 1 of a new cluster does.
    const Result<GroupKind> kind = ask_group_kind(client_, refusal.group);
    if (!kind) return kind.status();
    if (*kind != GroupKind::kNative) return refusal.why;
  }
  return Status::ok();
}

Status Restorer::apply(client::Request request) {
  // This fails if another run has taken over, so that a run that was suspended for a long time does
  // not bring back the users and rules that were removed since.
  MR_RETURN_IF_ERROR(journal_.advance({}));
  const client_api::Failure response = client_.call(std::move(request));
  if (!response) return response.status();
  return response->status / 100 == 2 ? Status::ok() : client_api::status_of(response);
}

}  // namespace multiraft::backup
