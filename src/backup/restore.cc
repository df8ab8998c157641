#include "backup/restore.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>

#include "backup/answers.h"
#include "base/limits.h"
#include "kv/command.h"
#include "registry/types.h"

namespace multiraft::backup {
namespace {

namespace json = boost::json;

/// More than a group can have been written to between the backup and the end of its cluster.
constexpr uint64_t kRevisionsSkipped = uint64_t{1} << 40;
/// One log entry.
constexpr size_t kPieceBytes = 1 * limits::kMiB;
/// Each is as long as a call may take.
constexpr int kAttempts = 5;
constexpr size_t kGroupsAtOnce = 100;
constexpr size_t kBordersAtOnce = 100;

std::vector<NodeId> nodes_of(const registry::GroupRecord& group, bool voters) {
  std::vector<NodeId> nodes;
  for (const registry::MemberRecord& member : group.members) {
    if (member.voter == voters && !member.leaving) nodes.push_back(member.replica.node());
  }
  return nodes;
}

bool contains(const std::vector<NodeId>& nodes, NodeId node) {
  return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
}

json::array to_array(const std::vector<placement::Constraint>& constraints) {
  json::array list;
  for (const placement::Constraint& each : constraints) list.emplace_back(each.to_string());
  return list;
}

}  // namespace

// -- Where groups go.

Placer::Placer(const std::vector<NodeId>& nodes) {
  for (const NodeId node : nodes) load_.emplace_back(0, node);
}

std::vector<NodeId> Placer::place(const std::vector<NodeId>& former,
                                  const std::vector<NodeId>& taken) {
  std::vector<NodeId> chosen;
  const auto take = [&](std::pair<size_t, NodeId>& node) {
    if (chosen.size() == former.size() || contains(chosen, node.second)) return;
    if (contains(taken, node.second)) return;
    chosen.push_back(node.second);
    ++node.first;
  };
  for (auto& node : load_) {
    if (contains(former, node.second)) take(node);
  }
  std::vector<std::pair<size_t, NodeId>*> emptiest_first;
  for (auto& node : load_) emptiest_first.push_back(&node);
  std::sort(emptiest_first.begin(), emptiest_first.end(),
            [](const auto* a, const auto* b) { return *a < *b; });
  for (auto* node : emptiest_first) take(*node);
  std::sort(chosen.begin(), chosen.end());
  return chosen;
}

// -- The cluster.

Status Restorer::run() {
  auto archive = read_archive(fs_, directory_);
  if (!archive) return archive.status();
  archive_ = std::move(*archive);
  const auto cluster = ask_cluster(client_);
  if (!cluster) return cluster.status();
  if (*cluster == archive_.cluster) {
    return {StatusCode::kConflict,
            "this is the cluster that was saved: a backup is restored into a new one"};
  }
  kv::Revision highest;
  std::vector<std::string> borders;
  std::vector<placement::Rule> rules;
  StateReader registry_reader;
  for (const ArchiveFile& file : archive_.files) {
    highest = std::max(highest, file.revision);
    if (file.name != kRegistryFile) continue;
    MR_RETURN_IF_ERROR(read_file(fs_, directory_, file, registry_reader));
    MR_RETURN_IF_ERROR(create_groups(registry_reader.registry()));
    rules = registry_reader.registry().rules();
    registry_reader.registry().ranges().for_each([&](const registry::RangeEntry& range) {
      if (!range.start.empty()) borders.push_back(range.start);
    });
  }
  floor_ = highest + kRevisionsSkipped;
  if (floor_ > kv::kLoadFloorMax) {
    return {StatusCode::kInvalidArgument, "its revisions are too high to go on from"};
  }
  if (!borders.empty()) MR_RETURN_IF_ERROR(divide_ranges(borders));
  for (const ArchiveFile& file : archive_.files) {
    if (file.name != kRegistryFile) MR_RETURN_IF_ERROR(load(file));
  }
  progress_("");
  return set_rules(rules);
}

Status Restorer::create_groups(const registry::RegistryView& former) {
  const auto nodes = ask_live_nodes(client_);
  if (!nodes) return nodes.status();
  if (nodes->empty()) return {StatusCode::kUnavailable, "no node of the cluster is live"};
  Placer placer(*nodes);
  json::array groups;
  const auto create = [&]() -> Status {
    if (groups.empty()) return Status::ok();
    // The answer comes before the client gives up; leaders may come later.
    return call("/v1/groups?wait=10s", json::serialize(std::exchange(groups, {})));
  };
  for (const ArchiveFile& file : archive_.files) {
    const registry::GroupRecord* group = former.group(file.group);
    if (!file.name.starts_with("group-") || group == nullptr) continue;
    const std::vector<NodeId> voters = placer.place(nodes_of(*group, true), {});
    json::array members;
    for (const NodeId node : voters) members.emplace_back(node.value);
    for (const NodeId node : placer.place(nodes_of(*group, false), voters)) {
      members.push_back(json::object{{"id", node.value}, {"type", "learner"}});
    }
    groups.push_back(json::object{{"id", group->id.value}, {"members", std::move(members)}});
    if (groups.size() == kGroupsAtOnce) MR_RETURN_IF_ERROR(create());
  }
  MR_RETURN_IF_ERROR(create());
  if (goes_on_) return Status::ok();
  for (const ArchiveFile& file : archive_.files) {
    if (!file.name.starts_with("group-")) continue;
    MR_RETURN_IF_ERROR(check_empty("/v1/groups/" + to_string(file.group)));
  }
  return former.ranges().size() > 0 ? check_empty("/v1") : Status::ok();
}

Status Restorer::check_empty(const std::string& keyspace) const {
  const auto keys = ask_key_count(client_, keyspace);
  if (!keys) return keys.status();
  if (*keys == 0) return Status::ok();
  return {StatusCode::kConflict, keyspace + "/kv has " + std::to_string(*keys) +
                                     " keys already: a backup is restored into a new cluster. "
                                     "Where that was interrupted, go on with --continue"};
}

/// Beforehand, so that each range gets its part at once.
Status Restorer::divide_ranges(const std::vector<std::string>& borders) {
  for (size_t first = 0; first < borders.size(); first += kBordersAtOnce) {
    json::array keys;
    const size_t end = std::min(borders.size(), first + kBordersAtOnce);
    for (size_t i = first; i < end; ++i) keys.emplace_back(to_base64(borders[i]));
    progress_("divides the keyspace: " + std::to_string(end) + " of " +
              std::to_string(borders.size()) + " borders");
    MR_RETURN_IF_ERROR(
        call("/v1/ranges/split", json::serialize(json::object{{"keys_base64", std::move(keys)}})));
  }
  return Status::ok();
}

/// After the keys, so that ranges do not move while they are loaded.
Status Restorer::set_rules(const std::vector<placement::Rule>& rules) {
  for (const placement::Rule& rule : rules) {
    const json::object body{{"priority", rule.priority},
                            {"start_base64", to_base64(rule.start)},
                            {"end_base64", to_base64(rule.end)},
                            {"voters", rule.voters},
                            {"learners", rule.learners},
                            {"constraints", to_array(rule.constraints)},
                            {"spread", json::array(rule.spread.begin(), rule.spread.end())},
                            {"isolation", rule.isolation},
                            {"leaders", to_array(rule.leaders)},
                            {"delimiter", rule.delimiter},
                            {"depth", rule.depth}};
    MR_RETURN_IF_ERROR(call("/v1/placement/rules/" + rule.id, json::serialize(body), "PUT"));
  }
  return Status::ok();
}

Status Restorer::call(std::string target, std::string body, std::string method) {
  client::Request request;
  request.method = std::move(method);
  request.target = std::move(target);
  request.body = std::move(body);
  request.content_type = "application/json";
  const auto response = client_.call(std::move(request));
  if (!response) return response.status();
  return response->status / 100 == 2 ? Status::ok() : problem_of(*response);
}

// -- Keys.

Status Restorer::load(const ArchiveFile& file) {
  const bool is_range = file.name.starts_with("range-");
  const GroupId group = is_range ? GroupId() : file.group;
  StateReader reader([&](const kv::Record& record) -> Status {
    if (record.space != kv::Space::kData) return Status::ok();  // Follows from the keys, or ends.
    rows_.emplace_back(record.key, record.stored);
    row_bytes_ += record.key.size() + record.stored.size();
    const bool full = row_bytes_ >= kPieceBytes || rows_.size() == limits::kTransactionItemsMax;
    return full ? send(group) : Status::ok();
  });
  MR_RETURN_IF_ERROR(read_file(fs_, directory_, file, reader));
  // Also where there are no keys: the group's revisions go on above those of the former one.
  return rows_.empty() && is_range ? Status::ok() : send(group);
}

/// `group` 0: to the ranges that hold the keys.
Status Restorer::send(GroupId group) {
  size_t first = 0;
  int moves = 0;
  do {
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
    }
    kv::Load piece{floor_};
    for (size_t i = first; i < end; ++i) piece.rows.push_back({rows_[i].first, rows_[i].second});
    bool moved = end == first && !rows_.empty();  // The range is not the key's any more.
    if (!moved) {
      MR_RETURN_IF_ERROR(post(to, std::string(kv::encode_load(piece).view()), moved));
    }
    if (!moved) {
      first = end;
      moves = 0;
    } else if (++moves == kAttempts) {
      return {StatusCode::kUnavailable, "the ranges divide faster than they can be found"};
    }
  } while (first < rows_.size());
  bytes_loaded_ += row_bytes_;
  row_bytes_ = 0;
  rows_.clear();
  progress_(std::to_string(bytes_loaded_ / limits::kMiB) + " MiB loaded");
  return Status::ok();
}

Status Restorer::post(GroupId group, const std::string& command, bool& moved) {
  Status last;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    client::Request request;
    request.method = "POST";
    request.target = "/v1/groups/" + to_string(group) + "/load";
    request.body = command;
    request.content_type = "application/octet-stream";
    const auto answer = client_.call(std::move(request));
    if (answer && answer->status / 100 == 2) return Status::ok();
    last = answer ? problem_of(*answer) : answer.status();
    if (answer && code_of(*answer) == "range_moved") {
      moved = true;
      return Status::ok();
    }
    // A piece that was applied already changes nothing when it comes again.
    const bool passes =
        last.code() == StatusCode::kUnavailable || last.code() == StatusCode::kUnknownOutcome;
    if (!passes) break;
  }
  return last;
}

}  // namespace multiraft::backup
