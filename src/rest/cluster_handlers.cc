// The part of RestHandler for requests about the node and the cluster.

#include <algorithm>
#include <utility>

#include "api/text.h"
#include "base/coverage.h"
#include "http/uri.h"
#include "rest/listing.h"
#include "rest/openapi.h"
#include "rest/rest_handler.h"

namespace multiraft::rest {
namespace {

constexpr size_t kGroupsPageDefault = 100;
constexpr size_t kGroupsPageMax = 10'000;
/// After this many items the worker does other work that is ready.
constexpr size_t kSliceItems = 128;
constexpr size_t kListingsMax = 4;
/// If few groups match, a page ends after this many examined groups.
constexpr size_t kSeenPerPageMax = 20'000;

bool has_member(const service::GroupInfo& group, uint64_t node) {
  return std::any_of(group.members.begin(), group.members.end(),
                     [&](const service::MemberInfo& member) { return member.id.value == node; });
}

}  // namespace

void RestHandler::new_group(Call& call) {
  api::NewGroupBody request;
  std::string wrong = api::parse_new_group_body(call.body, request);
  if (wrong.empty()) {
    state_of(*call.exchange).group = request.group;
    call.exchange->response.add_header("Multiraft-Group", request.group.value);
    // Prepare the answer now, since it does not depend on the reply. An error will replace it.
    call.exchange->response.text = new_group_text(request.group, request.nodes);
    return service_.create_group(
        call.caller, request.group, std::move(request.nodes),
        answer<&RestHandler::on_done, service::Done>(std::move(call.exchange)));
  }
  fill_problem(*call.exchange, api::bad_request(std::move(wrong)));
  call.exchange->finish();
}

bool RestHandler::take_node(http::Exchange& exchange, std::string_view text, NodeId& node) {
  if (api::parse_number(text, node.value) && node && node.value <= limits::kNodeIdMax) return true;
  fill_problem(exchange,
               api::status_problem({StatusCode::kNotFound, "a node id is a number, 1 or more", {}},
                                   {}, false));
  return false;
}

void RestHandler::remove_member(Call& call) {
  NodeId node;
  if (!take_node(*call.exchange, call.path.name, node)) return call.exchange->finish();
  call.exchange->response.text = removed_member_text(call.path.group, node);
  service_.remove_member(call.caller, call.path.group, node,
                         answer<&RestHandler::on_done, service::Done>(std::move(call.exchange)));
}

void RestHandler::transfer_leadership(Call& call) {
  NodeId to;
  if (std::string wrong = api::parse_leader_body(call.body, to); !wrong.empty()) {
    return refuse_with(*call.exchange, std::move(wrong));
  }
  service_.transfer_leadership(
      call.caller, call.path.group, to,
      answer<&RestHandler::on_v1_members, service::GroupInfo>(std::move(call.exchange)));
}

void RestHandler::members(Call& call) {
  service_.group_info(call.path.group, answer<&RestHandler::on_members, service::GroupInfo>(
                                           std::move(call.exchange)));
}

void RestHandler::v1_members(Call& call) {
  service_.group_info(call.path.group, answer<&RestHandler::on_v1_members, service::GroupInfo>(
                                           std::move(call.exchange)));
}

void RestHandler::show_group(Call& call) {
  if (ask_named_node(call, "/v1/groups/" + to_string(call.path.group))) return;
  service_.measure_group(call.path.group, answer<&RestHandler::on_group, service::GroupInfo>(
                                              std::move(call.exchange)));
}

void RestHandler::show_cluster(Call& call) {
  service_.cluster_info(
      answer<&RestHandler::on_cluster, service::ClusterInfo>(std::move(call.exchange)));
}

void RestHandler::on_done(http::Exchange& exchange, const service::Done&) {
  exchange.response.status = 200;
  exchange.response.content_type = kJsonType;
}

void RestHandler::on_members(http::Exchange& exchange, const service::GroupInfo& group) {
  fill_text(exchange, kJsonType, members_text(group.members));
}

void RestHandler::on_v1_members(http::Exchange& exchange, const service::GroupInfo& group) {
  fill_text(exchange, kJsonType, v1_members_text(group.members));
}

void RestHandler::on_group(http::Exchange& exchange, const service::GroupInfo& group) {
  fill_text(exchange, kJsonType, group_text(group));
}

void RestHandler::on_cluster(http::Exchange& exchange, const service::ClusterInfo& cluster) {
  const security::Mode mode = config_.security ? config_.security->mode() : security::Mode::kOff;
  fill_text(exchange, kJsonType, cluster_text(cluster, to_string(mode)));
}

bool RestHandler::take_list_query(http::Exchange& exchange, std::string_view query, size_t& limit,
                                  uint64_t& after) {
  const auto refuse_with = [&](std::string detail) {
    fill_problem(exchange, api::bad_request(std::move(detail)));
    return false;
  };
  limit = kGroupsPageDefault;
  after = 0;
  http::QueryParameter parameter;
  while (http::next_parameter(query, parameter)) {
    uint64_t number = 0;
    const bool is_number = api::parse_number(parameter.value, number);
    if (parameter.name == "limit") {
      if (!is_number || number == 0 || number > kGroupsPageMax) {
        return refuse_with("\"limit\" must be a number from 1 to " +
                           std::to_string(kGroupsPageMax));
      }
      limit = static_cast<size_t>(number);
    } else if (parameter.name == "page_token") {
      if (parameter.value.empty()) continue;
      if (!is_number || number == 0)
        return refuse_with("this \"page_token\" does not come from an answer of this list");
      after = number;
    } else if (parameter.name != "node" && parameter.name != "state") {
      return refuse_with("the only query parameters of this list are \"limit\" and \"page_token\"");
    }
  }
  if (listings_ >= kListingsMax) {
    MR_COVERAGE("list refused: others are under way");
    fill_problem(exchange, api::overloaded("too many lists are being read at once"));
    return false;
  }
  return true;
}

/// The token is the id at which the next page begins, so it works on every node, at any time.
void RestHandler::list_groups(Call& call) {
  auto listing = std::make_unique<Listing>();
  uint64_t from = 0;
  if (!take_list_query(*call.exchange, call.path.query, listing->left, from))
    return call.exchange->finish();
  std::string wrong = call.query.take_number("node", 1, limits::kNodeIdMax, listing->node);
  if (const std::string* state = call.query.find("state")) {
    listing->state = *state;
    if (*state != "ok" && *state != "leaderless" && *state != "under_replicated") {
      wrong = "\"state\" must be ok, leaderless or under_replicated";
    }
  }
  if (!wrong.empty()) {
    fill_problem(*call.exchange, api::bad_request(std::move(wrong)));
    return call.exchange->finish();
  }
  ++listings_;
  listing->exchange = std::move(call.exchange);
  listing->text = "{\"groups\":[";
  next_groups(std::move(listing), GroupId(from));
}

void RestHandler::next_groups(std::unique_ptr<Listing> listing, GroupId from) {
  const bool all = listing->node == 0 && listing->state.empty();
  const size_t slice = all ? std::min(listing->left, kSliceItems) : kSliceItems;
  service_.list_groups(
      from, slice,
      [this, listing = std::move(listing)](service::Reply<service::GroupPage> reply) mutable {
        on_groups(std::move(listing), std::move(reply));
      });
}

void RestHandler::on_groups(std::unique_ptr<Listing> listing,
                            service::Reply<service::GroupPage> reply) {
  http::Exchange& exchange = *listing->exchange;
  if (exchange.is_abandoned() || !reply.is_ok()) {
    --listings_;
    if (exchange.is_abandoned()) return;
    add_position(exchange, reply.position);
    fail(exchange, reply.error(), reply.position.leader);
    return exchange.finish();
  }
  const service::GroupPage& page = reply.value();
  GroupId next;
  bool more = page.more;
  for (const service::GroupInfo& group : page.groups) {
    if (listing->left == 0) {
      more = true;
      break;
    }
    next = GroupId(group.id.value + 1);
    if (listing->node != 0 && !has_member(group, listing->node)) continue;
    if (!listing->state.empty() && group.state != listing->state) continue;
    --listing->left;
    if (std::exchange(listing->any, true)) listing->text += ',';
    listing->text += group_text(group);
    listing->text.pop_back();  // Its line feed.
  }
  listing->seen += page.groups.size();
  if (more && listing->left > 0 && listing->seen < kSeenPerPageMax) {
    return next_groups(std::move(listing), next);
  }
  --listings_;
  listing->text += ']';
  if (more) listing->text += ",\"next_page_token\":\"" + to_string(next) + "\"";
  listing->text += "}\n";
  fill_text(exchange, kJsonType, std::move(listing->text));
  exchange.finish();
}

void RestHandler::list_nodes(Call& call) {
  size_t limit = 0;
  uint64_t from = 0;
  if (!take_list_query(*call.exchange, call.path.query, limit, from))
    return call.exchange->finish();
  service_.list_nodes([this, limit, from, exchange = std::move(call.exchange)](
                          service::Reply<std::vector<service::NodeInfo>> reply) mutable {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok()) {
      fail(*exchange, reply.error(), reply.position.leader);
      return exchange->finish();
    }
    std::string text = "{\"nodes\":[";
    size_t taken = 0;
    std::string next;
    for (const service::NodeInfo& node : reply.value()) {
      if (node.id.value < from) continue;
      if (taken == limit) {
        next = to_string(node.id);
        break;
      }
      if (taken++ > 0) text += ',';
      text += node_text(node);
      text.pop_back();  // Its line feed.
    }
    text += ']';
    if (!next.empty()) text += ",\"next_page_token\":\"" + next + "\"";
    text += "}\n";
    fill_text(*exchange, kJsonType, std::move(text));
    exchange->finish();
  });
}

