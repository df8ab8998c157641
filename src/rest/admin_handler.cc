// Requests that change the cluster: groups, members, nodes, and the resulting operations.

#include <algorithm>
#include <utility>

#include "api/change_body.h"
#include "api/json_body.h"
#include "api/problem.h"
#include "api/text.h"
#include "base/limits.h"
#include "responses/writer.h"
#include "rest/access/confirmation.h"
#include "rest/handlers.h"
#include "rest/listing.h"
#include "rest/operation_text.h"
#include "rest/preconditions.h"
#include "service/authorization.h"

namespace multiraft::rest {
namespace {

constexpr int64_t kWaitDefaultNs = 30 * env::kSecond;
constexpr int64_t kWaitMaxNs = 300 * env::kSecond;
constexpr uint64_t kOperationsPageDefault = 100;
constexpr uint64_t kOperationsPageMax = 10'000;

/// The registry here has seen the change end, but the replica here may not have applied it yet.
std::vector<service::MemberInfo> members_after_change(const service::GroupInfo& group) {
  if (group.registered.empty()) return group.members;
  std::vector<service::MemberInfo> members;
  for (const service::MemberInfo& registered : group.registered) {
    const auto known =
        std::ranges::find(group.members, registered.replica, &service::MemberInfo::replica);
    members.push_back(known == group.members.end() ? registered : *known);
    members.back().voter = registered.voter;
  }
  std::ranges::sort(members, {}, &service::MemberInfo::id);
  return members;
}

/// Says why a store with this `client_ca` would admit nobody here, or everybody; or nothing.
std::string judge_client_ca(const std::string& pem, const Context& context) {
  const security::Mode mode = context.security_mode();
  if (pem.empty()) {
    if (mode != security::Mode::kStrict) return {};
    return "on a secure cluster a store needs \"client_ca\", the certificate authority of its "
           "clients: multiraftctl security tenant DIR creates one";
  }
  if (mode == security::Mode::kOff) {
    return "\"client_ca\" needs TLS, and this node runs without -security_dir";
  }
  const Status usable = context.options.security->check_client_ca(pem);
  return usable ? std::string() : "\"client_ca\" " + usable.message();
}

/// A backup may come from a cluster with other CAs, and its data matters more than its port. So a
/// store whose CA has another purpose here is restored without one, and admits nobody. A permissive
/// node keeps the CA, because it would otherwise admit everybody.
void drop_unusable_client_ca(service::NewGroup& restored, const Context& context) {
  std::string& pem = restored.store->settings.client_ca;
  if (pem.empty() || context.security_mode() != security::Mode::kStrict) return;
  const std::string wrong = judge_client_ca(pem, context);
  if (wrong.empty()) return;
  pem.clear();
  context.env.event_log().warn("store is restored without its client_ca",
                               {{"group", to_string(restored.group)}, {"reason", wrong}});
}

/// Only an admin may set CAs that can take clients from another store, and the event log then names
/// that store. Returns false after it has sent the refusal.
bool allows_effect_of_cas(Call& call, const std::string& pem, GroupId store) {
  if (pem.empty() || call.context.security_mode() == security::Mode::kOff) return true;
  const std::string effect = call.context.options.security->effect_of_client_ca(pem, store);
  if (effect.empty()) return true;
  service::Refusal refusal =
      service::authorize(state_of(*call.exchange).caller(), auth::Role::kAdmin);
  if (!refusal) {
    call.context.env.event_log().warn("a new client_ca can take clients from another store",
                                      {{"reason", "it " + effect}});
    return true;
  }
  refusal->detail = "\"client_ca\" " + effect + ", so " + refusal->detail +
                    ". Any operator may use a self-signed CA; multiraftctl security tenant DIR "
                    "creates one";
  send_error(*call.exchange, *refusal);
  return false;
}

/// Answers with what `text_of` makes of the group.
AfterChange then_describe(GroupId group, std::string (*text_of)(const service::GroupInfo&)) {
  return [group, text_of](http::ExchangePtr exchange, const service::ChangeAnswer&) {
    service::Service& service = context_of(*exchange).service;
    service.group_info(group, json_if_ok(std::move(exchange), text_of));
  };
}

AfterChange then_changed_group(GroupId group) {
  return [group](http::ExchangePtr exchange, const service::ChangeAnswer&) {
    const auto describe = [](http::ExchangePtr waiting, const service::GroupInfo& info) {
      if (info.etag) add_record_etag(*waiting, *info.etag);
      send_json(*waiting, group_text(info));
    };
    service::Service& service = context_of(*exchange).service;
    service.group_info(group, if_ok(std::move(exchange), describe));
  };
}

void then_operation_reference(http::ExchangePtr exchange, const service::ChangeAnswer& answer) {
  send_json(*exchange, operation_reference_text(answer.operation));
}

void then_new_group(http::ExchangePtr exchange, const service::ChangeAnswer& answer) {
  const service::NewGroupResult& group = answer.groups.front();
  if (std::optional<service::Error> error = error_of(group)) return send_error(*exchange, *error);
  exchange->response.add_header("Location", "/v1/groups/" + to_string(group.outcome.group));
  fill_text(*exchange, kJsonType,
            responses::body_text(responses::CreatedGroup{group.outcome.group.value}));
  exchange->response.status = status_of(group);
  exchange->finish();
}

void then_new_groups(http::ExchangePtr exchange, const service::ChangeAnswer& answer) {
  send_json(*exchange, new_groups_text(answer.groups));
}

/// Removing a node revokes its certificates. That node cannot wait for confirmations itself,
/// because it is about to exit.
bool needs_confirmations(NodeId removed, http::Exchange& exchange) {
  return removed != context_of(exchange).service.node();
}

void send_operation(http::ExchangePtr exchange, service::OperationId id, int64_t wait_ns) {
  service::Administration& admin = context_of(*exchange).admin;
  auto respond = [wait_ns](http::ExchangePtr waiting, const service::OperationPage& page) {
    const service::OperationRecord& operation = *page.operations.front();
    auto send = [text = operation_text(page)](http::ExchangePtr ready) { send_json(*ready, text); };
    const bool has_removed_node = operation.kind == service::OperationKind::kRemoveNode &&
                                  operation.state == service::OperationState::kDone;
    if (wait_ns > 0 && has_removed_node && needs_confirmations(operation.node, *waiting)) {
      return await_confirmations(std::move(waiting), std::move(send));
    }
    send(std::move(waiting));
  };
  admin.operation(id, wait_ns, if_ok(std::move(exchange), std::move(respond)));
}

}  // namespace

bool take_id(Call& call, std::string_view reason, uint64_t& id) {
  if (api::parse_number(call.path.name, id) && id > 0) return true;
  send_error(*call.exchange,
             {StatusCode::kNotFound, "the id must be a number, 1 or more", {}, reason});
  return false;
}

std::string take_wait(const api::Query& query, int64_t& wait_ns) {
  const std::string* const text = query.find("wait");
  if (text == nullptr) return {};
  const std::optional<int64_t> wait = api::parse_duration(*text);
  if (!wait || *wait < 0 || *wait > kWaitMaxNs) return "\"wait\" must be a time from 0s to 300s";
  wait_ns = *wait;
  return {};
}

void start_change(http::ExchangePtr exchange, const api::Query& query, service::Change change,
                  AfterChange then) {
  service::ChangeOptions options;
  options.wait_ns = kWaitDefaultNs;
  std::string wrong = take_wait(query, options.wait_ns);
  if (wrong.empty()) wrong = query.take_flag("force", options.force);
  if (!wrong.empty()) return send_problem(*exchange, std::move(wrong));
  auto answered = [then = std::move(then)](http::ExchangePtr waiting,
                                           const service::ChangeAnswer& answer) mutable {
    if (!answer.goes_on) return then(std::move(waiting), answer);
    waiting->response.add_header("Location", "/v1/operations/" + to_string(answer.operation));
    fill_text(*waiting, kJsonType, operation_reference_text(answer.operation));
    waiting->response.status = 202;
    waiting->finish();
  };
  const Caller caller = state_of(*exchange).caller();
  service::Administration& admin = context_of(*exchange).admin;
  admin.change(caller, std::move(change), options, if_ok(std::move(exchange), std::move(answered)));
}

void start_change(Call& call, service::Change change, AfterChange then) {
  start_change(std::move(call.exchange), call.query, std::move(change), std::move(then));
}

void then_no_content(http::ExchangePtr exchange, const service::ChangeAnswer&) {
  send_no_content(*exchange);
}

AfterChange then_members_of(GroupId group) {
  return then_describe(group, [](const service::GroupInfo& info) {
    return v1_members_text(members_after_change(info));
  });
}

// -- Groups and members.

void create_groups(Call& call) {
  api::NewGroupsBody request;
  if (std::string wrong = api::parse_new_groups_body(call.body, request); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  const auto lacks_id = [](const service::NewGroup& group) { return !group.group; };
  if (call.head.idempotency_key && std::ranges::any_of(request.groups, lacks_id)) {
    return send_problem(*call.exchange,
                        "with an Idempotency-Key every group needs its \"id\", because a retry "
                        "would create another group otherwise");
  }
  std::string new_cas;
  for (service::NewGroup& group : request.groups) {
    if (!group.store) continue;
    if (group.store->restoring) {
      drop_unusable_client_ca(group, call.context);
      continue;
    }
    const std::string& pem = group.store->settings.client_ca;
    std::string wrong = judge_client_ca(pem, call.context);
    if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
    if (!pem.empty()) new_cas += pem + "\n";
  }
  if (!allows_effect_of_cas(call, new_cas, GroupId())) return;
  start_change(call, service::CreateGroups{std::move(request.groups)},
               request.is_list ? then_new_groups : then_new_group);
}

void change_store(Call& call) {
  service::ChangeStore request{call.path.group, {}};
  if (!take_precondition(call, request.precondition)) return;
  std::string wrong = api::parse_store_change_body(call.body, request.change);
  if (wrong.empty() && request.change.client_ca) {
    wrong = judge_client_ca(*request.change.client_ca, call.context);
  }
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  if (!allows_effect_of_cas(call, request.change.client_ca.value_or(""), request.group)) return;
  AfterChange then = then_changed_group(call.path.group);
  if (request.change.client_ca) then = once_confirmed(std::move(then));
  start_change(call, std::move(request), std::move(then));
}

void delete_group(Call& call) {
  service::DeleteGroup deletion{call.path.group};
  if (!take_precondition(call, deletion.precondition)) return;
  start_change(call, std::move(deletion), then_no_content);
}

void change_members(Call& call) {
  service::ChangeMembers request;
  request.group = call.path.group;
  request.whole = call.exchange->method == http::Method::kPut;
  api::MemberBody member;
  std::string wrong = request.whole ? api::parse_members_body(call.body, request.members)
                                    : api::parse_member_body(call.body, member);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  if (!request.whole) {
    const auto place = member.voter ? service::Place::kVoter : service::Place::kLearner;
    request.members = {{member.node, place}};
  }
  start_change(call, std::move(request), then_members_of(call.path.group));
}

void change_member(Call& call) {
  service::ChangeMembers request;
  request.group = call.path.group;
  service::MemberPlace& member = request.members.emplace_back();
  if (!take_id(call, "no_such_member", member.node.value)) return;
  member.place = service::Place::kNone;
  if (call.exchange->method == http::Method::kDelete) {
    return start_change(call, std::move(request), then_members_of(call.path.group));
  }
  if (std::string wrong = api::parse_role_body(call.body, member.place); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  // A request to change a role must not add a new member.
  const auto if_member = [request, node = member.node, query = call.query](
                             http::ExchangePtr exchange, const service::GroupInfo& group) {
    const auto& members = group.registered.empty() ? group.members : group.registered;
    if (std::ranges::find(members, node, &service::MemberInfo::id) != members.end()) {
      return start_change(std::move(exchange), query, request, then_members_of(request.group));
    }
    send_error(
        *exchange,
        {StatusCode::kNotFound, "node " + to_string(node) + " is not a member of the group", {}});
  };
  call.context.service.group_info(request.group, if_ok(std::move(call.exchange), if_member));
}

void take_snapshot(Call& call) {
  auto done = [exchange = std::move(call.exchange)](
                  const service::Reply<service::SnapshotAnswer>& reply) mutable {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok() && forward_if_elsewhere(exchange, reply.error())) return;
    if (!reply.is_ok()) return send_error(*exchange, reply.error(), reply.error().leader);
    send_json(*exchange, responses::body_text(responses::RaftSnapshot{reply.value().index.value}));
  };
  call.context.admin.take_snapshot(call.caller, call.path.group, std::move(done));
}

// -- Nodes.

void remove_node(Call& call) {
  NodeId id;
  if (!take_id(call, "no_such_node", id.value)) return;
  AfterChange then = then_operation_reference;
  if (needs_confirmations(id, *call.exchange)) then = once_confirmed(std::move(then));
  start_change(call, service::RemoveNode{id, {}}, std::move(then));
}

void show_node(Call& call) {
  NodeId id;
  if (!take_id(call, "no_such_node", id.value)) return;
  const auto show = [id](http::ExchangePtr exchange, const std::vector<service::NodeInfo>& nodes) {
    for (const service::NodeInfo& info : nodes) {
      if (info.id == id) return send_json(*exchange, node_text(info));
    }
    send_error(*exchange,
               {StatusCode::kNotFound, "there is no node " + to_string(id), {}, "no_such_node"});
  };
  call.context.service.list_nodes(if_ok(std::move(call.exchange), show));
}

void drain_node(Call& call) {
  service::DrainNode request;
  if (!take_id(call, "no_such_node", request.node.value)) return;
  request.drain = call.exchange->method == http::Method::kPost;
  start_change(call, request, then_operation_reference);
}

// -- Operations.

void list_operations(Call& call) {
  uint64_t limit = kOperationsPageDefault;
  uint64_t from = 0;
  std::string wrong = call.query.take_number("limit", 1, kOperationsPageMax, limit);
  if (wrong.empty()) wrong = call.query.take_number("page_token", 1, UINT64_MAX, from);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  call.context.admin.list_operations(service::OperationId(from), static_cast<size_t>(limit),
                                     json_if_ok(std::move(call.exchange), operations_text));
}

void cancel_operation(Call& call) {
  service::OperationId id;
  if (!take_id(call, "no_such_operation", id.value)) return;
  start_change(call, service::CancelOperation{id},
               [id](http::ExchangePtr cancelled, const service::ChangeAnswer&) {
                 send_operation(std::move(cancelled), id, 0);
               });
}

void show_operation(Call& call) {
  service::OperationId id;
  if (!take_id(call, "no_such_operation", id.value)) return;
  int64_t wait_ns = 0;
  if (std::string wrong = take_wait(call.query, wait_ns); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  send_operation(std::move(call.exchange), id, wait_ns);
}

}  // namespace multiraft::rest
