#include "backup/restore.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <map>

#include "backup/answers.h"
#include "base/limits.h"
#include "base/range_groups.h"
#include "base/typed_text.h"
#include "client/problem.h"
#include "kv/revision_floor.h"
#include "registry/types.h"

namespace multiraft::backup {
namespace {

namespace json = boost::json;

/// One log entry.
constexpr size_t kPieceBytes = 1 * limits::kMiB;
/// For one step: long enough for an election, a move or a slow disk.
constexpr int64_t kPatienceNs = 300 * env::kSecond;
/// A node learns of a new group, a split or a merge a moment after it has happened.
constexpr int kLookupsMax = 150;
constexpr int64_t kLookupPauseNs = 200 * env::kMillisecond;
constexpr size_t kGroupsAtOnce = 100;
constexpr size_t kBordersAtOnce = 20;

/// Older versions have stored rules with labels that no node can have. A node would refuse them.
class LabelFilter {
 public:
  bool keeps(std::string_view word) {
    if (is_label_word(trim_blanks(word))) return true;
    dropped_ += " \"" + std::string(word) + "\"";
    return false;
  }
  json::array kept(const std::vector<placement::Constraint>& constraints) {
    json::array list;
    for (const placement::Constraint& each : constraints) {
      if (keeps(each.label) && keeps(each.value)) list.emplace_back(each.to_string());
    }
    return list;
  }
  json::array kept(const std::vector<std::string>& labels) {
    json::array list;
    for (const std::string& label : labels) {
      const json::value trimmed(std::string(trim_blanks(label)));
      if (keeps(label) && std::find(list.begin(), list.end(), trimmed) == list.end()) {
        list.push_back(trimmed);
      }
    }
    return list;
  }
  const std::string& dropped() const { return dropped_; }

