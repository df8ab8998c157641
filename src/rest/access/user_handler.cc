// The requests below /v1/auth.

#include <array>
#include <utility>

#include "api/user_json.h"
#include "http/uri.h"
#include "responses/writer.h"
#include "rest/access/confirmation.h"
#include "rest/handlers.h"
#include "rest/preconditions.h"

namespace multiraft::rest {
namespace {

/// Caches must keep neither a token nor what differs by user.
void send_private(http::Exchange& exchange, const auto& response, uint16_t status = 200) {
  exchange.response.add_header("Cache-Control", "no-store");
  fill_charged_text(exchange, kJsonType, responses::body_text(response));
  if (status != 200) exchange.response.status = status;
  exchange.finish();
}

void send_user(http::Exchange& exchange, const auth::User& user) {
  add_record_etag(exchange, service::etag_of(user));
  send_json(exchange, responses::body_text(api::user_response(user)));
}

void send_tokens(http::Exchange& exchange, const auth::User& user) {
  responses::Tokens list;
  for (const auth::Token& token : user.tokens) list.tokens.push_back(api::token_response(token));
  send_private(exchange, list);
}

constexpr const char* kNotATokenId = "the id of a token must have 16 hexadecimal digits";

/// Decodes the name in the path. If no user can have it, answers and returns false.
bool take_name(Call& call, std::string& name) {
  if (!http::percent_decode(call.path.name, name)) name.clear();
  const Status status = auth::validate_name(name);
  if (!status) send_problem(*call.exchange, status.message());
  return status.is_ok();
}

/// Anybody can reach a node without security, and would keep the token once the cluster is secure.
bool may_add_token(Call& call) {
  if (call.context.security_mode() != security::Mode::kOff) return true;
  send_error(*call.exchange,
             {StatusCode::kConflict,
              "this node runs without security, so it needs no token and stores none: start it "
              "with -security_dir first, as docs/security.md describes"});
  return false;
}

/// `then` answers after the change has succeeded.
void change_users(Call& call, service::Change change, Callback<void(http::Exchange&)> then) {
  auto changed = [&admin = call.context.admin, caller = call.caller, then = std::move(then)](
                     http::ExchangePtr exchange, const service::ChangeAnswer&) mutable {
    // The answer of group 0's leader may arrive before this node has applied the change. Listing
    // waits for that, so that the client's next request here meets the new users.
    admin.list_users(caller, [then = std::move(then), exchange = std::move(exchange)](
                                 const service::Reply<service::Users>&) mutable {
      if (!exchange->is_abandoned()) then(*exchange);
    });
  };
  call.context.admin.change(call.caller, std::move(change), {},
                            if_ok(std::move(call.exchange), std::move(changed)));
}

/// The same for a change that may withdraw access.
void restrict_users(Call& call, service::Change change, AfterChange then) {
  call.context.admin.change(call.caller, std::move(change), {},
                            if_ok(std::move(call.exchange), once_confirmed(std::move(then))));
}

/// Lets `send` respond with the user in the path.
void describe_user(Call& call, void (*send)(http::Exchange&, const auth::User&)) {
  std::string name;
  if (!take_name(call, name)) return;
  const auto describe = [name, send](http::ExchangePtr exchange, const service::Users& users) {
    if (const auto user = users->find(name)) return send(*exchange, *user);
    send_error(*exchange, {StatusCode::kNotFound, "there is no user " + name, {}, "no_such_user"});
  };
  call.context.admin.list_users(call.caller, if_ok(std::move(call.exchange), describe));
}

}  // namespace

void whoami(Call& call) {
  const auth::User* user = call.caller.user.get();
  responses::Identity identity{.grants = user != nullptr
                                             ? api::grants_response(user->grants)
                                             : api::grants_response({{auth::Role::kAdmin}}),
                               .security = std::string(to_string(call.context.security_mode()))};
  if (user != nullptr) identity.user.value = user->name;
  send_private(*call.exchange, identity);
}

// -- Users.

void list_users(Call& call) {
  const auto list = [](http::ExchangePtr exchange, const service::Users& users) {
    responses::Users all;
    for (const auto& user : users->users()) all.users.push_back(api::user_response(*user));
    send_private(*exchange, all);
  };
  call.context.admin.list_users(call.caller, if_ok(std::move(call.exchange), list));
}

void show_user(Call& call) { describe_user(call, send_user); }

void put_user(Call& call) {
  service::PutUser put;
  if (!take_name(call, put.name) || !take_precondition(call, put.precondition)) return;
  if (std::string wrong = api::parse_user_body(call.body, put.grants); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  // The copy here may be too old to tell whether the new grants are fewer.
  restrict_users(call, put, [put](http::ExchangePtr exchange, const service::ChangeAnswer&) {
    auth::User user{put.name, put.grants};
    const service::Users users = context_of(*exchange).admin.known_users();
    if (const auto known = users ? users->find(put.name) : nullptr) user.tokens = known->tokens;
    send_user(*exchange, user);
  });
}

void delete_user(Call& call) {
  service::DeleteUser deletion;
  if (!take_name(call, deletion.name) || !take_precondition(call, deletion.precondition)) return;
  restrict_users(call, std::move(deletion), then_no_content);
}

// -- Tokens.

void list_tokens(Call& call) { describe_user(call, send_tokens); }

void create_token(Call& call) {
  service::AddToken add;
  if (!take_name(call, add.user) || !may_add_token(call)) return;
  uint64_t ttl_seconds = 0;
  if (std::string wrong = api::parse_new_token_body(call.body, ttl_seconds); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  std::array<uint64_t, 4> random{};
  for (uint64_t& bits : random) bits = call.context.env.random_u64();
  const std::string secret = auth::token_text(random);
  const uint64_t now_ms = call.context.admin.unix_ms();
  add.token = {auth::hash_of(secret), now_ms, ttl_seconds > 0 ? now_ms + ttl_seconds * 1000 : 0};
  const responses::Token token = api::token_response(add.token);
  const responses::CreatedToken created{token.id, secret, token.created_at, token.expires_at};
  change_users(call, add,
               [created](http::Exchange& exchange) { send_private(exchange, created, 201); });
}

void restore_token(Call& call) {
  service::AddToken add;
  if (!take_name(call, add.user) || !may_add_token(call)) return;
  std::string wrong = api::parse_stored_token_body(call.body, add.token);
  if (wrong.empty() && auth::parse_id(call.path.item) != auth::id_of(add.token.hash)) {
    wrong.assign(kNotATokenId).append(", the first ones of its \"sha256\"");
  }
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  change_users(call, std::move(add), send_no_content);
}

void revoke_token(Call& call) {
  service::RevokeToken revoke;
  if (!take_name(call, revoke.user)) return;
  const std::optional<uint64_t> id = auth::parse_id(call.path.item);
  if (!id) return send_problem(*call.exchange, kNotATokenId);
  revoke.id = *id;
  restrict_users(call, std::move(revoke), then_no_content);
}

}  // namespace multiraft::rest
