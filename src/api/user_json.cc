#include "api/user_json.h"

#include <algorithm>
#include <boost/json/value.hpp>
#include <initializer_list>
#include <optional>
#include <utility>

#include "api/json_document.h"
#include "api/text.h"
#include "base/base64.h"
#include "service/administration.h"

namespace multiraft::api {
namespace {

namespace json = boost::json;

/// `what`: "the body", "a grant".
std::string check_object(const json::value& value, const std::string& what,
                         std::initializer_list<std::string_view> known) {
  if (!value.is_object()) return what + " is not a JSON object";
  for (const auto& field : value.get_object()) {
    const std::string_view name = field.key();
    if (std::find(known.begin(), known.end(), name) != known.end()) continue;
    return what + " has the unknown field " + quoted_name(name);
  }
  return {};
}

std::string parse_object(std::string_view body, std::initializer_list<std::string_view> known,
                         json::value& document) {
  const std::string wrong = parse_document(body, document);
  return wrong.empty() ? check_object(document, "the body", known) : wrong;
}

/// nullopt if the field is absent or not a string.
std::optional<std::string> string_field(const json::object& object, const char* name) {
  const json::value* value = object.if_contains(name);
  if (value == nullptr || !value->is_string()) return std::nullopt;
  return std::string(value->get_string());
}

std::string take_scope(const json::object& object, auth::Grant& grant) {
  if (!object.contains("group")) return {};
  const std::optional<std::string> text = string_field(object, "group");
  if (text == "*" || text == "sharded") {
    grant.scope = text == "*" ? auth::Scope::kAll : auth::Scope::kSharded;
    return {};
  }
  grant.scope = auth::Scope::kGroup;
  if (!text || !parse_number(*text, grant.group.value)) {
    grant.group.value = whole_number(object.at("group")).value_or(0);
  }
  return grant.group ? ""
                     : "the \"group\" of a grant must be a positive number, \"sharded\" or \"*\"";
}

std::string take_prefix(const json::object& object, auth::Grant& grant) {
  const bool is_encoded = object.contains("prefix_base64");
  if (is_encoded && object.contains("prefix")) {
    return "a grant has both \"prefix\" and \"prefix_base64\"";
  }
  if (!is_encoded && !object.contains("prefix")) return {};
  std::optional<std::string> prefix = string_field(object, is_encoded ? "prefix_base64" : "prefix");
  if (prefix && is_encoded) prefix = decode_base64(*prefix);
  if (!prefix) {
    return is_encoded ? "the \"prefix_base64\" of a grant is not base64"
                      : "the \"prefix\" of a grant is not a string";
  }
  grant.prefix = std::move(*prefix);
  return {};
}

std::string take_grant(const json::value& value, auth::Grant& grant) {
  std::string wrong = check_object(value, "a grant", {"role", "group", "prefix", "prefix_base64"});
  if (!wrong.empty()) return wrong;
  const json::object& object = value.get_object();
  const std::optional<auth::Role> role =
      auth::role_named(string_field(object, "role").value_or(""));
  if (!role)
    return "the \"role\" of a grant must be reader, writer, monitor, operator, backup or admin";
  grant.role = *role;
  wrong = take_scope(object, grant);
  if (wrong.empty()) wrong = take_prefix(object, grant);
  if (!wrong.empty()) return wrong;
  const Status status = auth::validate(grant);
  return status ? std::string() : std::string(status.message());
}

std::string take_time(const json::object& object, const char* name, uint64_t& unix_ms) {
  const std::optional<uint64_t> time = parse_time(string_field(object, name).value_or(""));
  unix_ms = time.value_or(0);
  // 0 would stand for a token that never expires.
  if (unix_ms > 0) return {};
  return "\"" + std::string(name) + "\" must be a time such as 2026-12-17T21:04:05.678Z";
}

}  // namespace

std::string parse_user_body(std::string_view body, std::vector<auth::Grant>& grants) {
  json::value document;
  std::string wrong = parse_object(body, {"grants"}, document);
  if (!wrong.empty()) return wrong;
  const json::value* list = document.get_object().if_contains("grants");
  if (list == nullptr || !list->is_array()) return "the body needs a list \"grants\"";
  if (list->get_array().size() > auth::kGrantsPerUserMax) {
    return "a user may have at most " + std::to_string(auth::kGrantsPerUserMax) + " grants";
  }
  grants.clear();
  for (const json::value& item : list->get_array()) {
    if (wrong.empty()) wrong = take_grant(item, grants.emplace_back());
  }
  return wrong;
}

std::string parse_new_token_body(std::string_view body, uint64_t& ttl_seconds) {
  ttl_seconds = 0;
  if (body.empty()) return {};
  json::value document;
  if (std::string wrong = parse_object(body, {"ttl"}, document); !wrong.empty()) return wrong;
  const json::value* ttl = document.get_object().if_contains("ttl");
  if (ttl == nullptr) return {};
  ttl_seconds = whole_number(*ttl).value_or(0);
  if (ttl_seconds >= 1 && ttl_seconds <= kTokenTtlSecondsMax) return {};
  return "\"ttl\" must be a number of seconds from 1 to " + std::to_string(kTokenTtlSecondsMax);
}

std::string parse_stored_token_body(std::string_view body, auth::Token& token) {
  json::value document;
  std::string wrong = parse_object(body, {"sha256", "created_at", "expires_at"}, document);
  if (!wrong.empty()) return wrong;
  const json::object& object = document.get_object();
  token = {auth::from_hex(string_field(object, "sha256").value_or("")).value_or("")};
  if (token.hash.size() != auth::kHashBytes) {
    return "\"sha256\" must have 64 hexadecimal digits in lower case";
  }
  wrong = take_time(object, "created_at", token.created_ms);
  if (!wrong.empty() || !object.contains("expires_at")) return wrong;
  return take_time(object, "expires_at", token.expires_ms);
}

std::string parse_revocation_body(std::string_view body, std::string& note) {
  if (body.empty()) return {};
  json::value document;
  std::string wrong = parse_object(body, {"note"}, document);
  if (!wrong.empty() || !document.get_object().contains("note")) return wrong;
  const auto text = string_field(document.get_object(), "note");
  if (!text) return "\"note\" must be a string";
  note = *text;
  return {};
}

std::vector<responses::Grant> grants_response(const std::vector<auth::Grant>& grants) {
  std::vector<responses::Grant> list;
  for (const auth::Grant& grant : grants) {
    list.push_back({.role = std::string(auth::name_of(grant.role)),
                    .prefix = responses::unless_empty(grant.prefix)});
    if (grant.scope != auth::Scope::kCluster) list.back().group = auth::group_text(grant);
  }
  return list;
}

responses::User user_response(const auth::User& user) {
  return {user.name, grants_response(user.grants), user.tokens.size(),
          auth::id_text(service::etag_of(user))};
}

responses::Token token_response(const auth::Token& token) {
  responses::Token out{auth::id_text(auth::id_of(token.hash)), time_text(token.created_ms)};
  if (token.expires_ms != 0) out.expires_at = time_text(token.expires_ms);
  return out;
}

}  // namespace multiraft::api
