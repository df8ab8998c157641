#include "backup/save.h"

#include <absl/time/time.h>

#include <memory>
#include <utility>
#include <vector>

#include "backup/answers.h"
#include "backup/cut_renewer.h"
#include "backup/retrying_client.h"
#include "base/backoff.h"
#include "base/limits.h"
#include "client/problem.h"
#include "registry/types.h"
#include "registry/view.h"

namespace multiraft::backup {
namespace {

/// Attempts per file before its group counts as unreachable. Each may take as long as a call.
constexpr int kSaveAttempts = 5;
constexpr int kSnapshotAttempts = 3;
/// A frozen node delays the renewal of a cut on the other nodes by this much.
constexpr int64_t kRenewalTimeoutMs = 5'000;
constexpr uint64_t kReportBytes = 4 * limits::kMiB;  ///< Between two reports.

/// The index learns of a split or a merge a moment after the range does.
void wait_for_index(env::Environment& env, int failures) {
  const Backoff pauses(200 * env::kMillisecond, 5 * env::kSecond);
  wait_for(env, pauses.after_ns(static_cast<uint32_t>(failures)));
}

/// True if the state has keys that the index gives to the next range. Its copies of them may be
/// old.
bool reaches_beyond(const kv::RangeDescriptor& state, const RangeAnswer& listed) {
  return !listed.end.empty() && (state.end.empty() || state.end > listed.end);
}

/// 0 if the text is no time.
uint64_t unix_ms_of(const std::string& rfc3339) {
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, rfc3339, &time, nullptr)) return 0;
  return static_cast<uint64_t>(std::max<int64_t>(absl::ToUnixMillis(time), 0));
}

}  // namespace

Saver::Saver(Clients& clients, storage::Storage& storage, Options options)
    : clients_(clients),
      env_(clients.environment()),
      own_client_(clients.make()),
      client_(*own_client_),
      options_(std::move(options)),
      writer_(storage, std::to_string(env_.random_u64())),
      progress_(options_.progress ? options_.progress : [](const std::string&) {}),
      extent_(options_.extent) {}

Result<Archive> Saver::run() {
  MR_RETURN_IF_ERROR(writer_.begin());
  archive_.is_packed = options_.is_packed;
  StateReader registry_reader;
  const auto saved = save(registry::kRegistryGroup, std::string(kRegistryFile), registry_reader);
  if (!saved) return saved.status();
  if (!*saved) return Status(StatusCode::kUnavailable, "the node does not know the registry yet");
  const registry::RegistryView& registry = registry_reader.registry();
  archive_.cluster = registry.cluster();
  MR_RETURN_IF_ERROR(save_groups(registry));
  if (options_.saves_ranges && registry.ranges().size() > 0) MR_RETURN_IF_ERROR(save_keyspace());
  MR_RETURN_IF_ERROR(clients_.check_running());
  if (options_.before_manifest) MR_RETURN_IF_ERROR(options_.before_manifest());
  archive_.taken_ms = static_cast<uint64_t>(env_.clock().wall_ns() / env::kMillisecond);
  MR_RETURN_IF_ERROR(writer_.finish(archive_));
  progress_("");
  return archive_;
}

Status Saver::save_groups(const registry::RegistryView& registry) {
  std::vector<GroupId> unknown;
  for (const registry::GroupRecord* group : registry.groups()) {
    if (group->id == registry::kRegistryGroup || group->range) continue;
    if (group->id == registry::kDefaultGroup && is_default_group_dispensable(client_)) continue;
    StateReader reader;
    const auto saved = save(group->id, "group-" + to_string(group->id), reader);
    if (!saved) {
      MR_RETURN_IF_ERROR(leave_out(group->id, saved.status()));
    } else if (!*saved) {
      unknown.push_back(group->id);
    }
  }
  if (unknown.empty()) return Status::ok();

  // A node whose copy of the registry lags does not know a new group. Only the registry itself can
  // say that a group has been deleted.
  StateReader now;
  const auto fetched = fetch(registry::kRegistryGroup, "", now);
  if (!fetched) return fetched.status();
  for (const GroupId group : unknown) {
    if (*fetched && now.registry().group(group) == nullptr) continue;
    MR_RETURN_IF_ERROR(leave_out(
        group, {StatusCode::kUnavailable, "it exists, but the node does not know it yet"}));
  }
  return Status::ok();
}

Status Saver::leave_out(GroupId group, const Status& why) {
  const std::string text = "group " + to_string(group) + " cannot be saved: " + why.message();
  if (why.code() != StatusCode::kUnavailable) return {why.code(), text};
  if (extent_ == Extent::kWhole) {
    return {why.code(), text + ". To save all that can be reached, add --partial"};
  }
  progress_(text);
  archive_.missing.push_back(group);
  return Status::ok();
}

