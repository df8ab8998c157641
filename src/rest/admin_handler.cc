#include "rest/admin_handler.h"

#include <algorithm>
#include <utility>

#include "api/change_body.h"
#include "api/json_body.h"
#include "api/problem.h"
#include "api/text.h"
#include "base/limits.h"
#include "rest/change_options.h"
#include "rest/listing.h"
#include "rest/operation_text.h"
#include "rest/request_state.h"
#include "security/client_authority.h"

namespace multiraft::rest {
namespace {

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
std::string judge_client_ca(const std::string& pem, const security::Policy* policy) {
  const security::Mode mode = policy ? policy->mode() : security::Mode::kOff;
  if (pem.empty()) {
    if (mode != security::Mode::kStrict) return {};
    return "on a secure cluster a store needs \"client_ca\", the authority of its clients: "
           "multiraftctl security tenant DIR makes one";
  }
  if (mode == security::Mode::kOff) {
    return "\"client_ca\" needs TLS, and this node runs without -security_dir";
  }
  const Status usable = security::check_client_authority(pem);
  return usable ? std::string() : "\"client_ca\" " + usable.message();
}

}  // namespace

std::string AdminHandler::take_options(const api::Query& query, service::ChangeOptions& options) {
  options.wait_ns = kWaitDefaultNs;
  std::string wrong = take_wait(query, options.wait_ns);
  return wrong.empty() ? query.take_flag("force", options.force) : wrong;
}

void AdminHandler::refuse(http::Exchange& exchange, std::string wrong) {
  fill_problem(exchange, api::bad_request(std::move(wrong)));
  exchange.finish();
}

void AdminHandler::fail(http::Exchange& exchange, const service::Error& error) const {
  fail_(exchange, error, error.leader);
  exchange.finish();
}

bool AdminHandler::take_id(http::Exchange& exchange, std::string_view text, std::string_view reason,
                           uint64_t& id) const {
  if (api::parse_number(text, id) && id > 0) return true;
  service::Error error{StatusCode::kNotFound, "it is named by a number, 1 or more", {}};
  error.reason = reason;
  fail(exchange, error);
  return false;
}

void AdminHandler::change(http::ExchangePtr exchange, const api::Query& query,
                          service::Change change,
                          Callback<void(http::ExchangePtr, const service::ChangeAnswer&)> then) {
  service::ChangeOptions options;
  if (std::string wrong = take_options(query, options); !wrong.empty()) {
    return refuse(*exchange, std::move(wrong));
  }
  const Caller caller = state_of(*exchange).caller;
  admin_.change(caller, std::move(change), options,
                [this, exchange = std::move(exchange),
                 then = std::move(then)](service::Reply<service::ChangeAnswer> reply) mutable {
                  if (exchange->is_abandoned()) return;
                  if (!reply.is_ok()) return fail(*exchange, reply.error());
                  const service::ChangeAnswer& answer = reply.value();
                  if (!answer.goes_on) return then(std::move(exchange), answer);
                  exchange->response.add_header("Location",
                                                "/v1/operations/" + to_string(answer.operation));
                  fill_text(*exchange, kJsonType, operation_reference_text(answer.operation));
                  exchange->response.status = 202;
                  exchange->finish();
                });
}

// -- Groups and members.

void AdminHandler::create_groups(Call& call) {
  api::NewGroupsBody request;
  if (std::string wrong = api::parse_new_groups_body(call.body, request); !wrong.empty()) {
    return refuse(*call.exchange, std::move(wrong));
  }
  const auto lacks_id = [](const service::NewGroup& group) { return !group.group; };
  if (call.head.idempotency_key && std::ranges::any_of(request.groups, lacks_id)) {
    return refuse(*call.exchange,
                  "with an Idempotency-Key every group needs its \"id\", because a repetition "
                  "would create another group otherwise");
  }
  for (const service::NewGroup& group : request.groups) {
    // A backup may come from a cluster with other security. Its data matters more than its port.
    if (!group.store || group.store->restoring) continue;
    std::string wrong = judge_client_ca(group.store->settings.client_ca, security_);
    if (!wrong.empty()) return refuse(*call.exchange, std::move(wrong));
  }
  change(std::move(call.exchange), call.query, service::CreateGroups{std::move(request.groups)},
         [this, is_list = request.is_list](http::ExchangePtr made,
                                           const service::ChangeAnswer& answer) {
           if (is_list) {
             fill_text(*made, kJsonType, new_groups_text(answer.groups));
             return made->finish();
           }
           const service::NewGroupResult& group = answer.groups.front();
           if (std::optional<service::Error> error = error_of(group)) return fail(*made, *error);
           made->response.add_header("Location", "/v1/groups/" + to_string(group.outcome.group));
           fill_text(*made, kJsonType, "{\"id\":" + to_string(group.outcome.group) + "}\n");
           made->response.status = status_of(group);
           made->finish();
         });
}

void AdminHandler::change_store(Call& call) {
  service::ChangeStore request{call.path.group, {}};
  std::string wrong = api::parse_store_change_body(call.body, request.change);
  if (wrong.empty() && request.change.client_ca) {
    wrong = judge_client_ca(*request.change.client_ca, security_);
  }
  if (!wrong.empty()) return refuse(*call.exchange, std::move(wrong));
  change(std::move(call.exchange), call.query, std::move(request),
         [this, group = call.path.group](http::ExchangePtr changed, const service::ChangeAnswer&) {
           answer_group(std::move(changed), group, &group_text);
         });
}

void AdminHandler::delete_group(Call& call) {
  change(std::move(call.exchange), call.query, service::DeleteGroup{call.path.group},
         [](http::ExchangePtr deleted, const service::ChangeAnswer&) {
           deleted->response.status = 204;
           deleted->finish();
         });
}

void AdminHandler::answer_members(http::ExchangePtr exchange, GroupId group) {
  answer_group(std::move(exchange), group, [](const service::GroupInfo& info) {
    return v1_members_text(members_after_change(info));
  });
}

void AdminHandler::answer_group(http::ExchangePtr exchange, GroupId group,
                                std::string (*text_of)(const service::GroupInfo&)) {
  service_.group_info(group, [this, text_of, exchange = std::move(exchange)](
                                 service::Reply<service::GroupInfo> reply) mutable {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok()) return fail(*exchange, reply.error());
    fill_text(*exchange, kJsonType, text_of(reply.value()));
    exchange->finish();
  });
}

