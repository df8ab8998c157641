// The commands user, token and whoami.

#include <absl/strings/escaping.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/base64.h"
#include "base/typed_text.h"
#include "cli/conditions.h"
#include "cli/session.h"
#include "client/api/access.h"

namespace multiraft::cli {
namespace {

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

/// For a table, replaces the grants of a user by the short form in which they are typed.
void shorten_grants(json::value& user) {
  std::string list;
  for (const responses::Grant& grant : responses::from_json<responses::User>(user).grants) {
    list += (list.empty() ? "" : ",") + grant.role;
    if (grant.group) list += ":" + *grant.group;
    if (grant.prefix) list += ":" + *grant.prefix;
  }
  user.as_object()["grants"] = list;
}

Exit show_with_grants(Session& session, const Answer& answer, const std::vector<Column>& columns) {
  if (!answer) return answer.exit;
  json::value user = answer.document;
  if (session.shows_tables()) shorten_grants(user);
  session.show_card(columns, user);
  return Exit::kOk;
}

Exit run_whoami(Session& session, const Arguments&) {
  return show_with_grants(session, session.call(client_api::get_identity()),
                          {{"user", "user"}, {"grants", "grants"}, {"security", "security"}});
}

Exit run_user_show(Session& session, const Arguments& arguments) {
  return show_with_grants(
      session, session.call(client_api::get_user(arguments.text("USER"))),
      {{"user", "name"}, {"grants", "grants"}, {"tokens", "tokens"}, {"etag", "etag"}});
}

Exit run_user_list(Session& session, const Arguments&) {
  const Answer answer = session.call(client_api::list_users());
  if (!answer) return answer.exit;
  json::array users = rows_of(answer.document, "users");
  for (json::value& user : users) shorten_grants(user);
  session.show(to_table({{"USER", "name"}, {"TOKENS", "tokens"}, {"GRANTS", "grants"}}, users),
               answer.document);
  return Exit::kOk;
}

/// True if `grant` evidently allows all that `other` does.
bool covers_grant(const responses::Grant& grant, const responses::Grant& other) {
  if (grant.role == "admin" || (grant.role == "operator" && other.role == "monitor")) return true;
  if (grant.role != other.role && (grant.role != "writer" || other.role != "reader")) return false;
  return (grant.group == "*" || grant.group == other.group) &&
         other.prefix.value_or("").starts_with(grant.prefix.value_or(""));
}

/// True if the user has no access that `grants` lack.
bool keeps_all_access(const client_api::Reply<responses::User>& user, const json::array& grants) {
  if (!user) return client_api::has_code(*user.failure(), "no_such_user");
  return std::ranges::all_of(user->grants, [&](const responses::Grant& old) {
    return std::ranges::any_of(grants, [&](const json::value& each) {
      return covers_grant(responses::from_json<responses::Grant>(each), old);
    });
  });
}

Exit run_user_set(Session& session, const Arguments& arguments) {
  json::array grants;
  for (const std::string_view item : typed_list(arguments.text("GRANTS"))) {
    Result<json::object> grant = typed_grant(item);
    if (!grant) return session.refuse_usage(grant.status().message());
    grants.push_back(std::move(*grant));
  }
  const std::string& user = arguments.text("USER");
  // The node cannot decide this, because to it a retry of a withdrawal changes nothing.
  const auto former = client_api::send(session.client(), client_api::get_user(user));
  if (!former && client_api::is_temporary(*former.failure()))
    return session.judge(*former.failure()).exit;
  const bool withdraws_nothing = keeps_all_access(former, grants);
  const json::object body{{"grants", std::move(grants)}};
  const client::Request plain =
      with_conditions(client_api::put_user(user, body), arguments).request;
  // What was read decides whether this is a withdrawal, so the user must not change in between.
  client::Request guarded = plain;
  const bool is_unconditional = !arguments.has("if-match") && !arguments.has("if-none-match");
  const bool is_new =
      is_unconditional && !former && client_api::has_code(*former.failure(), "no_such_user");
  const std::string etag(former.response().field("ETag"));
  if (is_new) guarded.fields.push_back({"If-None-Match", "*"});
  if (is_unconditional && !etag.empty()) guarded.fields.push_back(if_match_field(etag));
  Result<client::Response> response = session.send_write(std::move(guarded));
  // A node of 0.5.0 refuses the header, and its 404 does not reveal its release.
  if (is_new && response && response->status == 400) response = session.send_write(plain);
  const Exit exit = session.judge_write(std::move(response)).exit;
  if (withdraws_nothing) session.take_unconfirmed();
  return exit;
}

Exit run_user_remove(Session& session, const Arguments& arguments) {
  return session.call(with_conditions(client_api::delete_user(arguments.text("USER")), arguments))
      .exit;
}

Exit run_token_create(Session& session, const Arguments& arguments) {
  json::value body;
  if (arguments.has("ttl")) {
    const auto seconds = parse_number(arguments.text("ttl"));
    if (!seconds) return session.refuse_usage("--ttl must be a number of seconds");
    body.emplace_object()["ttl"] = *seconds;
  }
  const auto answer = session.call(client_api::create_token(arguments.text("USER"), body));
  if (!answer) return answer.exit;
  if (answer->token.empty()) {
    return session.fail(Exit::kFailure,
                        "the response has no token: is the endpoint a multiraft node?");
  }
  session.show(printable(answer->token) + "\n", answer.document);
  return Exit::kOk;
}

Exit run_token_list(Session& session, const Arguments& arguments) {
  return session.show_rows({{"ID", "id"}, {"CREATED", "created_at"}, {"EXPIRES", "expires_at"}},
                           session.call(client_api::list_tokens(arguments.text("USER"))), "tokens");
}

Exit run_token_revoke(Session& session, const Arguments& arguments) {
  const std::string& id = arguments.text("ID");
  // A token that is given by mistake must not get into a URL.
  if (id.size() != 16) return session.refuse_usage("ID has 16 digits; `token list` shows them");
  return session.call(client_api::revoke_token(arguments.text("USER"), id)).exit;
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
       kChangesCluster},
      {"user remove",
       "Removes a user and its tokens.",
       {user},
       {if_match},
       run_user_remove,
       kChangesCluster},
      {"token create",
       "Creates a token and prints it. It cannot be shown again.",
       {user},
       {{"ttl", "SECONDS", "the token expires after this time"}},
       run_token_create,
       kShowsCluster | kChanges},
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
       kChangesCluster},
      {"whoami",
       "Shows the user of these credentials, and its grants.",
       {},
       {},
       run_whoami,
       kShowsCluster},
  };
}

}  // namespace multiraft::cli
