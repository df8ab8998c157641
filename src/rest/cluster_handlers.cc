// Requests about the node and the cluster.

#include <algorithm>
#include <utility>

#include "api/backup_json.h"
#include "api/text.h"
#include "base/coverage.h"
#include "http/uri.h"
#include "rest/handlers.h"
#include "rest/listing.h"
#include "rest/openapi.h"
#include "rest/preconditions.h"

namespace multiraft::rest {
namespace {

constexpr size_t kGroupsPageDefault = 100;
constexpr size_t kGroupsPageMax = 10'000;
/// After this many items the worker does other work that is ready.
constexpr size_t kSliceItems = 128;
/// If few groups match, a page ends after this many examined groups.
constexpr size_t kSeenPerPageMax = 20'000;

bool has_member(const service::GroupInfo& group, uint64_t node) {
  return std::any_of(group.members.begin(), group.members.end(),
                     [&](const service::MemberInfo& member) { return member.id.value == node; });
}

void on_done(http::Exchange& exchange, const service::Done&) {
  exchange.response.status = 200;
  exchange.response.content_type = kJsonType;
}

void on_members(http::Exchange& exchange, const service::GroupInfo& group) {
  fill_text(exchange, kJsonType, members_text(group.members));
}

void on_v1_members(http::Exchange& exchange, const service::GroupInfo& group) {
  fill_text(exchange, kJsonType, v1_members_text(group.members));
}

void on_group(http::Exchange& exchange, const service::GroupInfo& group) {
  if (group.etag) add_record_etag(exchange, *group.etag);
  fill_text(exchange, kJsonType, group_text(group));
}

void on_cluster(http::Exchange& exchange, const service::ClusterInfo& cluster) {
  fill_text(exchange, kJsonType,
            cluster_text(cluster, to_string(context_of(exchange).security_mode())));
}

/// Reads "limit" and "page_token". Returns why the list is refused, if it is.
std::optional<api::Problem> take_list_query(const Call& call, uint64_t& limit, uint64_t& from,
                                            admission::Quota::Places& place) {
  limit = kGroupsPageDefault;
  http::QueryParameter parameter;
  for (std::string_view query = call.path.query; http::next_parameter(query, parameter);) {
    if (parameter.name == "limit" &&
        (!api::parse_number(parameter.value, limit) || limit == 0 || limit > kGroupsPageMax)) {
      return api::bad_request("\"limit\" must be a number from 1 to " +
                              std::to_string(kGroupsPageMax));
    }
    if (parameter.name == "page_token" && !parameter.value.empty() &&
        (!api::parse_number(parameter.value, from) || from == 0)) {
      return api::bad_request("this \"page_token\" does not come from a response for this list");
    }
  }
  place = call.context.group_lists.take(call.caller.account);
  if (place) return std::nullopt;
  MR_COVERAGE("list refused: others are under way");
  return api::overloaded("too many lists are being read at once");
}

/// A list in progress. Its page is made in slices, so that no worker is busy for long.
struct Listing {
  Context& context;
  http::ExchangePtr exchange = {};
  admission::Quota::Places place = {};
  uint64_t left = 0;                   ///< Items that still fit into the page.
  uint64_t node = 0;                   ///< Only groups with a member there; 0: all.
  std::string state = {};              ///< Only groups in this state; empty: all.
  size_t seen = 0;                     ///< Number of groups examined.
  std::string text = "{\"groups\":[";  ///< The page so far.
};

void on_groups(Listing listing, const service::Reply<service::GroupPage>& reply);

void next_groups(Listing listing, GroupId from) {
  const bool all = listing.node == 0 && listing.state.empty();
  const size_t slice = all ? std::min<size_t>(listing.left, kSliceItems) : kSliceItems;
  service::Service& service = listing.context.service;
  service.list_groups(from, slice, [listing = std::move(listing)](const auto& reply) mutable {
    on_groups(std::move(listing), reply);
  });
}

void on_groups(Listing listing, const service::Reply<service::GroupPage>& reply) {
  http::Exchange& exchange = *listing.exchange;
  if (exchange.is_abandoned() || !reply.is_ok()) {
    listing.place = {};
    if (exchange.is_abandoned()) return;
    add_position(exchange, reply.position);
    return send_error(exchange, reply.error(), reply.position.leader);
  }
  const service::GroupPage& page = reply.value();
  GroupId next;
  bool more = page.more;
  for (const service::GroupInfo& group : page.groups) {
    if (listing.left == 0) {
      more = true;
      break;
    }
    next = GroupId(group.id.value + 1);
    if (listing.node != 0 && !has_member(group, listing.node)) continue;
    if (!listing.state.empty() && group.state != listing.state) continue;
    --listing.left;
    append_to_list(listing.text, group_text(group));
  }
  listing.seen += page.groups.size();
  if (more && listing.left > 0 && listing.seen < kSeenPerPageMax) {
    return next_groups(std::move(listing), next);
  }
  listing.place = {};
  send_json(exchange, end_page(std::move(listing.text), more ? to_string(next) : ""));
}

}  // namespace

void new_group(Call& call) {
  api::NewGroupBody request;
  std::string wrong = api::parse_new_group_body(call.body, request);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  state_of(*call.exchange).group = request.group;
  call.exchange->response.add_header("Multiraft-Group", request.group.value);
  // Prepare the answer now, since it does not depend on the reply. An error will replace it.
  call.exchange->response.text = new_group_text(request.group, request.nodes);
  call.context.service.create_group(call.caller, request.group, std::move(request.nodes),
                                    answer_with<on_done>(std::move(call.exchange)));
}

void remove_member(Call& call) {
  NodeId node;
  if (!api::parse_number(call.path.name, node.value) || !node || node.value > limits::kNodeIdMax) {
    return send_error(*call.exchange,
                      {StatusCode::kNotFound, "a node id must be a number, 1 or more", {}});
  }
  call.exchange->response.text = removed_member_text(call.path.group, node);
  call.context.service.remove_member(call.caller, call.path.group, node,
                                     answer_with<on_done>(std::move(call.exchange)));
}

void transfer_leadership(Call& call) {
  NodeId to;
  if (std::string wrong = api::parse_leader_body(call.body, to); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  call.context.service.transfer_leadership(call.caller, call.path.group, to,
                                           answer_with<on_v1_members>(std::move(call.exchange)));
}

void show_members(Call& call) {
  call.context.service.group_info(call.path.group,
                                  answer_with<on_members>(std::move(call.exchange)));
}

void show_v1_members(Call& call) {
  call.context.service.group_info(call.path.group,
                                  answer_with<on_v1_members>(std::move(call.exchange)));
}

void show_group(Call& call) {
  if (ask_named_node(call, "/v1/groups/" + to_string(call.path.group))) return;
  call.context.service.measure_group(call.path.group,
                                     answer_with<on_group>(std::move(call.exchange)));
}

void show_cluster(Call& call) {
  call.context.service.cluster_info(answer_with<on_cluster>(std::move(call.exchange)));
}

void begin_epoch(Call& call) {
  registry::BeginEpoch request{.previous = {},
                               .id = static_cast<uint32_t>(call.context.env.random_u64())};
  std::string wrong = api::parse_epoch_request(call.body, request);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  start_change(call, std::move(request), then_no_content);
}

/// The token is the id at which the next page begins, so it works on every node, at any time.
void list_groups(Call& call) {
  Listing listing{call.context};
  uint64_t from = 0;
  if (const auto problem = take_list_query(call, listing.left, from, listing.place)) {
    return send_problem(*call.exchange, *problem);
  }
  std::string wrong = call.query.take_number("node", 1, limits::kNodeIdMax, listing.node);
  if (const std::string* state = call.query.find("state")) {
    listing.state = *state;
    if (*state != "ok" && *state != "leaderless" && *state != "under_replicated") {
      wrong = "\"state\" must be ok, leaderless or under_replicated";
    }
  }
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  listing.exchange = std::move(call.exchange);
  next_groups(std::move(listing), GroupId(from));
}

void list_nodes(Call& call) {
  uint64_t limit = 0;
  uint64_t from = 0;
  admission::Quota::Places place;
  if (const auto problem = take_list_query(call, limit, from, place)) {
    return send_problem(*call.exchange, *problem);
  }
  const auto page_of = [limit, from](const std::vector<service::NodeInfo>& nodes) {
    std::string text = "{\"nodes\":[";
    uint64_t taken = 0;
    for (const service::NodeInfo& node : nodes) {
      if (node.id.value < from) continue;
      if (taken++ == limit) return end_page(std::move(text), to_string(node.id));
      append_to_list(text, node_text(node));
    }
    return end_page(std::move(text));
  };
  call.context.service.list_nodes(json_if_ok(std::move(call.exchange), page_of));
}

void show_openapi(Call& call) {
  SharedBytes& text = call.context.openapi;
  if (text.empty()) text = SharedBytes::copy_of(openapi_text(call.context.options.version));
  fill_text(*call.exchange, kJsonType, {});
  call.exchange->response.value = text;
  call.exchange->finish();
}

void probe_live(Call& call) {
  if (!call.head.idempotency_key) add_time(*call.exchange);  // Otherwise it is there already.
  call.exchange->response.add_header("Multiraft-Bundles", "true");
  send_text(*call.exchange, kTextType, "ok\n");
}

/// "?verbose" returns one line per check, whatever the result is.
void probe_ready(Call& call) {
  http::Exchange& exchange = *call.exchange;
  std::vector<service::ReadinessCheck> checks = call.context.service.readiness();
  if (http::has_parameter(call.path.query, "caught_up")) {
    checks.push_back(call.context.admin.voters_caught_up());
  }
  if (call.context.draining) checks.push_back({"draining", false, "the node is about to stop"});
  const security::Policy* policy = call.context.options.security;
  const auto freshness = policy != nullptr ? policy->freshness() : security::Freshness::kConfirmed;
  if (freshness != security::Freshness::kConfirmed) {
    checks.push_back({"credentials", false,
                      freshness == security::Freshness::kBehind
                          ? "this node's copy of the registry is behind, so it refuses users"
                          : "this node has not heard from group 0 since its start"});
  }

  bool all_ok = true;
  std::string lines;
  std::string failed;
  for (const service::ReadinessCheck& check : checks) {
    lines += (check.ok ? "[+]" : "[-]") + check.name + (check.ok ? " ok" : " failed");
    if (!check.detail.empty()) lines += ": " + check.detail;
    lines += "\n";
    if (check.ok) continue;
    all_ok = false;
    failed += (failed.empty() ? "" : "; ") + check.name + ": " + check.detail;
  }
  if (http::has_parameter(call.path.query, "verbose")) {
    fill_text(exchange, kTextType, lines + (all_ok ? "ready\n" : "not ready\n"));
    if (!all_ok) exchange.response.status = 503;
  } else if (all_ok) {
    fill_text(exchange, kTextType, "ok\n");
  } else {
    fill_problem(exchange, api::status_problem({StatusCode::kUnavailable, std::move(failed), {}},
                                               NodeId(), true));
  }
  exchange.finish();
}

void show_metrics(Call& call) {
  call.context.service.metrics([exchange = std::move(call.exchange)](std::string text) {
    if (exchange->is_abandoned()) return;
    send_text(*exchange, kMetricsType, std::move(text) + context_of(*exchange).http_metrics());
  });
}

}  // namespace multiraft::rest
