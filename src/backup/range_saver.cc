#include "backup/range_saver.h"

#include <algorithm>
#include <utility>

#include "backup/save.h"
#include "backup/workers.h"
#include "base/backoff.h"

namespace multiraft::backup {
namespace {

/// For a range that is unavailable, and for one whose boundaries are not the listed ones.
constexpr int kRangeAttempts = 5;
/// Together, the attempts outlast an election.
constexpr int64_t kRangePauseNs = 1'500 * env::kMillisecond;
constexpr int kRoundsMax = 100;
constexpr const char* kNoRangeFound = "no range is found that holds the next key";

/// The index learns of a split or a merge a moment after the range does.
int64_t pause_after_ns(int failures) {
  return Backoff(200 * env::kMillisecond, 5 * env::kSecond)
      .after_ns(static_cast<uint32_t>(failures));
}

/// True if the state has keys that the index gives to the next range. Its copies of them may be
/// old.
bool reaches_beyond(const kv::RangeDescriptor& state, const RangeAnswer& listed) {
  return ends_before(listed.end, state.end);
}

}  // namespace

Status judge_unsaved(GroupId group, const Status& why, bool accepts_missing, Meter& meter) {
  const std::string text = "group " + to_string(group) + " cannot be saved: " + why.message();
  if (why.code() != StatusCode::kUnavailable) return {why.code(), text};
  if (!accepts_missing) return {why.code(), text + std::string(kPartialAdvice)};
  meter.say(text);
  return Status::ok();
}

RangeSaver::RangeSaver(const Clients& clients, NodeClients& nodes, GroupFetcher& fetcher,
                       ArchiveWriter& writer, Options options)
    : clients_(clients),
      nodes_(nodes),
      fetcher_(fetcher),
      writer_(writer),
      options_(std::move(options)) {}

Status RangeSaver::run() {
  Meter meter(clients_.environment(), options_.progress, "saving", "ranges", 0);
  for (int round = 0; !cover_.covers({}); ++round) {
    if (round == kRoundsMax) {
      return {StatusCode::kUnavailable,
              "the ranges change faster than they can be saved; try again, or pause placement"};
    }
    if (round > 0) MR_RETURN_IF_ERROR(clients_.pause(pause_after_ns(1)));
    NodeClients::Route any_node(nodes_, NodeId());
    Result<std::vector<RangeAnswer>> ranges = list_ranges(any_node);
    if (!ranges) return ranges.status();
    std::vector<Task> tasks;
    for (RangeAnswer& range : *ranges) {
      if (cover_.covers({range.start, range.end})) continue;
      tasks.push_back({std::move(range), next_name()});
    }
    meter.set_remaining(tasks.size());
    MR_RETURN_IF_ERROR(run_round(tasks, meter));
  }
  if (!options_.is_shared) meter.finish();
  return Status::ok();
}

Result<std::optional<SavedSpan>> RangeSaver::save_once(const RangeAnswer& range, Meter& meter) {
  Task task{.range = range, .name = next_name(), .is_patient = false};
  MR_RETURN_IF_ERROR(run_task(task, meter));
  return std::move(task.saved);
}

Status RangeSaver::run_round(std::vector<Task>& tasks, Meter& meter) {
  Status status = run_parallel(clients_.environment(), options_.parallel, tasks.size(),
                               [&](size_t index) { return run_task(tasks[index], meter); });
  int failures_max = 0;
  for (Task& task : tasks) {
    if (status && task.obstacle != nullptr) {
      const int failures = ++obstacles_[task.range.start];
      if (failures < kRangeAttempts) {
        failures_max = std::max(failures_max, failures);
      } else {
        status = leave_out(task, {StatusCode::kUnavailable, task.obstacle}, meter);
      }
    }
    if (!task.saved) continue;
    obstacles_.erase(task.range.start);
    for (const SavedSpan& replaced : cover_.add(std::move(*task.saved))) {
      if (replaced.file && !options_.is_shared)
        MR_RETURN_IF_ERROR(writer_.remove(replaced.file->name));
    }
  }
  return status && failures_max > 1 ? clients_.pause(pause_after_ns(failures_max)) : status;
}

Status RangeSaver::run_task(Task& task, Meter& meter) {
  StateReader reader;
  std::optional<LockedKeys> undecided;
  const Result<bool> exists = fetch(task, meter, reader, undecided);
  if (!exists && !task.is_patient) return exists.status();
  if (!exists) return leave_out(task, exists.status(), meter);
  const kv::RangeDescriptor state = *exists ? reader.summary().descriptor : kv::RangeDescriptor();
  task.obstacle = *exists ? find_obstacle(state, task.range) : kNoRangeFound;
  if (task.obstacle != nullptr) return *exists ? writer_.remove(task.name) : Status::ok();
  task.saved = {
      {state.start, state.end}, task.range.group, reader.as_file(task.name), std::move(undecided)};
  meter.add_done();
  return Status::ok();
}

Result<bool> RangeSaver::fetch(Task& task, Meter& meter, StateReader& reader,
                               std::optional<LockedKeys>& undecided) {
  GroupFetcher::Order order{task.range.group, task.name, task.range.voters, options_.snapshot,
                            &meter};
  // A snapshot outlasts the failure of a node, so the range is worth waiting for.
  client_api::Patience patience = clients_.patience();
  patience.attempts_max = options_.snapshot.empty() || !task.is_patient ? 1 : kRangeAttempts;
  patience.pause_min_ns = kRangePauseNs;
  Result<bool> exists = false;
  const client_api::MaybeFailure failure = retry(clients_.environment(), patience, [&] {
    exists = fetcher_.fetch(order, reader);
    // An upload that has failed may still arrive, and would replace that of a later attempt.
    if (!exists) order.name = task.name = next_name();
    return exists ? client_api::MaybeFailure() : exists.status();
  });
  if (!failure) return exists;
  if (!options_.snapshot.empty() || !options_.accepts_missing ||
      !client_api::is_temporary(*failure))
    return failure->status();
  // A key stays locked while the range that decides about its transaction is down. A partial backup
  // must not lose the other keys of the range because of that.
  NodeClients::Route any_node(nodes_, NodeId());
  Result<LockedKeys> locked = ask_for_locks(any_node, order.group);
  if (!locked || locked->count == 0) return exists;
  order.skips_locks = true;
  Result<bool> without_locks = fetcher_.fetch(order, reader);
  if (!without_locks) return exists;
  undecided = std::move(*locked);
  return without_locks;
}

const char* RangeSaver::find_obstacle(const kv::RangeDescriptor& state, const RangeAnswer& listed) {
  if (!state.owns(listed.start)) return kNoRangeFound;
  if (!reaches_beyond(state, listed)) return nullptr;
  // The list may be older than a merge.
  NodeClients::Route any_node(nodes_, NodeId());
  const Result<RangeAnswer> now = ask_ranges(any_node, listed.start);
  if (now && now->group == listed.group && !reaches_beyond(state, *now)) return nullptr;
  return "its boundaries are not those in the list of ranges";
}

Status RangeSaver::leave_out(Task& task, const Status& why, Meter& meter) const {
  MR_RETURN_IF_ERROR(judge_unsaved(task.range.group, why, options_.accepts_missing, meter));
  task.saved = {{task.range.start, task.range.end}, task.range.group};
  meter.add_done();
  return Status::ok();
}

}  // namespace multiraft::backup