Status Saver::save_keyspace() {
  const size_t files = archive_.files.size();
  const size_t missing = archive_.missing.size();
  for (int attempt = 0; attempt < kSnapshotAttempts; ++attempt) {
    if (attempt > 0) progress_("saving all ranges again, because the snapshot has expired");
    Snapshot snapshot;
    if (const MaybeFailure failure = options_.take_snapshot(snapshot)) {
      if (options_.needs_first_snapshot) return status_of(*failure);
      if (is_too_old(*failure)) return save_from_cut();
      const Status why = status_of(*failure);
      return save_one_by_one({why.code(), "cannot take a snapshot: " + why.message()});
    }
    view_ = snapshot.parameter();
    has_snapshot_expired_ = false;
    Status saved = save_ranges();
    view_.clear();
    if (options_.release_snapshot) options_.release_snapshot();
    if (!has_snapshot_expired_) {
      archive_.snapshot_ms = unix_ms_of(snapshot.time);
      return saved;
    }
    if (options_.needs_first_snapshot) {
      return {StatusCode::kUnavailable, "the snapshot has expired before all ranges were saved"};
    }
    while (archive_.files.size() > files) MR_RETURN_IF_ERROR(drop_last_file());
    archive_.missing.resize(missing);
  }
  return save_one_by_one(
      {StatusCode::kUnavailable,
       "each snapshot has expired before all ranges were saved, probably because too many keys "
       "have changed meanwhile: raise -history_max_mb, or try again with fewer writes"});
}

Status Saver::save_from_cut() {
  const size_t files = archive_.files.size();
  Status saved;
  // A state is sent only once, and ends with its node. After a failure all ranges begin again.
  for (int attempt = 0; attempt < kSaveAttempts; ++attempt) {
    if (!saved) progress_("saving all ranges again: " + saved.message());
    const Result<std::vector<KeptRange>> cut = ask_for_cut(client_);
    if (cut && cut->empty()) return save_ranges();
    saved = cut ? save_cut(*cut) : cut.status();
    view_.clear();
    if (saved) return saved;
    while (archive_.files.size() > files) MR_RETURN_IF_ERROR(drop_last_file());
    if (saved.code() != StatusCode::kUnavailable && saved.code() != StatusCode::kConflict)
      return saved;
    if (!cut) break;  // The node has repeated it already.
  }
  return save_one_by_one({StatusCode::kUnavailable, saved.message()});
}

Status Saver::save_one_by_one(const Status& why) {
  if (why.code() != StatusCode::kUnavailable) return why;
  if (extent_ == Extent::kWhole) {
    return {why.code(), why.message() + ". To save all that can be reached, add --partial"};
  }
  progress_("the ranges are saved one by one, so a transaction may be saved in part");
  return save_ranges();
}

Status Saver::save_cut(const std::vector<KeptRange>& ranges) {
  const auto renewal_client = clients_.make(kRenewalTimeoutMs);
  CutRenewer renewer(*renewal_client, env_, ranges);
  for (size_t i = 0; i < ranges.size(); ++i) {
    MR_RETURN_IF_ERROR(renewer.begin_reading(i));
    StateReader reader;
    view_ = ranges[i].query;
    const auto saved = save(ranges[i].group, "range-" + std::to_string(i + 1), reader);
    if (saved && *saved) continue;
    const Status why = saved ? Status(StatusCode::kUnavailable, "it is gone") : saved.status();
    return {why.code(),
            "group " + to_string(ranges[i].group) + " cannot be saved: " + why.message()};
  }
  return Status::ok();
}

Status Saver::save_ranges() {
  struct Part {
    std::string start;
    bool is_saved = true;  ///< Otherwise it is missing.
  };
  std::vector<Part> parts;
  std::string key;
  int attempts = 0;
  for (;;) {
    const Result<RangeAnswer> range = ask_ranges(client_, key);
    if (!range) return range.status();
    StateReader reader;
    const auto saved =
        save_range(range->group, "range-" + std::to_string(parts.size() + 1), reader);
    if (!saved) {
      // A snapshot outlasts the failure of a node, so the range is worth waiting for.
      if (!view_.empty() && saved.status().code() == StatusCode::kUnavailable &&
          ++attempts < kSaveAttempts) {
        wait_for_index(env_, attempts);
        continue;
      }
      MR_RETURN_IF_ERROR(leave_out(range->group, saved.status()));
      attempts = 0;
      parts.push_back({std::exchange(key, range->end), false});
      if (key.empty()) return Status::ok();
      continue;
    }
    // The range may have divided between the question and the copy. A border never moves over a key
    // without the version growing, so that it is found sooner or later.
    const bool has_key = *saved && (*saved)->descriptor.owns(key);
    if (!has_key || reaches_beyond((*saved)->descriptor, *range)) {
      if (*saved) MR_RETURN_IF_ERROR(drop_last_file());
      if (++attempts < kSaveAttempts) {
        wait_for_index(env_, attempts);
        continue;
      }
      const char* why = has_key ? "its boundaries are not those in the list of ranges"
                                : "no range is found that holds the next key";
      MR_RETURN_IF_ERROR(leave_out(range->group, {StatusCode::kUnavailable, why}));
      attempts = 0;
      parts.push_back({std::exchange(key, range->end), false});
      if (key.empty()) return Status::ok();
      continue;
    }
    attempts = 0;
    const kv::RangeDescriptor& borders = (*saved)->descriptor;
    if (borders.start < key) {
      // A merge has removed the border. The files must not overlap, so those keys are saved again.
      MR_RETURN_IF_ERROR(drop_last_file());
      for (; !parts.empty() && key > borders.start; parts.pop_back()) {
        if (parts.back().is_saved) {
          MR_RETURN_IF_ERROR(drop_last_file());
        } else {
          archive_.missing.pop_back();
        }
        key = parts.back().start;
      }
      continue;
    }
    parts.push_back({std::exchange(key, borders.end)});
    if (key.empty()) return Status::ok();
  }
}

