#include "rest/listing.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <string_view>

#include "api/text.h"
#include "base/range_groups.h"
#include "responses/cluster.h"
#include "responses/nodes.h"
#include "responses/writer.h"

namespace multiraft::rest {
namespace {

namespace json = boost::json;

std::string text_of(const json::value& value) { return json::serialize(value) + "\n"; }

responses::Epoch epoch_response(const registry::Epoch& epoch) {
  if (epoch.cause == registry::EpochCause::kFirst) return {.id = epoch.text(), .cause = "first"};
  return {.id = epoch.text(),
          .parent = {epoch.parent},
          .cause = epoch.cause == registry::EpochCause::kCopy ? "copy" : "restore",
          .began_at = {api::time_text(epoch.began_ms)}};
}

/// "2026-01-31T23:59:59Z".
std::string utc_text(uint64_t unix_s) {
  const std::string text = api::time_text(unix_s * 1'000);
  return text.substr(0, text.find('.')) + 'Z';
}

/// Parses "zone=a,rack=7".
responses::Labels labels_response(std::string_view labels) {
  responses::Labels out;
  while (!labels.empty()) {
    const std::string_view label = labels.substr(0, labels.find(','));
    labels.remove_prefix(std::min(label.size() + 1, labels.size()));
    const size_t equals = std::min(label.find('='), label.size());
    out.set(label.substr(0, equals), label.substr(std::min(equals + 1, label.size())));
  }
  return out;
}

const char* type_of(const service::MemberInfo& member) {
  return member.voter ? "voter" : "learner";
}

/// For the original interface, whose indexes are numbers.
void add_progress(const service::MemberInfo& member, json::object& out) {
  if (member.match) out["match"] = *member.match;
  if (member.next) out["next"] = *member.next;
  if (member.lag) out["lag"] = *member.lag;
  if (member.active) out["active"] = *member.active;
  if (!member.progress.empty()) out["progress"] = member.progress;
}

std::vector<responses::Member> members_response(const std::vector<service::MemberInfo>& members) {
  std::vector<responses::Member> list;
  list.reserve(members.size());
  for (const service::MemberInfo& member : members) {
    list.push_back({.id = member.id.value,
                    .replica = member.replica,
                    .raft_address = member.raft_address,
                    .api_address = member.api_address,
                    .type = type_of(member),
                    .leader = member.leader,
                    .leaving = member.leaving ? std::optional(true) : std::nullopt,
                    .match = member.match,
                    .next = member.next,
                    .lag = member.lag,
                    .active = member.active,
                    .state = responses::unless_empty(member.progress)});
  }
  return list;
}

responses::Store store_response(const service::GroupInfo& group) {
  const registry::StoreRecord& store = *group.store;
  const registry::StoreSettings& settings = store.settings;
  responses::Store out{.port = settings.port,
                       .quota_bytes = settings.quota_bytes,
                       .compact_after_s = settings.compact_after_s,
                       .progress_s = settings.progress_s,
                       .first_revision = settings.first_revision,
                       .requests_per_s = settings.requests_per_s,
                       .max_txn_ops = settings.limits().max_txn_ops,
                       .max_request_bytes = settings.limits().max_request_bytes,
                       .snapshot_format = format_name(store.snapshot_format),
                       .client_ca = responses::unless_empty(settings.client_ca),
                       .endpoints = group.endpoints,
                       .revision = group.store_revision,
                       .used_bytes = group.store_bytes,
                       .calls = group.store_calls,
                       .refusals = group.store_refusals};
  if (store.restoring) {
    out.restoring = true;
    out.restore_epoch = std::to_string(store.epoch);
  }
  return out;
}

responses::Group group_response(const service::GroupInfo& group) {
  responses::Group out{.id = group.id.value,
                       .kind = is_range_group(group.id) ? "range"
                               : group.store            ? "etcd"
                                                        : "explicit",
                       .hosted = group.hosted,
                       .state = std::string(group.state),
                       .leader = {responses::unless_zero(group.leader.value)},
                       .members = members_response(group.members)};
  if (group.etag) out.etag = auth::id_text(*group.etag);
  if (group.store) out.etcd = store_response(group);
  if (group.target_voters != 0) out.target_voters = group.target_voters;
  if (group.hosted) {
    out.role = group.role;
    out.term = group.term.value;
    out.commit = group.commit.value;
    out.applied = group.applied.value;
    out.first_index = group.first.value;
    out.last_index = group.last.value;
    out.size_bytes = group.size_bytes;
    out.stopped = responses::unless_empty(group.stopped);
  } else {
    out.age_ms = group.age_ms;
  }
  return out;
}

}  // namespace

void append_to_list(std::string& text, std::string_view item) {
  if (text.back() != '[') text += ',';
  text += item.substr(0, item.size() - (item.ends_with('\n') ? 1 : 0));
}

std::string end_page(std::string text, std::string_view token) {
  text += ']';
  if (!token.empty()) text.append(",\"next_page_token\":\"").append(token) += '"';
  return std::move(text) + "}\n";
}

std::string members_text(const std::vector<service::MemberInfo>& members) {
  json::array list;
  for (const service::MemberInfo& member : members) {
    json::object out;
    out["id"] = member.id.value;
    out["addr"] = member.raft_address;
    out["type"] = type_of(member);
    if (member.leader) out["leader"] = true;
    if (member.leaving) out["leaving"] = true;
    out["api_addr"] = member.api_address;
    add_progress(member, out);
    list.push_back(std::move(out));
  }
  return text_of(list);
}

std::string v1_members_text(const std::vector<service::MemberInfo>& members) {
  return responses::body_text(responses::Members{members_response(members)});
}

std::string new_group_text(GroupId group, const std::vector<NodeId>& nodes) {
  const std::vector<uint64_t> ids = responses::numbers_of(nodes);
  return text_of(
      json::object{{"GroupID", group.value}, {"IDs", json::array(ids.begin(), ids.end())}});
}

std::string removed_member_text(GroupId group, NodeId node) {
  return text_of(json::object{{"GroupID", group.value}, {"ID", node.value}});
}

std::string cluster_text(const service::ClusterInfo& cluster, std::string_view security) {
  responses::Cluster out{
      .id = to_string(cluster.id),
      .node = cluster.node.value,
      .version = cluster.version,
      .cluster_version = cluster.cluster_version,
      .supported_versions = {cluster.versions.min, cluster.versions.max},
      .nodes = cluster.nodes,
      .groups = cluster.groups,
      .ranges = cluster.ranges,
      .security = std::string(security),
      .registry_leader = {responses::unless_zero(cluster.registry_leader.value)}};
  if (cluster.epoch) out.epoch = epoch_response(*cluster.epoch);
  return responses::body_text(out);
}

std::string group_text(const service::GroupInfo& group) {
  return responses::body_text(group_response(group));
}

std::string node_text(const service::NodeInfo& node) {
  responses::Node out{.id = node.id.value,
                      .raft_address = node.raft_address,
                      .api_address = node.api_address,
                      .state = node.state,
                      .is_self = node.self,
                      .groups = responses::numbers_of(node.groups),
                      .ranges = node.ranges,
                      .leaders = node.leaders,
                      .last_heard_ms = {node.last_heard_ms},
                      .age_ms = {node.age_ms}};
  if (node.age_ms) {
    out.version = node.version;
    out.started = utc_text(node.started_unix_s);
    out.labels = labels_response(node.labels);
    out.disk = responses::NodeDisk{node.disk_total_bytes, node.disk_free_bytes};
    out.load = responses::NodeLoad{static_cast<double>(node.cpu_per_mille) / 1'000};
  }
  return responses::body_text(out);
}

responses::Range range_response(const service::KeyRange& range, const service::GroupInfo& group) {
  return {.id = range.id.value,
          .start = range.start,
          .end = range.end,
          .version = range.version,
          .leader = {responses::unless_zero(group.leader.value)},
          .members = members_response(group.members)};
}

void add_measurements(const service::RangeStats& stats, responses::Range& out) {
  out.size_bytes = stats.size_bytes;
  if (const auto& footprint = stats.footprint) {
    out.history_bytes = footprint->history_bytes;
    out.idempotency_bytes = footprint->request_bytes;
    out.footprint_bytes = footprint->total_bytes();
  }
  out.writes_per_s = stats.writes_per_s;
  out.reads_per_s = stats.reads_per_s;
  out.bytes_per_s = stats.bytes_per_s;
  out.full = stats.is_full;
  out.not_split = stats.not_split;
}

}  // namespace multiraft::rest
