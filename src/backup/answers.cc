#include "backup/answers.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "backup/key_span.h"
#include "client/problem.h"
#include "responses/cluster.h"
#include "responses/groups.h"
#include "responses/reader.h"

namespace multiraft::backup {
namespace {

namespace json = boost::json;
using responses::find_field;
using responses::list_in;
using responses::number_in;
using responses::parse_json;
using responses::text_in;

Result<json::value> get(client::Client& client, std::string target) {
  auto answer = client.call({"GET", std::move(target), {}, {}, {}});
  if (!answer) return answer.status();
  if (answer->status != 200) return problem_of(*answer);
  return parse_json(answer->body);
}

Status no_answer(const std::string& what) {
  return {StatusCode::kInternal, "the response is not " + what};
}

/// Visits the items on all pages of /v1/`name`.
Status for_each_listed(client::Client& client, const std::string& name,
                       const std::function<void(const json::value&)>& visit) {
  std::string page;
  do {
    const auto answer = get(client, "/v1/" + name + "?limit=1000" + page);
    if (!answer) return answer.status();
    if (find_field(*answer, name) == nullptr) return no_answer("a list of " + name);
    for (const json::value& item : list_in(*answer, name)) visit(item);
    const std::string next = text_in(*answer, "next_page_token");
    page = next.empty() ? "" : "&page_token=" + client::percent_encode(next);
  } while (!page.empty());
  return Status::ok();
}

std::vector<NodeId> listed_voters_of(const std::vector<responses::Member>& members) {
  std::vector<NodeId> voters;
  for (const responses::Member& member : members) {
    if (member.type == "voter") voters.emplace_back(member.id);
  }
  return voters;
}

RangeAnswer listed_range(const json::value& item) {
  auto range = responses::from_json<responses::Range>(item);
  return {GroupId(range.id), std::move(range.start), std::move(range.end),
          listed_voters_of(range.members), NodeId(range.leader.value.value_or(0))};
}

Status status_for(uint64_t http_status, std::string message) {
  const bool may_pass = http_status >= 500 || http_status == 429 || http_status == 421;
  const StatusCode code = may_pass             ? StatusCode::kUnavailable
                          : http_status == 404 ? StatusCode::kNotFound
                          : http_status == 409 ? StatusCode::kConflict
                                               : StatusCode::kInvalidArgument;
  return {code, std::move(message)};
}

/// A node that reports no usable labels has none.
placement::Labels labels_of(const json::value& node) {
  const json::value* labels = find_field(node, "labels");
  if (labels == nullptr || !labels->is_object()) return {};
  std::string list;
  for (const auto& label : labels->get_object()) {
    if (!label.value().is_string()) continue;
    list.append(label.key()).append("=").append(label.value().get_string()).append(",");
  }
  const Result<placement::Labels> parsed = placement::Labels::parse(list);
  return parsed ? *parsed : placement::Labels();
}

}  // namespace

Status problem_of(const client::Response& response) {
  const std::string code(client::problem_code(response));
  const std::string detail = text_in(parse_json(response.body), "detail");
  Status problem = status_for(static_cast<uint64_t>(response.status),
                              detail + " (" + code + ", " + response.endpoint + ")");
  if (!code.empty()) return problem;
  return {problem.code() == StatusCode::kUnavailable ? problem.code() : StatusCode::kInternal,
          response.endpoint + " responded with HTTP status " + std::to_string(response.status) +
              ", but not as a multiraft node does; check the endpoint and any proxy before it"};
}

Result<std::vector<GroupRefusal>> refused_groups(const client::Response& response) {
  if (response.status / 100 != 2) return problem_of(response);
  const json::value results = parse_json(response.body);
  if (!results.is_array()) return no_answer("a list of new groups");
  std::vector<GroupRefusal> refusals;
  for (const json::value& result : results.get_array()) {
    const auto id = number_in(result, "id");
    const auto status = number_in(result, "status");
    if (!id || !status) return no_answer("a list of new groups");
    if (*status / 100 == 2) continue;
    refusals.push_back(
        {GroupId(*id), status_for(*status, "cannot create group " + std::to_string(*id) + ": " +
                                               text_in(result, "detail"))});
  }
  return refusals;
}

Result<ClusterSurvey> survey_cluster(client::Client& client) {
  ClusterSurvey survey;
  // This list comes first, because a node brings its registry up to date for it.
  MR_RETURN_IF_ERROR(for_each_listed(client, "operations", [&](const json::value& operation) {
    if (text_in(operation, "kind") != "delete_group" || text_in(operation, "state") != "running")
      return;
    std::vector<NodeId>& nodes =
        survey.deletions[GroupId(number_in(operation, "group").value_or(0))];
    for (const json::value& node : list_in(operation, "pending_nodes")) {
      if (node.is_int64()) nodes.emplace_back(static_cast<uint64_t>(node.get_int64()));
    }
  }));
  bool is_any_down = false;
  MR_RETURN_IF_ERROR(for_each_listed(client, "nodes", [&](const json::value& node) {
    const std::string state = text_in(node, "state");
    const bool is_down = state == "suspect" || state == "dead";
    is_any_down |= is_down;
    survey.nodes[NodeId(number_in(node, "id").value_or(0))] = {
        state == "live", is_down, {text_in(node, "raft_address"), text_in(node, "api_address")}};
  }));
  MR_RETURN_IF_ERROR(for_each_listed(client, "groups", [&](const json::value& item) {
    const auto group = responses::from_json<responses::Group>(item);
    survey.groups[GroupId(group.id)] = {listed_voters_of(group.members),
                                        group.etcd ? group.etcd->port : 0};
  }));
  if (!is_any_down) return survey;
  MR_RETURN_IF_ERROR(for_each_listed(client, "ranges", [&](const json::value& item) {
    const auto range = responses::from_json<responses::Range>(item);
    survey.ranges.push_back(
        {{GroupId(range.id), range.start, range.end}, listed_voters_of(range.members)});
  }));
  return survey;
}

Result<RangeAnswer> ask_ranges(client::Client& client, std::string_view wanted) {
  const auto answer =
      get(client, "/v1/ranges?" + (wanted.empty() ? "limit=1" : key_parameter("key", wanted)));
  if (!answer) return answer.status();
  const json::value* ranges = find_field(*answer, "ranges");
  if (ranges == nullptr || !ranges->is_array() || ranges->as_array().empty()) {
    return no_answer("a range");
  }
  const json::value& range = ranges->as_array().front();
  if (!number_in(range, "id")) return no_answer("a range");
  return listed_range(range);
}

Result<std::vector<RangeAnswer>> list_ranges(client::Client& client) {
  std::vector<RangeAnswer> ranges;
  MR_RETURN_IF_ERROR(for_each_listed(
      client, "ranges", [&](const json::value& range) { ranges.push_back(listed_range(range)); }));
  if (std::ranges::count(ranges, GroupId(), &RangeAnswer::group) > 0) {
    return no_answer("a list of ranges");
  }
  std::ranges::stable_sort(ranges, {}, &RangeAnswer::start);
  return ranges;
}

Result<std::map<NodeId, std::string>> ask_live_addresses(client::Client& client) {
  std::map<NodeId, std::string> addresses;
  MR_RETURN_IF_ERROR(for_each_listed(client, "nodes", [&](const json::value& node) {
    const auto id = number_in(node, "id");
    if (id && text_in(node, "state") == "live")
      addresses[NodeId(*id)] = text_in(node, "api_address");
  }));
  return addresses;
}

Result<LockedKeys> ask_for_locks(client::Client& client, GroupId range) {
  const auto answer = get(client, "/v1/ranges/" + to_string(range));
  if (!answer) return answer.status();
  LockedKeys locked{range, 0, {}};
  const auto locks = responses::from_json<responses::Range>(*answer).locks;
  if (!locks) return locked;
  locked.count = locks->count;
  for (const responses::Lock& lock : locks->oldest) locked.oldest.push_back(lock.key.value_or(""));
  return locked;
}

Result<uint64_t> ask_cluster_version(client::Client& client) {
  const auto cluster = get(client, "/v1/cluster");
  if (!cluster) return cluster.status();
  return number_in(*cluster, "cluster_version").value_or(0);
}

bool is_default_group_dispensable(client::Client& client) {
  const auto response = client.call({"GET", "/v1/health", {}, {}, {}});
  return response &&
         !responses::from_text<responses::Health>(response->body).unused_without_quorum.empty();
}

Result<std::map<NodeId, placement::Labels>> ask_live_nodes(client::Client& client) {
  std::map<NodeId, placement::Labels> live;
  std::string page;
  do {
    const auto answer = get(client, "/v1/nodes?limit=1000" + page);
    if (!answer) return answer.status();
    const json::value* nodes = find_field(*answer, "nodes");
    if (nodes == nullptr || !nodes->is_array()) return no_answer("a list of nodes");
    for (const json::value& node : nodes->as_array()) {
      const auto id = number_in(node, "id");
      if (id && text_in(node, "state") == "live") live[NodeId(*id)] = labels_of(node);
    }
    const std::string next = text_in(*answer, "next_page_token");
    page = next.empty() ? "" : "&page_token=" + next;
  } while (!page.empty());
  return live;
}

Result<GroupKind> ask_group_kind(client::Client& client, GroupId group) {
  const auto answer = get(client, "/v1/groups/" + to_string(group));
  if (answer.status().code() == StatusCode::kNotFound) return GroupKind::kMissing;
  if (!answer) return answer.status();
  const auto store = responses::from_json<responses::Group>(*answer).etcd;
  if (!store) return GroupKind::kNative;
  return store->restoring.value_or(false) ? GroupKind::kRestoringStore : GroupKind::kOpenStore;
}

Result<uint64_t> ask_restore_epoch(client::Client& client, GroupId group) {
  const auto answer = get(client, "/v1/groups/" + to_string(group));
  if (!answer) return answer.status();
  const json::value* store = find_field(*answer, "etcd");
  return store == nullptr ? uint64_t{0} : number_in(*store, "restore_epoch").value_or(0);
}

Result<PlacementAnswer> ask_placement(client::Client& client) {
  const auto answer = get(client, "/v1/placement");
  if (!answer) return answer.status();
  const json::value* paused = find_field(*answer, "paused");
  if (paused == nullptr || !paused->is_bool()) return no_answer("the state of placement");
  const json::value* enabled = find_field(*answer, "enabled");
  PlacementAnswer placement{paused->get_bool(), number_in(*answer, "moves").value_or(0),
                            number_in(*answer, "unmet_ranges").value_or(0),
                            enabled == nullptr || *enabled != false, text_in(*answer, "waiting")};
  for (const json::value& node : list_in(*answer, "nodes")) {
    placement.replicas.push_back(number_in(node, "replicas").value_or(0));
  }
  return placement;
}

Result<ClusterId> ask_cluster(client::Client& client) {
  const auto answer = get(client, "/v1/cluster");
  if (!answer) return answer.status();
  const auto id = number_in(*answer, "id");
  if (!id) return no_answer("a cluster");
  return ClusterId(*id);
}

}  // namespace multiraft::backup