/// A key stays locked while the range that decides about its transaction is down. A partial backup
/// must not lose the other keys of the range because of that.
Result<std::optional<StateSummary>> Saver::save_range(GroupId range, const std::string& name,
                                                      StateReader& reader) {
  auto saved = save(range, name, reader);
  if (saved || saved.status().code() != StatusCode::kUnavailable || extent_ == Extent::kWhole ||
      !view_.empty()) {
    return saved;
  }
  Result<LockedKeys> locked = ask_for_locks(client_, range);
  if (!locked || locked->count == 0) return saved;
  view_ = "locked=skip";
  auto without_locks = save(range, name, reader);
  view_.clear();
  if (!without_locks) return saved;  // Older nodes do not know the parameter.
  archive_.undecided.push_back(range);
  undecided_.push_back(std::move(*locked));
  return without_locks;
}

Status Saver::drop_last_file() {
  const std::string name = archive_.files.back().name;
  archive_.files.pop_back();
  return writer_.remove(name);
}

Result<std::optional<StateSummary>> Saver::save(GroupId group, const std::string& name,
                                                StateReader& reader) {
  const auto bytes = fetch(group, name, reader);
  if (!bytes) return bytes.status();
  if (!*bytes) return std::optional<StateSummary>();
  const StateSummary summary = reader.summary();
  archive_.files.push_back(reader.as_file(name));
  bytes_saved_ += **bytes;
  return std::optional<StateSummary>(summary);
}

Result<std::optional<uint64_t>> Saver::fetch(GroupId group, const std::string& name,
                                             StateReader& reader) {
  Status last;
  for (int attempt = 0; attempt < kSaveAttempts; ++attempt) {
    std::unique_ptr<storage::FileWriter> file;
    if (!name.empty()) {
      auto opened = writer_.create(name);
      if (!opened) return opened.status();
      file = std::move(*opened);
    }
    reader = StateReader();
    last = Status::ok();
    Status written;
    uint64_t received = 0;
    client::Request request;
    request.target = "/v1/groups/" + to_string(group) + "/backup";
    if (!view_.empty()) request.target += "?" + view_;
    if (asks_for_forwarding_) request.target += view_.empty() ? "?forward=1" : "&forward=1";
    const Result<client::Response> answer =
        client_.call(std::move(request), [&](std::string_view bytes) {
          if (file) written = file->append(bytes);
          last = written ? reader.append(bytes) : written;
          received += bytes.size();
          report(name, received);
          return last.is_ok();
        });
    if (!written) return written;
    MR_RETURN_IF_ERROR(clients_.check_running());
    if (answer && answer->status != 200) {
      if (client::problem_code(*answer) == "no_such_group") return std::optional<uint64_t>();
      has_snapshot_expired_ = is_history_gone(answer);
      last = problem_of(*answer);
      if (answer->status != 421 || std::exchange(asks_for_forwarding_, true)) return last;
      continue;
    }
    // A connection that broke, or bytes that changed on the way: once more.
    if (!answer) last = answer.status();
    // Perhaps the members cannot be reached from here, but only the node that names them.
    asks_for_forwarding_ |= !answer && received == 0;
    if (last) last = reader.finish();
    if (!last) continue;
    if (reader.summary().header.group != group) {
      return Status(StatusCode::kInternal, answer->endpoint + " has sent another group");
    }
    if (file) MR_RETURN_IF_ERROR(writer_.commit(*file));
    return std::optional(received);
  }
  return Status(last.code(),
                last.message() + ". If that node is up, its log says why it cannot send the group");
}

void Saver::report(const std::string& name, uint64_t bytes) {
  const uint64_t total = bytes_saved_ + bytes;
  if (total < reported_ + kReportBytes) return;
  reported_ = total;
  progress_(std::to_string(archive_.files.size()) + " groups saved, " +
            std::to_string(total / limits::kMiB) + " MiB; now " + name);
}

}  // namespace multiraft::backup
