// The commands user, token and whoami.

#include <absl/strings/escaping.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/base64.h"
#include "base/typed_text.h"
#include "cli/conditions.h"
#include "cli/session.h"

namespace multiraft::cli {
namespace {

std::string user_target(const Arguments& arguments) {
  return "/v1/auth/users/" + client::percent_encode(arguments.text("USER"));
}

/// From ROLE[:GROUP[:PREFIX]]. The server checks role and group.
Result<json::object> typed_grant(std::string_view text) {
  json::object grant;
  for (const char* field : {"role", "group"}) {
    const size_t colon = text.find(':');
    grant[field] = std::string(text.substr(0, colon));
    if (colon == std::string_view::npos) return grant;
    text.remove_prefix(colon + 1);
  }
  // An unset variable in a script would otherwise grant all keys.
  if (text.empty()) {
    return Status(StatusCode::kInvalidArgument,
                  "the prefix of a grant is empty: for all keys, leave out its colon");
  }
  std::string prefix;
  if (!absl::CUnescape(std::string(text), &prefix)) {
    return Status(StatusCode::kInvalidArgument,
                  "a backslash in a prefix must begin an escape, such as \\x2c for a comma");
  }
  grant["prefix_base64"] = encode_base64(prefix);
  return grant;
}

/// The opposite of typed_grant().
std::string grant_as_typed(const json::object& grant) {
  std::string text;
  for (const char* field : {"role", "group", "prefix", "prefix_base64"}) {
    const json::value* value = grant.if_contains(field);
    if (value == nullptr || !value->is_string()) continue;
    std::string part(value->get_string().data(), value->get_string().size());
    if (std::string_view(field) == "prefix_base64") part = decode_base64(part).value_or("");
    text.append(text.empty() ? "" : ":").append(part);
  }
  return text;
}

/// For a table, replaces the grants of a user by the short form in which they are typed.
void shorten_grants(const Session& session, json::value& user) {
  const json::array* grants = find_list(user, "grants");
  if (!session.shows_tables() || grants == nullptr) return;
  std::string list;
  for (const json::value& grant : *grants) {
    if (grant.is_object()) list += (list.empty() ? "" : ",") + grant_as_typed(grant.get_object());
  }
  user.at("grants") = list;
}

Exit show_with_grants(Session& session, const Answer& answer, const std::vector<Column>& columns) {
  if (!answer) return answer.exit;
  json::value user = answer.json();
  shorten_grants(session, user);
  session.show_card(columns, user);
  return Exit::kOk;
}

Exit run_whoami(Session& session, const Arguments&) {
  return show_with_grants(session, session.get("/v1/auth/whoami"),
                          {{"user", "user"}, {"grants", "grants"}, {"security", "security"}});
}

Exit run_user_show(Session& session, const Arguments& arguments) {
  return show_with_grants(
      session, session.get(user_target(arguments)),
      {{"user", "name"}, {"grants", "grants"}, {"tokens", "tokens"}, {"etag", "etag"}});
}

Exit run_user_list(Session& session, const Arguments&) {
  const Answer answer = session.get("/v1/auth/users");
  if (!answer) return answer.exit;
  json::value list = answer.json();
  if (json::array* users = find_list(list, "users")) {
    for (json::value& user : *users) shorten_grants(session, user);
  }
  session.show_rows({{"USER", "name"}, {"TOKENS", "tokens"}, {"GRANTS", "grants"}}, list, "users");
  return Exit::kOk;
}

std::string prefix_of_grant(const json::value& grant) {
  return text_in(grant, "prefix") + decode_base64(text_in(grant, "prefix_base64")).value_or("");
}

/// True if `grant` evidently allows all that `other` does.
bool covers_grant(const json::value& grant, const json::value& other) {
  const std::string role = text_in(grant, "role");
  const std::string other_role = text_in(other, "role");
  if (role == "admin" || (role == "operator" && other_role == "monitor")) return true;
  if (role != other_role && (role != "writer" || other_role != "reader")) return false;
  const std::string group = text_in(grant, "group");
  return (group == "*" || group == text_in(other, "group")) &&
         prefix_of_grant(other).starts_with(prefix_of_grant(grant));
}

/// True if `user`, the response to a request for a user, shows no access that `grants` lack.
bool keeps_all_access(const client::Response& user, const json::array& grants) {
  if (user.status != 200) return user.status == 404;
  const json::value document = Answer{Exit::kOk, user}.json();
  const json::array* former = find_list(document, "grants");
  return former != nullptr && std::ranges::all_of(*former, [&](const json::value& old) {
           return std::ranges::any_of(grants,
                                      [&](const auto& each) { return covers_grant(each, old); });
         });
}

Exit run_user_set(Session& session, const Arguments& arguments) {
  json::array grants;
  for (const std::string_view item : typed_list(arguments.text("GRANTS"))) {
    Result<json::object> grant = typed_grant(item);
    if (!grant) return session.refuse_usage(grant.status().message());
    grants.push_back(std::move(*grant));
  }
  const std::string target = user_target(arguments);
  // The node cannot decide this, because to it a retry of a withdrawal changes nothing.
  auto former = session.client().call(make_request("GET", target));
  if (!former || former->status == 503) return session.judge(std::move(former)).exit;
  const bool withdraws_nothing = keeps_all_access(*former, grants);
  const json::object body{{"grants", std::move(grants)}};
  const Exit exit =
      session.call(with_conditions(make_request("PUT", target, body), arguments)).exit;
  if (withdraws_nothing) session.take_unconfirmed();
  return exit;
}

Exit run_user_remove(Session& session, const Arguments& arguments) {
  return session.call(with_conditions(make_request("DELETE", user_target(arguments)), arguments))
      .exit;
}

Exit run_token_create(Session& session, const Arguments& arguments) {
  json::value body;
  if (arguments.has("ttl")) {
    const auto seconds = parse_number(arguments.text("ttl"));
    if (!seconds) return session.refuse_usage("--ttl must be a number of seconds");
    body.emplace_object()["ttl"] = *seconds;
  }
  const Answer answer =
      session.call(make_request("POST", user_target(arguments) + "/tokens", body));
  if (!answer) return answer.exit;
  const json::value made = answer.json();
  const json::value* token = find_field(made, "token");
  if (token == nullptr || !token->is_string()) {
    return session.fail(Exit::kFailure,
                        "the response has no token: is the endpoint a multiraft node?");
  }
  session.show(printable(std::string_view(token->get_string())) + "\n", made);
  return Exit::kOk;
}

Exit run_token_list(Session& session, const Arguments& arguments) {
  return session.show_rows({{"ID", "id"}, {"CREATED", "created_at"}, {"EXPIRES", "expires_at"}},
                           session.get(user_target(arguments) + "/tokens"), "tokens");
}

Exit run_token_revoke(Session& session, const Arguments& arguments) {
  const std::string& id = arguments.text("ID");
  // A token that is given by mistake must not get into a URL.
  if (id.size() != 16) return session.refuse_usage("ID has 16 digits; `token list` shows them");
  const std::string target = user_target(arguments) + "/tokens/" + client::percent_encode(id);
  return session.call(make_request("DELETE", target)).exit;
}

}  // namespace

std::vector<Command> user_commands() {
  const ArgumentSpec user = {"USER", "the name of the user"};
  const OptionSpec if_match = {"if-match", "ETAG", "only if `user show` still prints this ETag"};
  return {
      {"user list", "Lists the users and their grants.", {}, {}, run_user_list, kShowsCluster},
      {"user show", "Shows one user.", {user}, {}, run_user_show, kShowsCluster},
      {"user set",
       "Adds a user, or replaces all grants of one.",
       {user,
        {"GRANTS",
         "separated by commas: monitor, operator, backup, admin, reader:GROUP[:PREFIX] or "
         "writer:GROUP[:PREFIX], where GROUP is a number, sharded or *"}},
       {if_match, {"if-none-match", "", "only if the user does not exist"}},
       run_user_set,
       kUsesCluster},
      {"user remove",
       "Removes a user and its tokens.",
       {user},
       {if_match},
       run_user_remove,
       kUsesCluster},
      {"token create",
       "Creates a token and prints it. It cannot be shown again.",
       {user},
       {{"ttl", "SECONDS", "the token expires after this time"}},
       run_token_create,
       kShowsCluster},
      {"token list",
       "Lists the ids of a user's tokens.",
       {user},
       {},
       run_token_list,
       kShowsCluster},
      {"token revoke",
       "Revokes a token, and ends the watches that use it.",
       {user, {"ID", "the id of the token"}},
       {},
       run_token_revoke,
       kUsesCluster},
      {"whoami",
       "Shows the user of these credentials, and its grants.",
       {},
       {},
       run_whoami,
       kShowsCluster},
  };
}

}  // namespace multiraft::cli