void AdminHandler::change_members(Call& call) {
  service::ChangeMembers request;
  request.group = call.path.group;
  request.whole = call.exchange->method == http::Method::kPut;
  api::MemberBody member;
  std::string wrong = request.whole ? api::parse_members_body(call.body, request.members)
                                    : api::parse_member_body(call.body, member);
  if (!wrong.empty()) return refuse(*call.exchange, std::move(wrong));
  if (!request.whole) {
    const auto place = member.voter ? service::Place::kVoter : service::Place::kLearner;
    request.members = {{member.node, place}};
  }
  change(std::move(call.exchange), call.query, std::move(request),
         [this, group = call.path.group](http::ExchangePtr changed, const service::ChangeAnswer&) {
           answer_members(std::move(changed), group);
         });
}

void AdminHandler::change_member(Call& call) {
  service::MemberPlace member;
  if (!take_id(*call.exchange, call.path.name, "no_such_member", member.node.value)) return;
  member.place = service::Place::kNone;
  if (call.exchange->method == http::Method::kDelete) {
    return change_place(std::move(call.exchange), call.query, call.path.group, member);
  }
  if (std::string wrong = api::parse_role_body(call.body, member.place); !wrong.empty()) {
    return refuse(*call.exchange, std::move(wrong));
  }
  // A request to change a role must not add a new member.
  service_.group_info(call.path.group, [this, group = call.path.group, member, query = call.query,
                                        exchange = std::move(call.exchange)](
                                           service::Reply<service::GroupInfo> reply) mutable {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok()) return fail(*exchange, reply.error());
    const std::vector<service::MemberInfo>& members =
        reply.value().registered.empty() ? reply.value().members : reply.value().registered;
    if (std::any_of(members.begin(), members.end(),
                    [&](const service::MemberInfo& m) { return m.id == member.node; })) {
      return change_place(std::move(exchange), query, group, member);
    }
    fail(*exchange, {StatusCode::kNotFound,
                     "node " + to_string(member.node) + " is not a member of the group",
                     {}});
  });
}

void AdminHandler::change_place(http::ExchangePtr exchange, const api::Query& query, GroupId group,
                                service::MemberPlace member) {
  service::ChangeMembers request;
  request.group = group;
  request.members = {member};
  change(std::move(exchange), query, std::move(request),
         [this, group](http::ExchangePtr changed, const service::ChangeAnswer&) {
           answer_members(std::move(changed), group);
         });
}

