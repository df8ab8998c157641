#include "rest/listing.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <string_view>

#include "api/group_id.h"
#include "api/text.h"
#include "base/range_groups.h"

namespace multiraft::rest {
namespace {

namespace json = boost::json;

std::string text_of(const json::value& value) { return json::serialize(value) + "\n"; }

json::value number_or_null(const std::optional<uint64_t>& number) {
  return number ? json::value(*number) : json::value(nullptr);
}

json::value node_or_null(NodeId node) {
  return node ? json::value(node.value) : json::value(nullptr);
}

/// "2026-01-31T23:59:59Z".
std::string utc_text(uint64_t unix_s) {
  const std::string text = api::time_text(unix_s * 1'000);
  return text.substr(0, text.find('.')) + 'Z';
}

/// Parses "zone=a,rack=7".
json::object labels_json(std::string_view labels) {
  json::object out;
  while (!labels.empty()) {
    const std::string_view label = labels.substr(0, labels.find(','));
    labels.remove_prefix(std::min(label.size() + 1, labels.size()));
    const size_t equals = std::min(label.find('='), label.size());
    out[json::string_view(label.data(), equals)] =
        json::string(label.substr(std::min(equals + 1, label.size())));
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

json::object member_json(const service::MemberInfo& member) {
  json::object out;
  out["id"] = member.id.value;
  // A string, because JavaScript would lose digits of a 64-bit number.
  out["replica"] = std::to_string(member.replica);
  out["raft_address"] = member.raft_address;
  out["api_address"] = member.api_address;
  out["type"] = type_of(member);
  out["leader"] = member.leader;
  if (member.leaving) out["leaving"] = true;
  if (member.match) out["match"] = std::to_string(*member.match);
  if (member.next) out["next"] = std::to_string(*member.next);
  if (member.lag) out["lag"] = *member.lag;
  if (member.active) out["active"] = *member.active;
  if (!member.progress.empty()) {
    out["state"] = member.progress;
    out["progress"] = member.progress;
  }
  return out;
}

json::array members_json(const std::vector<service::MemberInfo>& members) {
  json::array list;
  for (const service::MemberInfo& member : members) list.push_back(member_json(member));
  return list;
}

json::object store_json(const service::GroupInfo& group) {
  const registry::StoreRecord& store = *group.store;
  const registry::StoreSettings& settings = store.settings;
  json::object out{{"port", settings.port},
                   {"quota_bytes", settings.quota_bytes},
                   {"compact_after_s", settings.compact_after_s},
                   {"progress_s", settings.progress_s},
                   {"first_revision", settings.first_revision},
                   {"requests_per_s", settings.requests_per_s},
                   {"snapshot_format", format_name(store.snapshot_format)}};
  if (!settings.client_ca.empty()) out["client_ca"] = settings.client_ca;
  if (store.restoring) {
    out["restoring"] = true;
    out["restore_epoch"] = std::to_string(store.epoch);
  }
  out["endpoints"] = json::array(group.endpoints.begin(), group.endpoints.end());
  if (group.store_revision) out["revision"] = std::to_string(*group.store_revision);
  if (group.store_bytes) out["used_bytes"] = *group.store_bytes;
  if (group.store_calls) out["calls"] = *group.store_calls;
  if (group.store_refusals) out["refusals"] = *group.store_refusals;
  return out;
}

json::object group_json(const service::GroupInfo& group) {
  json::object out;
  out["id"] = api::group_id_json(group.id);
  out["kind"] = is_range_group(group.id) ? "range" : group.store ? "etcd" : "explicit";
  if (group.store) out["etcd"] = store_json(group);
  if (group.target_voters != 0) out["target_voters"] = group.target_voters;
  out["hosted"] = group.hosted;
  out["state"] = group.state;
  if (group.hosted) {
    out["role"] = group.role;
    out["leader"] = node_or_null(group.leader);
    out["term"] = group.term.value;
    out["commit"] = to_string(group.commit);
    out["applied"] = to_string(group.applied);
    out["first_index"] = to_string(group.first);
    out["last_index"] = to_string(group.last);
    if (group.size_bytes) out["size_bytes"] = std::to_string(*group.size_bytes);
    if (!group.stopped.empty()) out["stopped"] = group.stopped;
  } else {
    out["leader"] = node_or_null(group.leader);
    out["age_ms"] = group.age_ms;
  }
  out["members"] = members_json(group.members);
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
  return text_of(json::object{{"members", members_json(members)}});
}

std::string new_group_text(GroupId group, const std::vector<NodeId>& nodes) {
  return text_of(json::object{{"GroupID", group.value}, {"IDs", api::numbers_json(nodes)}});
}

std::string removed_member_text(GroupId group, NodeId node) {
  return text_of(json::object{{"GroupID", group.value}, {"ID", node.value}});
}

std::string cluster_text(const service::ClusterInfo& cluster, std::string_view security) {
  json::object out;
  out["id"] = to_string(cluster.id);
  out["node"] = cluster.node.value;
  out["version"] = cluster.version;
  out["cluster_version"] = cluster.cluster_version;
  out["supported_versions"] = {{"min", cluster.versions.min}, {"max", cluster.versions.max}};
  out["nodes"] = cluster.nodes;
  out["groups"] = cluster.groups;
  out["ranges"] = cluster.ranges;
  out["security"] = std::string(security);
  out["registry_leader"] = node_or_null(cluster.registry_leader);
  return text_of(out);
}

std::string group_text(const service::GroupInfo& group) { return text_of(group_json(group)); }

std::string node_text(const service::NodeInfo& node) {
  json::object out{{"id", node.id.value},
                   {"raft_address", node.raft_address},
                   {"api_address", node.api_address},
                   {"state", node.state},
                   {"self", node.self},
                   {"groups", api::numbers_json(node.groups)},
                   {"ranges", node.ranges},
                   {"leaders", node.leaders}};
  out["last_heard_ms"] = number_or_null(node.last_heard_ms);
  out["age_ms"] = number_or_null(node.age_ms);
  if (!node.age_ms) return text_of(out);
  out["version"] = node.version;
  out["started"] = utc_text(node.started_unix_s);
  out["labels"] = labels_json(node.labels);
  out["disk"] = {{"total_bytes", node.disk_total_bytes}, {"free_bytes", node.disk_free_bytes}};
  out["load"] = {{"cpu", static_cast<double>(node.cpu_per_mille) / 1'000}};
  return text_of(out);
}

std::string range_text(const service::KeyRange& range, const service::GroupInfo& group,
                       const service::RangeStats* stats) {
  std::string out = "{\"id\":\"" + to_string(range.id) + "\",";
  api::append_bytes(out, "start", range.start);
  out += ',';
  api::append_bytes(out, "end", range.end);
  out += ",\"version\":" + std::to_string(range.version);
  out += ",\"leader\":" + (group.leader ? to_string(group.leader) : std::string("null"));
  if (stats != nullptr) {
    out += ",\"size_bytes\":" + std::to_string(stats->size_bytes);
    if (const auto& footprint = stats->footprint) {
      out += ",\"history_bytes\":" + std::to_string(footprint->history_bytes);
      out += ",\"idempotency_bytes\":" + std::to_string(footprint->request_bytes);
      out += ",\"footprint_bytes\":" + std::to_string(footprint->total_bytes());
    }
    out += ",\"writes_per_s\":" + std::to_string(stats->writes_per_s);
    out += ",\"reads_per_s\":" + std::to_string(stats->reads_per_s);
    out += ",\"bytes_per_s\":" + std::to_string(stats->bytes_per_s);
    out += stats->is_full ? ",\"full\":true" : ",\"full\":false";
    const json::array reasons(stats->not_split.begin(), stats->not_split.end());
    out += ",\"not_split\":" + json::serialize(reasons);
  }
  return out + ",\"members\":" + json::serialize(members_json(group.members)) + "}";
}

}  // namespace multiraft::rest