void RestHandler::openapi(Call& call) {
  fill_charged_text(*call.exchange, kJsonType, openapi_text(config_.version));
  call.exchange->finish();
}

void RestHandler::live(Call& call) {
  fill_text(*call.exchange, kTextType, "ok\n");
  call.exchange->finish();
}

/// "?verbose" returns one line per check, whatever the result is.
void RestHandler::ready(Call& call) {
  http::Exchange& exchange = *call.exchange;
  std::string_view query = call.path.query;
  std::vector<service::ReadinessCheck> checks = service_.readiness();
  if (draining_) checks.push_back({"draining", false, "the node is about to stop"});
  bool verbose = false;
  http::QueryParameter parameter;
  while (http::next_parameter(query, parameter)) verbose |= parameter.name == "verbose";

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
  if (verbose) {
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

void RestHandler::metrics(Call& call) {
  service_.metrics([this, exchange = std::move(call.exchange)](std::string text) {
    if (exchange->is_abandoned()) return;
    text += http::AccessStats::render(config_.all_stats);
    text += forwarding_metrics(config_.all_routers, config_.all_forwarders);
    text += insecure_requests_metric(config_.all_insecure);
    fill_text(*exchange, "text/plain; version=0.0.4; charset=utf-8", std::move(text));
    exchange->finish();
  });
}

}  // namespace multiraft::rest