 private:
  std::string dropped_;
};

Status not_found_in_time(GroupId group) {
  return {StatusCode::kUnavailable,
          group ? "the nodes do not know group " + to_string(group)
                : std::string("the ranges change faster than they can be found")};
}

}  // namespace

// -- The cluster.

Restorer::Restorer(client::Client& client, env::Environment& env, Options options)
    : direct_client_(client),
      client_(client, env, kPatienceNs),
      env_(env),
      options_(std::move(options)) {}

uint64_t Restorer::now_ms() const {
  return static_cast<uint64_t>(std::max<int64_t>(env_.clock().wall_ns(), 0) / env::kMillisecond);
}

Status Restorer::run() {
  MR_RETURN_IF_ERROR(check());
  StateReader registry_reader;
  MR_RETURN_IF_ERROR(
      read_file(env_.file_system(), options_.directory, archive_.files.front(), registry_reader));
  const registry::RegistryView& former = registry_reader.registry();
  MR_RETURN_IF_ERROR(find_stores(former));
  if (!options_.goes_on) MR_RETURN_IF_ERROR(check_all_empty(former));
  MR_RETURN_IF_ERROR(create_groups(former));
  // Also where there are no keys, the revisions go on above those of the former cluster.
  for (const GroupId group : explicit_groups()) MR_RETURN_IF_ERROR(send(group));
  MR_RETURN_IF_ERROR(is_part() ? restore_part() : restore_all(former));
  for (const auto& store : stores_) MR_RETURN_IF_ERROR(open_store(store.first));
  options_.progress("");
  return Status::ok();
}

Status Restorer::check_all_empty(const registry::RegistryView& former) {
  for (const GroupId group : explicit_groups()) {
    MR_RETURN_IF_ERROR(check_empty("/v1/groups/" + to_string(group)));
  }
  for (const RangePart& part : range_parts_) MR_RETURN_IF_ERROR(check_empty("/v1", part.keys));
  return !is_part() && former.ranges().size() > 0 ? check_empty("/v1") : Status::ok();
}

Status Restorer::restore_all(const registry::RegistryView& former) {
  if (former.ranges().size() > 0) MR_RETURN_IF_ERROR(raise_ranges());
  // The rules say where ranges may be cut and where their keys may be, so they come first.
  MR_RETURN_IF_ERROR(set_rules(former.rules()));
  MR_RETURN_IF_ERROR(divide_ranges(former));
  return load_with_placement_paused(former);
}

/// Placement would merge the ranges that are still empty, and move those that are being filled.
Status Restorer::load_with_placement_paused(const registry::RegistryView& former) {
  const bool pauses = former.ranges().size() > 0 || former.placement_paused();
  bool stays_paused = former.placement_paused();
  if (pauses) {
    const auto placement = ask_placement(client_);
    if (!placement) return placement.status();
    // A pause that an interrupted restoration has left is not the operator's.
    stays_paused |= placement->is_paused && !options_.goes_on;
    const std::vector<placement::Rule>& rules = former.rules();
    const auto restricts = [](const placement::Rule& rule) { return !rule.constraints.empty(); };
    if (std::any_of(rules.begin(), rules.end(), restricts)) MR_RETURN_IF_ERROR(await_moves());
    MR_RETURN_IF_ERROR(pause_placement(true));
  }
  for (const ArchiveFile& file : archive_.files) {
    const Status loaded = file.name == kRegistryFile ? Status::ok() : load(file);
    if (!loaded && pauses) options_.warn("placement stays paused until the restoration has ended");
    MR_RETURN_IF_ERROR(loaded);
  }
  if (former.placement_paused()) {
    options_.warn("placement is paused, as it was when the backup was taken");
  }
  // After the keys, so that no client with a former token sees or changes a part of them.
  MR_RETURN_IF_ERROR(set_users(*former.users()));
  return pauses && !stays_paused ? pause_placement(false) : Status::ok();
}

/// Lets the empty ranges go to the nodes that their rules allow, so that no key is ever on another.
/// Rules that the nodes of this cluster cannot meet do not stop the restoration.
Status Restorer::await_moves() {
  constexpr int kLooksIfMet = 3;
  constexpr int kLooksIfUnmet = 15;
  options_.progress("waits for placement to follow the rules");
  const env::MonotonicTime deadline = env_.clock().now() + kPatienceNs;
  for (int quiet_looks = 0; env_.clock().now() < deadline; wait_for(env_, kLookupPauseNs)) {
    const auto placement = ask_placement(client_);
    if (!placement) return placement.status();
    quiet_looks = placement->moves == 0 ? quiet_looks + 1 : 0;
    if (quiet_looks >= (placement->unmet_ranges == 0 ? kLooksIfMet : kLooksIfUnmet)) break;
  }
  return Status::ok();
}

Status Restorer::pause_placement(bool paused) {
  return call("/v1/placement", json::serialize(json::object{{"paused", paused}}), "PUT");
}

Status Restorer::restore_part() {
  for (const ArchiveFile& file : archive_.files) {
    if (!is_range_group(file.group) && file.name != kRegistryFile) MR_RETURN_IF_ERROR(load(file));
  }
  for (const RangePart& part : range_parts_) MR_RETURN_IF_ERROR(load(part.file, part.keys));
  return Status::ok();
}

Status Restorer::choose_files() {
  const std::vector<GroupId>& named = options_.only_groups;
  for (const GroupId group : named) {
    const auto is_its = [&](const ArchiveFile& file) { return file.group == group; };
    if (group && std::any_of(archive_.files.begin(), archive_.files.end(), is_its)) continue;
    return {StatusCode::kNotFound,
            options_.directory + " has no group or range " + to_string(group) +
                ". backup inspect lists what it has; --start and --end choose keys of any ranges"};
  }
  if (archive_.files.empty() || archive_.files.front().name != kRegistryFile) {
    return {StatusCode::kCorruption, options_.directory + " has no registry"};
  }
  std::vector<ArchiveFile> chosen = {archive_.files.front()};
  for (const ArchiveFile& file : archive_.files) {
    const bool is_named = std::find(named.begin(), named.end(), file.group) != named.end();
    const bool is_range = is_range_group(file.group);
    if (!is_named && !(is_range && options_.only_keys)) continue;
    options_.progress("checks " + file.name);
    StateReader reader;
    MR_RETURN_IF_ERROR(read_file(env_.file_system(), options_.directory, file, reader));
    Span keys{reader.summary().descriptor.start, reader.summary().descriptor.end};
    if (!is_named) {
      const Span& wanted = *options_.only_keys;
      keys.start = std::max(keys.start, wanted.start);
      if (keys.end.empty() || (!wanted.end.empty() && wanted.end < keys.end)) keys.end = wanted.end;
      if (!keys.end.empty() && keys.end <= keys.start) continue;
    }
    chosen.push_back(file);
    if (is_range) range_parts_.push_back({file, std::move(keys)});
  }
  archive_.files = std::move(chosen);
  archive_.missing.clear();
  return Status::ok();
}

Status Restorer::check() {
  auto archive = read_archive(env_.file_system(), options_.directory);
  if (!archive) return archive.status();
  archive_ = std::move(*archive);
  const bool needs_all = options_.only_groups.empty() || options_.only_keys;
  if (!archive_.missing.empty() && needs_all && !options_.accepts_partial) {
    return {StatusCode::kConflict, options_.directory + " is a partial backup that lacks " +
                                       std::to_string(archive_.missing.size()) +
                                       " groups or ranges. To restore the rest, add --partial"};
  }
  // A user who has mistyped the endpoint should not have to wait.
  const auto cluster = ask_cluster(options_.is_checked ? client_ : direct_client_);
  if (!cluster) return cluster.status();
  if (*cluster == archive_.cluster && !is_part()) {
    return {StatusCode::kConflict,
            "this is the cluster that was saved: a backup is restored into a new one. To bring "
            "back what this one has lost, name that with --only, or with --start and --end"};
  }
  if (is_part()) {
    MR_RETURN_IF_ERROR(choose_files());
  } else if (!options_.is_checked || archive_.files.empty()) {
    MR_RETURN_IF_ERROR(
        check_archive(env_.file_system(), options_.directory, archive_,
                      [&](const ArchiveFile& file) { options_.progress("checks " + file.name); }));
  }
  kv::Revision highest;
  for (const ArchiveFile& file : archive_.files) highest = std::max(highest, file.revision);
  floor_ = kv::revision_floor(highest, now_ms());
  if (floor_ > kv::kLoadFloorMax) {
    return {StatusCode::kInvalidArgument, "its revisions are too high to go on from"};
  }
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
  const auto version = ask_cluster_version(client_);
  if (!version) return version.status();
  Placer placer(*nodes, *version);
  json::array groups;
  const auto create = [&]() -> Status {
    if (groups.empty()) return Status::ok();
    // The answer comes before the client gives up; leaders may come later.
    return call("/v1/groups?wait=500ms", json::serialize(std::exchange(groups, {})));
  };
  for (const GroupId id : explicit_groups()) {
    const registry::GroupRecord* group = former.group(id);
    if (group == nullptr) continue;
    // In a cluster that is in use the group may exist, with other members.
    if (is_part() && ask_key_count(client_, "/v1/groups/" + to_string(id))) continue;
    groups.push_back(json::parse(placer.group_json(*group)));
    if (groups.size() == kGroupsAtOnce) MR_RETURN_IF_ERROR(create());
  }
  MR_RETURN_IF_ERROR(create());
  return create_stores(former, placer);
}

Status Restorer::check_empty(const std::string& keyspace, const Span& keys) {
  const auto count = ask_key_count(client_, keyspace, keys.start, keys.end);
  if (!count) return count.status().code() == StatusCode::kNotFound ? Status::ok() : count.status();
  if (*count == 0) return Status::ok();
  return {StatusCode::kConflict,
          keyspace + "/kv has " + std::to_string(*count) +
              (is_part() ? " keys already where the backup would go. To keep them and add those "
                           "of the backup, also keys that were deleted since, add --continue"
                         : " keys already: a backup is restored into a new cluster. Where that "
                           "was interrupted, go on with --continue")};
}

/// A range passes its revisions on when it splits or merges, so every later range is raised too.
Status Restorer::raise_ranges() {
  std::string key;
  for (int lookups = 0; lookups < kLookupsMax;) {
    const auto range = ask_ranges(client_, key);
    if (!range) return range.status();
    const Result<bool> raised = post(range->group, kv::Load{floor_});
    if (!raised) return raised.status();
    // If it has split meanwhile, the new range may have begun below the floor.
    const auto again = ask_ranges(client_, key);
    if (!again) return again.status();
    if (!*raised || again->group != range->group) {
      ++lookups;
      wait_for(env_, kLookupPauseNs);
      continue;
    }
    lookups = 0;
    key = again->end;
    if (key.empty()) return Status::ok();
  }
  return not_found_in_time(GroupId());
}

/// Beforehand, so that each range gets its part at once.
Status Restorer::divide_ranges(const registry::RegistryView& former) {
  const uint64_t now = now_ms();
  std::map<uint64_t, std::vector<std::string>> borders_by_sticky_seconds;
  former.ranges().for_each([&](const registry::RangeEntry& range) {
    if (range.start.empty()) return;
    const registry::GroupRecord* group = former.group(range.group);
    const uint64_t until = group != nullptr && group->range ? group->range->sticky_until_ms : 0;
    const uint64_t seconds = until > now ? (until - now) / 1000 + 1 : 0;
    borders_by_sticky_seconds[std::min<uint64_t>(seconds, UINT32_MAX)].push_back(range.start);
  });
  size_t done = 0;
  for (const auto& [seconds, borders] : borders_by_sticky_seconds) {
    for (size_t first = 0; first < borders.size(); first += kBordersAtOnce) {
      json::array keys;
      const size_t end = std::min(borders.size(), first + kBordersAtOnce);
      for (size_t i = first; i < end; ++i) keys.emplace_back(absl::Base64Escape(borders[i]));
      done += keys.size();
      options_.progress("divides the keyspace: " + std::to_string(done) + " of " +
                        std::to_string(former.ranges().size() - 1) + " borders");
      json::object body{{"keys_base64", std::move(keys)}};
      if (seconds > 0) body["sticky_seconds"] = seconds;
      MR_RETURN_IF_ERROR(call("/v1/ranges/split", json::serialize(body)));
    }
  }
  return Status::ok();
}

Status Restorer::set_rules(const std::vector<placement::Rule>& rules) {
  for (const placement::Rule& rule : rules) {
    LabelFilter labels;
    const bool is_isolated = !rule.isolation.empty() && labels.keeps(rule.isolation);
    const json::object body{{"priority", rule.priority},
                            {"start_base64", absl::Base64Escape(rule.start)},
                            {"end_base64", absl::Base64Escape(rule.end)},
                            {"voters", rule.voters},
                            {"learners", rule.learners},
                            {"constraints", labels.kept(rule.constraints)},
                            {"spread", labels.kept(rule.spread)},
                            {"isolation", is_isolated ? rule.isolation : std::string()},
                            {"leaders", labels.kept(rule.leaders)},
                            {"delimiter", rule.delimiter},
                            {"depth", rule.depth}};
    if (!labels.dropped().empty()) {
      options_.warn(
          "rule " + rule.id +
          " is restored without these labels, which no node can have:" + labels.dropped());
    }
    MR_RETURN_IF_ERROR(call("/v1/placement/rules/" + rule.id, json::serialize(body), "PUT"));
  }
  return Status::ok();
}

Status Restorer::call(std::string target, std::string body, std::string method) {
  const auto response =
      client_.call({std::move(method), std::move(target), {}, std::move(body), "application/json"});
  if (!response) return response.status();
  return response->status / 100 == 2 ? Status::ok() : problem_of(*response);
}

// -- Keys.

RecordSink Restorer::sender_to(GroupId group, const Span& keys) {
  return [this, group, keys](const kv::Record& record) -> Status {
    if (record.space != kv::Space::kData) return Status::ok();  // Follows from the keys, or ends.
    if (record.key < keys.start || (!keys.end.empty() && record.key >= keys.end)) {
      return Status::ok();
    }
    rows_.emplace_back(record.key, record.stored);
    row_bytes_ += record.key.size() + record.stored.size();
    const bool full = row_bytes_ >= kPieceBytes || rows_.size() == limits::kTransactionItemsMax;
    return full ? send(group) : Status::ok();
  };
}

Status Restorer::load(const ArchiveFile& file, const Span& keys) {
  const bool is_range = file.name.starts_with("range-");
  const GroupId group = is_range ? GroupId() : file.group;
  StateReader reader(sender_to(group, keys));
  MR_RETURN_IF_ERROR(read_file(env_.file_system(), options_.directory, file, reader));
  return rows_.empty() ? Status::ok() : send(group);
}

/// `group` 0: to the ranges that hold the keys.
Status Restorer::send(GroupId group) {
  size_t first = 0;
  do {
    const Result<size_t> end = send_piece(group, first);
    if (!end) return end.status();
    first = *end;
  } while (first < rows_.size());
  bytes_loaded_ += row_bytes_;
  row_bytes_ = 0;
  rows_.clear();
  options_.progress(std::to_string(bytes_loaded_ / limits::kMiB) + " MiB loaded");
  return Status::ok();
}

Result<size_t> Restorer::send_piece(GroupId group, size_t first) {
  for (int lookups = 0; lookups < kLookupsMax; ++lookups) {
    if (lookups > 0) wait_for(env_, kLookupPauseNs);
    GroupId to = group;
    size_t end = rows_.size();
    if (!group) {
      const auto range = ask_ranges(client_, rows_[first].first);
      if (!range) return range.status();
      to = range->group;
      if (!range->end.empty()) {
        const auto behind = std::lower_bound(
            rows_.begin() + static_cast<std::ptrdiff_t>(first), rows_.end(), range->end,
            [](const auto& row, const std::string& border) { return row.first < border; });
        end = static_cast<size_t>(behind - rows_.begin());
      }
      if (end == first) continue;  // The range is not the key's any more.
    }
    kv::Load piece{floor_};
    for (size_t i = first; i < end; ++i) piece.rows.push_back({rows_[i].first, rows_[i].second});
    const Result<bool> loaded = post(to, piece);
    if (!loaded) return loaded.status();
    if (*loaded) return end;
  }
  return not_found_in_time(group);
}

/// A piece that was applied already changes nothing when it comes again.
Result<bool> Restorer::post(GroupId group, const kv::Load& piece) {
  const std::string target = "/v1/groups/" + to_string(group) + "/load";
  std::string body(kv::encode_load(piece).view());
  const auto answer =
      client_.call({"POST", target, {}, std::move(body), "application/octet-stream"});
  if (!answer) return answer.status();
  if (answer->status == 204) return true;
  const std::string_view code = client::problem_code(*answer);
  if (code == "range_moved" || code == "no_such_group") return false;
  const Status refused = problem_of(*answer);
  if (answer->status != 421) return refused;
  return Status(refused.code(),
                refused.message() + ". Name all nodes in --endpoints, and add --continue");
}

}  // namespace multiraft::backup
