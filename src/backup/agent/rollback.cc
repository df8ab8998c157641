#include "backup/agent/rollback.h"

#include <absl/strings/str_cat.h>

#include <utility>

#include "backup/agent/plan_writer.h"
#include "backup/agent/point_choice.h"
#include "backup/agent/rollback_note.h"
#include "backup/agent/times.h"
#include "backup/agent/undo_copy.h"
#include "backup/outage.h"
#include "backup/relation.h"
#include "base/assert.h"

namespace multiraft::agent {
namespace {

/// For a request that is no write of keys. Clients may be waiting behind the fence meanwhile.
constexpr int64_t kRollbackPatienceNs = 60 * env::kSecond;
/// A fence requests a restore point, so an agent that works needs much less than this.
constexpr int64_t kUndoPointPatienceNs = 10 * env::kSecond;
constexpr int64_t kFenceRetryNs = 100 * env::kMillisecond;

Status ignore_write(Difference /*difference*/, const PlannedWrite& /*write*/,
                    const LiveKey* /*replaced*/) {
  return Status::ok();
}

Status rollback_refusal(std::string why) { return {StatusCode::kConflict, std::move(why)}; }

}  // namespace

Rollback::Rollback(backup::Clients& clients, storage::Storage& location, PointSource& source,
                   RollbackOptions options)
    : clients_(clients),
      env_(clients.environment()),
      location_(location),
      source_(source),
      options_(std::move(options)),
      target_(options_.scope.target()),
      plain_client_(clients.make()),
      client_(*plain_client_, env_, clients.patience(kRollbackPatienceNs)),
      clock_(env_.clock()),
      saved_(env_, source, options_.scope, options_.temporary_directory),
      holder_(absl::StrCat("rollback-", absl::Hex(env_.random_u64(), absl::kZeroPad16))) {
  MR_ASSERT(!(options_.is_live && options_.continues));
}

Rollback::State Rollback::state() const {
  const MutexLock lock(mutex_);
  return state_;
}

bool Rollback::may_have_written() const {
  const MutexLock lock(mutex_);
  return !unfinished_note_.empty() || (state_ >= State::kApplying && state_ != State::kAbandoned);
}

Status Rollback::enter(State next) {
  const MutexLock lock(mutex_);
  if (state_ == State::kAbandoned) return {StatusCode::kCancelled, "the rollback was stopped"};
  MR_ASSERT(next > state_);
  state_ = next;
  // From here on, the fence's note may name the copy.
  if (next >= State::kClosingReads) unused_copy_.clear();
  if (next >= State::kLifting) unfinished_note_.clear();
  return Status::ok();
}

uint64_t Rollback::own_id() const {
  return rollback_id(source_.archive().cluster, source_.archive().taken_ms, options_.scope);
}

Status Rollback::find_unfinished(const FenceList& list) {
  for (const Fence& fence : list.fences) {
    if (!fence.overlaps(target_)) continue;
    const bool is_same = note_admits(fence.note, own_id()) && fence.span.start == target_.start &&
                         fence.span.end == target_.end;
    if (!options_.continues || !is_same) {
      return rollback_refusal(absl::StrCat(
          "fence ", fence.id, " covers some of these keys",
          options_.continues ? ", but it is that of another time, other keys or other options" : "",
          ". Its note says: ", fence.note));
    }
    fence_ = fence;
  }
  if (!options_.continues || fence_) return Status::ok();
  return rollback_refusal(
      "these keys have no fence, so there is no rollback to continue. To begin one, leave out "
      "--continue. To create only the missing keys, use backup rollback --keep-existing");
}

Status Rollback::check_history(const FenceList& list) {
  Result<backup::ClusterHistory> history = backup::ask_history(client_);
  if (!history) return history.status();
  // A user without the role monitor learns the epoch only from the list of fences.
  const bool has_same_id = source_.archive().cluster == history->cluster;
  if (!history->epoch && !list.epoch.empty() && has_same_id) history->epoch = list.epoch;
  cluster_ = history->cluster;
  epoch_ = list.epoch;
  const Status related = backup::check_related(source_.describe(), source_.origin(), *history);
  is_own_location_ = related.is_ok();
  return options_.allows_other_cluster ? Status::ok() : related;
}

Status Rollback::check(bool needs_fences) {
  FenceList list;
  // The client would retry 503 `upgrade_needed` until its timeout.
  client_api::MaybeFailure failure = list_fences(*plain_client_, list, /*retries=*/false);
  if (failure && !client_api::is_too_old(*failure)) failure = list_fences(client_, list);
  if (failure) {
    if (!client_api::is_too_old(*failure)) return client_api::status_of(*failure);
    if (needs_fences) {
      return rollback_refusal(
          "a rollback fences its keys, which needs cluster version 7. Finish the upgrade, or stop "
          "the clients that write these keys and add --live");
    }
  }
  MR_RETURN_IF_ERROR(check_history(list));
  MR_RETURN_IF_ERROR(find_unfinished(list));
  const Result<uint64_t> keys = saved_.check();
  if (!keys) return keys.status();
  if (*keys == 0 && !options_.allows_empty) {
    if (options_.scope.prefix.ends_with('*')) {
      return {StatusCode::kNotFound,
              "the backup has no key with this prefix at that time. A prefix is not a pattern, so "
              "leave out the *"};
    }
    return {
        StatusCode::kNotFound,
        absl::StrCat("the backup has none of these keys at that time: check the prefix and --at",
                     options_.scope.replaces ? ". To delete them all, add --allow-empty" : "")};
  }
  clock_.synchronize(*plain_client_);
  return Status::ok();
}

Status Rollback::check_existing_keys(const RollbackCounts& found) const {
  using Existing = RollbackOptions::Existing;
  const uint64_t others = found.changed + found.extra;
  const uint64_t unwanted = others + (options_.existing == Existing::kNone ? found.equal : 0);
  // The keys behind a closed fence have passed this check before the first write.
  const bool has_begun = fence_ && fence_->phase == Fence::Phase::kAll;
  if (options_.existing == Existing::kAny || unwanted == 0 || has_begun) return Status::ok();
  return rollback_refusal(absl::StrCat(
      "the target already has ", found.equal + others, " keys, of which ", found.changed,
      " differ from the backup and ", found.extra, " are not in it. Add ",
      options_.existing == Existing::kNone ? "--merge" : "--keep-existing",
      " to keep them and restore the ", found.missing,
      " missing keys, or --replace to make all keys equal to the backup"));
}

LiveKeys Rollback::live_keys() {
  return {client_, target_, fence_ && fence_->phase == Fence::Phase::kAll ? fence_->token : ""};
}

Result<SpanComparison> Rollback::compare(WriteSink sink) {
  uint64_t keys = 0;
  env::MonotonicTime report_at = env_.clock().now() + env::kSecond;
  LiveKeys live = live_keys();
  Result<SpanComparison> found =
      compare_span(saved_, live, options_.scope, clock_.now_ms(), sink, [&] {
        if (++keys % 1'024 != 0 || !options_.progress || env_.clock().now() < report_at) return;
        report_at = env_.clock().now() + env::kSecond;
        options_.progress("comparing: " + std::to_string(keys) + " keys");
      });
  if (found && state() < State::kApplying) MR_RETURN_IF_ERROR(check_existing_keys(found->counts));
  return found;
}

Result<RollbackCounts> Rollback::preview(const OnWrite& on_write) {
  MR_RETURN_IF_ERROR(check(/*needs_fences=*/false));
  const Result<SpanComparison> found =
      compare([&](Difference difference, const PlannedWrite& write, const LiveKey*) {
        on_write(difference, write.key);
        return Status::ok();
      });
  if (!found) return found.status();
  return found->counts;
}

/// A location that fails here only means that the rollback saves a copy itself.
void Rollback::follow_location() {
  const bool has_begun = fence_ && fence_->phase != Fence::Phase::kWrites;
  if (!options_.is_continuous || options_.waives_undo || options_.undo_to || has_begun) return;
  undo_points_.emplace(clients_, location_, target_, options_.temporary_directory);
  if (source_.archive().cluster != cluster_ || !undo_points_->catch_up()) undo_points_.reset();
}

Status Rollback::set_fence() {
  const std::string note = note_before_writes({own_id(), options_.command});
  const auto set_creating = [this](bool is_creating) {
    const MutexLock lock(mutex_);
    return is_creating_fence_ = is_creating && state_ == State::kFencing;
  };
  client_api::Patience patience = clients_.patience(kRollbackPatienceNs);
  patience.pause_min_ns = kFenceRetryNs;
  patience.may_pass = backup::is_outage;
  // Each attempt checks the state, because a retry after abandon() would set the fence again.
  const client_api::MaybeFailure failure = retry(env_, patience, [&]() -> client_api::MaybeFailure {
    if (!set_creating(true)) return std::nullopt;
    Fence fence;
    client_api::MaybeFailure refusal = create_fence(*plain_client_, target_, holder_, note, fence);
    set_creating(false);
    if (!refusal) fence_ = std::move(fence);
    return refusal;
  });
  return failure ? client_api::status_of(*failure) : Status::ok();
}

Status Rollback::take_over() {
  if (fence_->phase == Fence::Phase::kLifting) {
    MR_RETURN_IF_ERROR(lift_fence(client_, *fence_));
    return rollback_refusal(
        "the fence was already being lifted, and is gone now. Clients may have written the keys "
        "since, so compare them with --dry-run instead of --continue");
  }
  const auto note_unfinished = [this](std::string note) {
    const MutexLock lock(mutex_);
    unfinished_note_ = std::move(note);
  };
  // The former holder may still be running. Only the response tells whether it has begun to write.
  note_unfinished(fence_->note);
  MR_RETURN_IF_ERROR(take_fence_over(client_, holder_, *fence_));
  note_unfinished(fence_->phase == Fence::Phase::kWrites ? "" : fence_->note);
  return Status::ok();
}

/// Without a fence, the keys may change after the plan. The undo still has each key that the
/// rollback removes, because a conditional write removes only a key that has not changed.
Status Rollback::secure_undo(const SpanComparison& found, std::optional<Undo>& undo) {
  if (undo_points_) {
    if (options_.progress) options_.progress("waiting for a restore point with the present keys");
    const Result<bool> has_point =
        undo_points_->wait_for(found.live, clock_.now_ms(), kUndoPointPatienceNs);
    const Catalog& catalog = undo_points_->catalog();
    const Point& point = undo_points_->point();
    if (has_point && *has_point &&
        catalog.epoch_of(point) == (epoch_.empty() ? backup::kFirstEpoch : epoch_)) {
      undo = {.at = moment_text(catalog, point),
              .epoch = catalog.histories().size() > 1 ? catalog.selected_history() : "",
              .time_ms = point.time_ms,
              .is_empty = found.live.keys == 0};
      return Status::ok();
    }
  }
  if (found.removals == 0 && options_.undo_to == nullptr) return Status::ok();
  const auto without_undo = [&](const std::string& why) {
    return rollback_refusal(absl::StrCat(
        "no restore point has the ", found.removals,
        " keys that this would overwrite or delete, and they cannot be saved: ", why,
        ". Name a place for them with --undo-to, or add --no-undo to lose them permanently"));
  };
  if (options_.undo_to == nullptr && !is_own_location_) {
    return without_undo("the location belongs to another cluster or epoch");
  }
  storage::Storage& storage = options_.undo_to != nullptr ? *options_.undo_to : location_;
  UndoCopy copy{.cluster = cluster_, .time_ms = clock_.now_ms(), .span = target_, .epoch = epoch_};
  copy.directory =
      kUndoDirectory + "/" + RunId{copy.time_ms, static_cast<uint32_t>(env_.random_u64())}.text();
  {
    const MutexLock lock(mutex_);
    unused_copy_ = copy.directory;
  }
  if (options_.progress) options_.progress("saving the present keys");
  LiveKeys live = live_keys();
  const Result<uint64_t> keys = save_undo_copy(storage, copy, live);
  if (!keys) return without_undo(keys.status().message());
  undo = {
      .copy = storage.describe(copy.directory), .time_ms = copy.time_ms, .is_empty = *keys == 0};
  return Status::ok();
}

Status Rollback::close_reads(const std::optional<Undo>& undo) {
  std::optional<NotedRollback> way_back;
  if (undo) {
    way_back = {rollback_id(cluster_, undo->time_ms, {.source = target_, .replaces = true}),
                options_.undo_command(*undo)};
  }
  return close_fence_to_reads(client_, note_during_writes({own_id(), options_.command}, way_back),
                              *fence_);
}

Status Rollback::apply(const RollbackPlan& plan, const SpanDigest& before) {
  const bool is_first_writer = !may_have_written();
  {
    // Both change at once, so that abandon() either prevents the writes or leaves the fence.
    const MutexLock lock(mutex_);
    if (state_ == State::kAbandoned) return {StatusCode::kCancelled, "the rollback was stopped"};
    MR_ASSERT(state_ == State::kClosingReads);
    state_ = State::kApplying;
    if (fence_) unfinished_note_ = fence_->note;
  }
  Status written =
      write_plan(clients_, plan, fence_ ? &*fence_ : nullptr, clock_, options_.progress);
  if (written.code() != StatusCode::kNoSpace || !fence_ || !is_first_writer) return written;
  // A disk that was full from the start must not also cost the clients their reads. The new token
  // keeps out any write that is still on its way.
  SpanDigest now;
  if (!take_fence_over(client_, holder_ + "-2", *fence_)) return written;
  const Status read = live_keys().for_each([&](const LiveKey& live) {
    now.add(live.key, row_checksum(live.stored()));
    return Status::ok();
  });
  if (read && now == before) {
    const MutexLock lock(mutex_);
    state_ = State::kAbandoned;
    unfinished_note_.clear();
  }
  return written;
}

Status Rollback::run_steps(const Confirm& confirm, RollbackSummary& summary) {
  MR_RETURN_IF_ERROR(check(/*needs_fences=*/!options_.is_live));
  if (options_.existing != RollbackOptions::Existing::kAny && !options_.continues) {
    // A mistyped target must not fence the keys of an unrelated application.
    MR_RETURN_IF_ERROR(compare(ignore_write).status());
  }
  follow_location();
  if (!options_.is_live) {
    MR_RETURN_IF_ERROR(enter(State::kFencing));
    MR_RETURN_IF_ERROR(options_.continues ? take_over() : set_fence());
  }

  MR_RETURN_IF_ERROR(enter(State::kPlanning));
  RollbackPlan plan(env_, options_.temporary_directory);
  const Result<SpanComparison> found =
      compare([&](Difference, const PlannedWrite& write, const LiveKey* replaced) {
        return plan.add(write, replaced);
      });
  if (!found) return found.status();
  summary.counts = found->counts;
  const bool has_begun = may_have_written();
  if (found->writes > 0) {
    if (!options_.waives_undo && !has_begun) MR_RETURN_IF_ERROR(secure_undo(*found, summary.undo));
    MR_RETURN_IF_ERROR(enter(State::kAsking));
    if (!confirm(summary)) return {StatusCode::kCancelled, "the plan was not confirmed"};
    MR_RETURN_IF_ERROR(enter(State::kClosingReads));
    if (fence_ && !has_begun) MR_RETURN_IF_ERROR(close_reads(summary.undo));
    MR_RETURN_IF_ERROR(apply(plan, found->live));
  } else if (fence_) {
    // The comparison is of one state only if the fence has stood all the time.
    MR_RETURN_IF_ERROR(check_fence(client_, *fence_));
  }

  if (options_.is_live && found->writes > 0) {
    const Result<SpanComparison> left = compare(ignore_write);
    if (!left) return left.status();
    summary.raced = left->writes;
  }
  MR_RETURN_IF_ERROR(enter(State::kLifting));
  if (fence_) MR_RETURN_IF_ERROR(lift_fence(client_, *fence_));
  return enter(State::kDone);
}

Result<RollbackSummary> Rollback::run(const Confirm& confirm) {
  RollbackSummary summary;
  const Status ran = run_steps(confirm, summary);
  if (ran) return summary;
  const bool is_untouched = state() == State::kChecking;
  const std::string left = abandon();
  return Status(ran.code(), is_untouched ? ran.message() : ran.message() + ". " + left);
}

Status Rollback::lift_own_fence() {
  const std::unique_ptr<client::Client> plain = clients_.make();
  client_api::RetryingClient client(*plain, env_, clients_.patience(kRollbackPatienceNs));
  for (;;) {
    bool may_appear = false;
    {
      const MutexLock lock(mutex_);
      may_appear = is_creating_fence_;
    }
    FenceList list;
    if (const auto failure = list_fences(client, list)) return client_api::status_of(*failure);
    for (const Fence& fence : list.fences) {
      if (fence.holder.starts_with(holder_)) MR_RETURN_IF_ERROR(lift_fence(client, fence));
    }
    if (!may_appear) return Status::ok();
    MR_RETURN_IF_ERROR(clients_.pause(kFenceRetryNs));
  }
}

std::string Rollback::abandon() {
  State reached = State::kChecking;
  std::string note;
  std::string copy;
  {
    const MutexLock lock(mutex_);
    reached = state_;
    note = unfinished_note_;
    copy = std::exchange(unused_copy_, {});
    if (state_ < State::kApplying) state_ = State::kAbandoned;
  }
  if (!note.empty()) {
    return "The keys stay fenced, because they may be half changed. The fence's note says: " + note;
  }
  if (reached == State::kApplying) {
    return "Some keys may have been restored. When the cause is fixed, run `" + options_.command +
           "`";
  }
  const bool is_complete = reached == State::kLifting || reached == State::kDone;
  std::string left = is_complete ? "All keys have been restored" : "This run has changed no key";
  if (!options_.is_live && reached != State::kChecking && reached != State::kDone) {
    if (const Status lifted = lift_own_fence(); !lifted) {
      left += ", but its fence may remain (" + lifted.message() +
              "). Look for it with multiraftctl fence list, and lift it";
    }
  }
  // A copy that cannot be removed does no harm.
  if (!copy.empty()) (void)(options_.undo_to ? *options_.undo_to : location_).remove_tree(copy);
  return left;
}

}  // namespace multiraft::agent