void AdminHandler::take_snapshot(Call& call) {
  admin_.take_snapshot(
      call.caller, call.path.group,
      [this,
       exchange = std::move(call.exchange)](service::Reply<service::SnapshotAnswer> reply) mutable {
        if (exchange->is_abandoned()) return;
        if (!reply.is_ok() && forward_if_elsewhere(exchange, reply.error())) return;
        if (!reply.is_ok()) return fail(*exchange, reply.error());
        fill_text(*exchange, kJsonType, "{\"index\":\"" + to_string(reply.value().index) + "\"}\n");
        exchange->finish();
      });
}

// -- Nodes.

void AdminHandler::remove_node(Call& call) {
  NodeId id;
  if (!take_id(*call.exchange, call.path.name, "no_such_node", id.value)) return;
  change(std::move(call.exchange), call.query, service::RemoveNode{id, {}},
         [](http::ExchangePtr removed, const service::ChangeAnswer& answer) {
           fill_text(*removed, kJsonType, operation_reference_text(answer.operation));
           removed->finish();
         });
}

void AdminHandler::show_node(Call& call) {
  NodeId id;
  if (!take_id(*call.exchange, call.path.name, "no_such_node", id.value)) return;
  service_.list_nodes([this, id, exchange = std::move(call.exchange)](
                          service::Reply<std::vector<service::NodeInfo>> reply) mutable {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok()) return fail(*exchange, reply.error());
    for (const service::NodeInfo& info : reply.value()) {
      if (info.id != id) continue;
      fill_text(*exchange, kJsonType, node_text(info));
      return exchange->finish();
    }
    service::Error error{StatusCode::kNotFound, "there is no node " + to_string(id), {}};
    error.reason = "no_such_node";
    fail(*exchange, error);
  });
}

void AdminHandler::drain(Call& call) {
  service::DrainNode request;
  if (!take_id(*call.exchange, call.path.name, "no_such_node", request.node.value)) return;
  request.drain = call.exchange->method == http::Method::kPost;
  change(std::move(call.exchange), call.query, request,
         [](http::ExchangePtr drained, const service::ChangeAnswer& answer) {
           fill_text(*drained, kJsonType, operation_reference_text(answer.operation));
           drained->finish();
         });
}

// -- Operations.

void AdminHandler::list_operations(Call& call) {
  uint64_t limit = kOperationsPageDefault;
  uint64_t from = 0;
  std::string wrong = call.query.take_number("limit", 1, kOperationsPageMax, limit);
  if (wrong.empty()) wrong = call.query.take_number("page_token", 1, UINT64_MAX, from);
  if (!wrong.empty()) return refuse(*call.exchange, std::move(wrong));
  admin_.list_operations(service::OperationId(from), static_cast<size_t>(limit),
                         [this, exchange = std::move(call.exchange)](
                             service::Reply<service::OperationPage> reply) mutable {
                           if (exchange->is_abandoned()) return;
                           if (!reply.is_ok()) return fail(*exchange, reply.error());
                           fill_text(*exchange, kJsonType, operations_text(reply.value()));
                           exchange->finish();
                         });
}

void AdminHandler::show_operation(http::ExchangePtr exchange, service::OperationId id,
                                  int64_t wait_ns) {
  admin_.operation(
      id, wait_ns,
      [this, exchange = std::move(exchange)](service::Reply<service::OperationPage> reply) mutable {
        if (exchange->is_abandoned()) return;
        if (!reply.is_ok()) return fail(*exchange, reply.error());
        fill_text(*exchange, kJsonType, operation_text(*reply.value().operations.front()));
        exchange->finish();
      });
}

void AdminHandler::cancel_operation(Call& call) {
  service::OperationId id;
  if (!take_id(*call.exchange, call.path.name, "no_such_operation", id.value)) return;
  change(std::move(call.exchange), call.query, service::CancelOperation{id},
         [this, id](http::ExchangePtr cancelled, const service::ChangeAnswer&) {
           show_operation(std::move(cancelled), id, 0);
         });
}

void AdminHandler::operation(Call& call) {
  service::OperationId id;
  if (!take_id(*call.exchange, call.path.name, "no_such_operation", id.value)) return;
  int64_t wait_ns = 0;
  if (std::string wrong = take_wait(call.query, wait_ns); !wrong.empty()) {
    return refuse(*call.exchange, std::move(wrong));
  }
  show_operation(std::move(call.exchange), id, wait_ns);
}

}  // namespace multiraft::rest
