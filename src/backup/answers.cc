#include "backup/answers.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/limits.h"
#include "client/api/backups.h"
#include "client/api/cluster.h"
#include "client/api/groups.h"
#include "client/api/placement.h"

namespace multiraft::backup {
namespace {

Status no_answer(const std::string& what) {
  return {StatusCode::kInternal, "the response is not " + what};
}

/// Visits the items on all pages of a list.
template <class Page, class Item>
Status for_each_listed(client::Client& client, const client_api::Call<Page>& call,
                       std::vector<Item> Page::*items, const auto& visit) {
  const client_api::MaybeFailure failure =
      client_api::for_each_page(client, call, [&](const Page& page) {
        for (const Item& item : page.*items) visit(item);
      });
  return failure ? client_api::status_of(*failure) : Status::ok();
}

Status for_each_node(client::Client& client, const auto& visit) {
  return for_each_listed(client, client_api::list_nodes(), &responses::Nodes::nodes, visit);
}

std::vector<NodeId> listed_voters_of(const std::vector<responses::Member>& members) {
  std::vector<NodeId> voters;
  for (const responses::Member& member : members) {
    if (member.type == "voter") voters.emplace_back(member.id);
  }
  return voters;
}

RangeAnswer listed_range(const responses::Range& range) {
  return {GroupId(range.id), range.start, range.end, listed_voters_of(range.members),
          NodeId(range.leader.value.value_or(0))};
}

/// A node that reports no usable labels has none.
placement::Labels labels_of(const responses::Node& node) {
  if (!node.labels) return {};
  std::string list;
  for (const auto& [name, value] : node.labels->pairs)
    list.append(name).append("=").append(value).append(",");
  const Result<placement::Labels> parsed = placement::Labels::parse(list);
  return parsed ? *parsed : placement::Labels();
}

}  // namespace

Result<std::vector<GroupRefusal>> refused_groups(const client::Response& response) {
  const client_api::Reply<> reply(response, {});
  if (!reply) return reply.status();
  if (!reply.document().is_array()) return no_answer("a list of new groups");
  std::vector<GroupRefusal> refusals;
  for (const boost::json::value& item : reply.document().get_array()) {
    const auto result = responses::from_json<responses::GroupCreation>(item);
    if (result.status == 0) return no_answer("a list of new groups");
    if (result.status / 100 == 2) continue;
    std::string why =
        "cannot create group " + std::to_string(result.id) + ": " + result.detail.value_or("");
    refusals.push_back({GroupId(result.id),
                        client_api::status_for(static_cast<int>(result.status), std::move(why))});
  }
  return refusals;
}

Result<ClusterSurvey> survey_cluster(client::Client& client) {
  ClusterSurvey survey;
  const auto add_deletion = [&](const responses::Operation& operation) {
    if (operation.kind != "delete_group" || operation.state != "running") return;
    std::vector<NodeId>& nodes = survey.deletions[GroupId(operation.group.value_or(0))];
    if (!operation.pending_nodes) return;
    for (const uint64_t node : *operation.pending_nodes) nodes.emplace_back(node);
  };
  // This list comes first, because a node brings its registry up to date for it.
  MR_RETURN_IF_ERROR(for_each_listed(client, client_api::list_operations(),
                                     &responses::Operations::operations, add_deletion));
  bool is_any_down = false;
  MR_RETURN_IF_ERROR(for_each_node(client, [&](const responses::Node& node) {
    const bool is_down = node.state == "suspect" || node.state == "dead";
    is_any_down |= is_down;
    survey.nodes[NodeId(node.id)] = {
        node.state == "live", is_down, {node.raft_address, node.api_address}};
  }));
  const auto add_group = [&](const responses::Group& group) {
    survey.groups[GroupId(group.id)] = {listed_voters_of(group.members),
                                        group.etcd ? group.etcd->port : 0};
  };
  MR_RETURN_IF_ERROR(
      for_each_listed(client, client_api::list_groups(), &responses::Groups::groups, add_group));
  if (!is_any_down) return survey;
  const Result<std::vector<RangeAnswer>> ranges = list_ranges(client);
  if (!ranges) return ranges.status();
  for (const RangeAnswer& range : *ranges) survey.ranges.push_back({range, range.voters});
  return survey;
}

Result<RangeAnswer> ask_ranges(client::Client& client, std::string_view key) {
  const auto page = send(client, client_api::locate_key(key));
  if (!page) return page.status();
  if (page->ranges.empty() || page->ranges.front().id == 0) return no_answer("a range");
  return listed_range(page->ranges.front());
}

uint64_t count_ranges(client::Client& client) {
  const auto page = send(client, client_api::count_ranges().once());
  return page ? std::min<uint64_t>(page->total.value_or(0), limits::kGroupsMax) : 0;
}

Result<std::vector<RangeAnswer>> list_ranges(client::Client& client) {
  std::vector<RangeAnswer> ranges;
  const auto add = [&](const responses::Range& range) { ranges.push_back(listed_range(range)); };
  MR_RETURN_IF_ERROR(
      for_each_listed(client, client_api::list_ranges(), &responses::Ranges::ranges, add));
  if (std::ranges::count(ranges, GroupId(), &RangeAnswer::group) > 0) {
    return no_answer("a list of ranges");
  }
  std::ranges::stable_sort(ranges, {}, &RangeAnswer::start);
  return ranges;
}

Result<std::map<NodeId, std::string>> ask_live_addresses(client::Client& client) {
  std::map<NodeId, std::string> addresses;
  MR_RETURN_IF_ERROR(for_each_node(client, [&](const responses::Node& node) {
    if (node.state == "live") addresses[NodeId(node.id)] = node.api_address;
  }));
  return addresses;
}

Result<std::map<NodeId, placement::Labels>> ask_live_nodes(client::Client& client) {
  std::map<NodeId, placement::Labels> live;
  MR_RETURN_IF_ERROR(for_each_node(client, [&](const responses::Node& node) {
    if (node.state == "live") live[NodeId(node.id)] = labels_of(node);
  }));
  return live;
}

Result<LockedKeys> ask_for_locks(client::Client& client, GroupId range) {
  const auto shown = send(client, client_api::get_range(to_string(range)));
  if (!shown) return shown.status();
  LockedKeys locked{range, 0, {}};
  if (!shown->locks) return locked;
  locked.count = shown->locks->count;
  for (const responses::Lock& lock : shown->locks->oldest)
    locked.oldest.push_back(lock.key.value_or(""));
  return locked;
}

Result<uint64_t> ask_cluster_version(client::Client& client) {
  const auto cluster = send(client, client_api::get_cluster());
  if (!cluster) return cluster.status();
  return cluster->cluster_version;
}

Result<ClusterId> ask_cluster(client::Client& client) {
  const auto cluster = send(client, client_api::get_cluster());
  if (!cluster) return cluster.status();
  ClusterId id;
  if (!absl::SimpleAtoi(cluster->id, &id.value)) return no_answer("a cluster");
  return id;
}

bool is_default_group_dispensable(client::Client& client) {
  // The body is a report whatever the status is.
  const auto response = client.call(client_api::get_health().request);
  return response &&
         !responses::from_text<responses::Health>(response->body).unused_without_quorum.empty();
}

Result<GroupKind> ask_group_kind(client::Client& client, GroupId group) {
  const auto shown = send(client, client_api::get_group(to_string(group)));
  if (shown.status().code() == StatusCode::kNotFound) return GroupKind::kMissing;
  if (!shown) return shown.status();
  if (!shown->etcd) return GroupKind::kNative;
  return shown->etcd->restoring.value_or(false) ? GroupKind::kRestoringStore
                                                : GroupKind::kOpenStore;
}

Result<std::string> ask_restore_epoch(client::Client& client, GroupId group) {
  const auto shown = send(client, client_api::get_group(to_string(group)));
  if (!shown) return shown.status();
  return shown->etcd ? shown->etcd->restore_epoch.value_or("") : std::string();
}

Result<PlacementAnswer> ask_placement(client::Client& client) {
  const auto shown = send(client, client_api::get_placement());
  if (!shown) return shown.status();
  PlacementAnswer placement{shown->paused, shown->moves, shown->unmet_ranges, shown->enabled,
                            shown->waiting};
  for (const responses::PlacedNode& node : shown->nodes)
    placement.replicas.push_back(node.replicas);
  return placement;
}

}  // namespace multiraft::backup
