#include "rest/access/user_handler.h"

#include <array>
#include <utility>

#include "api/user_json.h"
#include "http/uri.h"
#include "rest/request_state.h"

namespace multiraft::rest {
namespace {

void refuse_call(Call& call, std::string wrong) {
  fill_problem(*call.exchange, api::bad_request(std::move(wrong)));
  call.exchange->finish();
}

/// Caches must keep neither a token nor what differs by user.
void fill_private(http::Exchange& exchange, const std::string& json) {
  exchange.response.add_header("Cache-Control", "no-store");
  fill_charged_text(exchange, kJsonType, json + "\n");
}

void fill_no_content(http::Exchange& exchange) { exchange.response.status = 204; }

std::string token_list_text(const auth::User& user) {
  std::string list;
  for (const auth::Token& token : user.tokens) {
    list.append(list.empty() ? "" : ",").append(api::token_text(token));
  }
  return "{\"tokens\":[" + list + "]}";
}

constexpr const char* kNotATokenId = "the id of a token has 16 hexadecimal digits";

}  // namespace

bool UserHandler::take_name(Call& call, std::string& name) {
  if (!http::percent_decode(call.path.name, name)) name.clear();
  const Status status = auth::validate_name(name);
  if (!status) refuse_call(call, status.message());
  return status.is_ok();
}

void UserHandler::change(Call& call, service::Change change, Callback<void(http::Exchange&)> then) {
  auto changed = [this, caller = call.caller, then = std::move(then),
                  exchange = std::move(call.exchange)](
                     const service::Reply<service::ChangeAnswer>& reply) mutable {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok()) {
      fail_(*exchange, reply.error(), NodeId());
      return exchange->finish();
    }
    // The answer of group 0's leader may arrive before this node has applied the change. Listing
    // waits for that, so that the client's next request here meets the new users.
    admin_.list_users(caller, [then = std::move(then), exchange = std::move(exchange)](
                                  const service::Reply<service::Users>&) mutable {
      if (exchange->is_abandoned()) return;
      then(*exchange);
      exchange->finish();
    });
  };
  admin_.change(call.caller, std::move(change), {}, std::move(changed));
}

void UserHandler::describe(Call& call, std::string (*text_of)(const auth::User&)) {
  std::string name;
  if (!take_name(call, name)) return;
  admin_.list_users(call.caller, [this, name, text_of, exchange = std::move(call.exchange)](
                                     const service::Reply<service::Users>& reply) {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok()) {
      fail_(*exchange, reply.error(), NodeId());
    } else if (const auto user = reply.value()->find(name)) {
      fill_private(*exchange, text_of(*user));
    } else {
      fail_(*exchange, {StatusCode::kNotFound, "there is no user " + name, {}, "no_such_user"}, {});
    }
    exchange->finish();
  });
}

void UserHandler::whoami(Call& call) {
  const auth::User* user = call.caller.user.get();
  const security::Mode mode = policy_ != nullptr ? policy_->mode() : security::Mode::kOff;
  std::string text = "{\"user\":" + (user != nullptr ? "\"" + user->name + "\"" : "null");
  text += ",\"grants\":";
  text +=
      user != nullptr ? api::grants_text(user->grants) : api::grants_text({{auth::Role::kAdmin}});
  text.append(",\"security\":\"").append(to_string(mode)).append("\"}");
  fill_private(*call.exchange, text);
  call.exchange->finish();
}

// -- Users.

void UserHandler::list_users(Call& call) {
  admin_.list_users(call.caller, [this, exchange = std::move(call.exchange)](
                                     const service::Reply<service::Users>& reply) {
    if (exchange->is_abandoned()) return;
    if (reply.is_ok()) {
      std::string list;
      for (const auto& user : reply.value()->users()) {
        list.append(list.empty() ? "" : ",").append(api::user_text(*user));
      }
      fill_private(*exchange, "{\"users\":[" + list + "]}");
    } else {
      fail_(*exchange, reply.error(), NodeId());
    }
    exchange->finish();
  });
}

void UserHandler::show_user(Call& call) { describe(call, api::user_text); }

void UserHandler::put_user(Call& call) {
  service::PutUser put;
  if (!take_name(call, put.name)) return;
  if (std::string wrong = api::parse_user_body(call.body, put.grants); !wrong.empty()) {
    return refuse_call(call, std::move(wrong));
  }
  change(call, put, [this, put](http::Exchange& exchange) {
    auth::User user{put.name, put.grants};
    const service::Users users = admin_.known_users();
    if (const auto known = users ? users->find(put.name) : nullptr) user.tokens = known->tokens;
    fill_private(exchange, api::user_text(user));
  });
}

void UserHandler::delete_user(Call& call) {
  service::DeleteUser deletion;
  if (take_name(call, deletion.name)) change(call, std::move(deletion), fill_no_content);
}

// -- Tokens.

void UserHandler::list_tokens(Call& call) { describe(call, token_list_text); }

void UserHandler::create_token(Call& call) {
  service::AddToken add;
  if (!take_name(call, add.user)) return;
  uint64_t ttl_seconds = 0;
  if (std::string wrong = api::parse_new_token_body(call.body, ttl_seconds); !wrong.empty()) {
    return refuse_call(call, std::move(wrong));
  }
  std::array<uint64_t, 4> random{};
  for (uint64_t& bits : random) bits = env_.random_u64();
  const std::string secret = auth::token_text(random);
  const uint64_t now_ms = admin_.unix_ms();
  add.token = {auth::hash_of(secret), now_ms, ttl_seconds > 0 ? now_ms + ttl_seconds * 1000 : 0};
  change(call, add, [text = api::token_text(add.token, secret)](http::Exchange& exchange) {
    fill_private(exchange, text);
    exchange.response.status = 201;
  });
}

void UserHandler::restore_token(Call& call) {
  service::AddToken add;
  if (!take_name(call, add.user)) return;
  std::string wrong = api::parse_stored_token_body(call.body, add.token);
  if (wrong.empty() && auth::parse_id(call.path.item) != auth::id_of(add.token.hash)) {
    wrong.assign(kNotATokenId).append(", the first ones of its \"sha256\"");
  }
  if (!wrong.empty()) return refuse_call(call, std::move(wrong));
  change(call, std::move(add), fill_no_content);
}

void UserHandler::revoke_token(Call& call) {
  service::RevokeToken revoke;
  if (!take_name(call, revoke.user)) return;
  const std::optional<uint64_t> id = auth::parse_id(call.path.item);
  if (!id) return refuse_call(call, kNotATokenId);
  revoke.id = *id;
  change(call, std::move(revoke), fill_no_content);
}

}  // namespace multiraft::rest
