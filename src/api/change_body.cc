#include "api/change_body.h"

#include <boost/json/value.hpp>
#include <limits>
#include <optional>
#include <utility>

#include "api/json_document.h"
#include "api/text.h"
#include "base/limits.h"

namespace multiraft::api {
namespace {

namespace json = boost::json;

constexpr size_t kGroupsPerRequestMax = 10'000;

std::string take_id(const json::value& value, uint64_t max, uint64_t& id) {
  id = whole_number(value).value_or(0);
  return id >= 1 && id <= max ? std::string() : "is not a number from 1 to " + std::to_string(max);
}

std::string take_role(const json::value& value, service::Place& place) {
  const std::string_view type = value.is_string() ? std::string_view(value.get_string()) : "";
  if (type != "voter" && type != "learner") return "\"type\" must be \"voter\" or \"learner\"";
  place = type == "voter" ? service::Place::kVoter : service::Place::kLearner;
  return {};
}

std::string take_member(const json::value& value, service::MemberPlace& member) {
  member.place = service::Place::kVoter;
  if (!value.is_object()) {
    const std::string wrong = take_id(value, limits::kNodeIdMax, member.node.value);
    return wrong.empty() ? wrong : "a member " + wrong;
  }
  for (const auto& field : value.get_object()) {
    std::string wrong;
    if (field.key() == "id") {
      wrong = take_id(field.value(), limits::kNodeIdMax, member.node.value);
      if (!wrong.empty()) wrong = "the \"id\" of a member " + wrong;
    } else if (field.key() == "type") {
      wrong = take_role(field.value(), member.place);
    } else {
      wrong = "a member has the unknown field " + quoted_name(field.key());
    }
    if (!wrong.empty()) return wrong;
  }
  return member.node ? std::string() : "a member has no \"id\"";
}

std::string take_members(const json::value& value, std::vector<service::MemberPlace>& members) {
  if (!value.is_array() || value.get_array().empty())
    return "the members must be a non-empty list of nodes";
  if (value.get_array().size() > limits::kGroupMembersMax) {
    return "a group has at most " + std::to_string(limits::kGroupMembersMax) + " members";
  }
  members.clear();
  for (const json::value& element : value.get_array()) {
    service::MemberPlace member;
    if (std::string wrong = take_member(element, member); !wrong.empty()) return wrong;
    members.push_back(member);
  }
  return {};
}

template <class Number>
std::string take_setting(const json::key_value_pair& field, std::optional<Number>& setting) {
  const std::optional<uint64_t> number = whole_number(field.value());
  if (!number) return quoted_name(field.key()) + " is not a whole number of 0 or more";
  if (*number > std::numeric_limits<Number>::max())
    return quoted_name(field.key()) + " is too large";
  setting = static_cast<Number>(*number);
  return {};
}

/// A number that does not fit the field is beyond the limit too, so fault_of() names the largest
/// one.
std::string take_limit(const json::key_value_pair& field, std::optional<uint32_t>& limit) {
  std::optional<uint64_t> number;
  std::string wrong = take_setting(field, number);
  if (number) limit = static_cast<uint32_t>(std::min<uint64_t>(*number, UINT32_MAX));
  return wrong;
}

std::string take_bool(const json::key_value_pair& field, bool& flag) {
  if (!field.value().is_bool()) return quoted_name(field.key()) + " is neither true nor false";
  flag = field.value().get_bool();
  return {};
}

std::string take_snapshot_format(const json::value& value, service::StoreChange& change) {
  for (const auto format :
       {registry::SnapshotFormat::kEtcd, registry::SnapshotFormat::kMultiraft}) {
    if (!value.is_string() || value.get_string() != format_name(format)) continue;
    change.snapshot_format = format;
    return {};
  }
  return R"("snapshot_format" must be "etcd" or "multiraft")";
}

/// The fields of "etcd", as they were given.
struct StoreFields {
  service::StoreChange change;
  std::optional<uint64_t> first_revision;
  std::optional<bool> restoring;
};

std::string take_store_field(const json::key_value_pair& field, StoreFields& store) {
  const std::string_view name = field.key();
  if (name == "port") return take_setting(field, store.change.port);
  if (name == "quota_bytes") return take_setting(field, store.change.quota_bytes);
  if (name == "compact_after_s") return take_setting(field, store.change.compact_after_s);
  if (name == "progress_s") return take_setting(field, store.change.progress_s);
  if (name == "requests_per_s") return take_setting(field, store.change.requests_per_s);
  if (name == "max_txn_ops") return take_limit(field, store.change.max_txn_ops);
  if (name == "max_request_bytes") return take_limit(field, store.change.max_request_bytes);
  if (name == "first_revision") return take_setting(field, store.first_revision);
  if (name == "snapshot_format") return take_snapshot_format(field.value(), store.change);
  if (name == "restoring") return take_bool(field, store.restoring.emplace());
  if (name != "client_ca") return "\"etcd\" has the unknown field " + quoted_name(name);
  if (!field.value().is_string()) return "\"client_ca\" is not a string";
  store.change.client_ca = std::string(field.value().get_string());
  return {};
}

std::string take_store_fields(const json::value& value, StoreFields& store) {
  if (!value.is_object()) return "\"etcd\" must be an object, such as {\"port\":2379}";
  for (const auto& field : value.get_object()) {
    if (std::string wrong = take_store_field(field, store); !wrong.empty()) return wrong;
  }
  return {};
}

std::string take_store(const json::value& value, service::NewGroup& group) {
  StoreFields given;
  if (std::string wrong = take_store_fields(value, given); !wrong.empty()) return wrong;
  if (!given.change.port) return "\"etcd\" has no \"port\"";
  group.snapshot_format = given.change.snapshot_format;
  service::StoreRecord& store = group.store.emplace();
  given.change.apply_to(store.settings);
  store.settings.first_revision = given.first_revision.value_or(store.settings.first_revision);
  store.restoring = given.restoring.value_or(false);
  return fault_of(store.settings);
}

std::string take_group(const json::value& value, service::NewGroup& group) {
  if (!value.is_object()) return "a group must be an object with \"id\" and \"members\"";
  for (const auto& field : value.get_object()) {
    std::string wrong;
    if (field.key() == "id") {
      wrong = take_id(field.value(), UINT64_MAX, group.group.value);
      if (!wrong.empty()) wrong = "the \"id\" of a group " + wrong;
    } else if (field.key() == "members") {
      wrong = take_members(field.value(), group.members);
    } else if (field.key() == "etcd") {
      wrong = take_store(field.value(), group);
    } else if (field.key() == "target_voters") {
      std::optional<uint32_t> target;
      wrong = take_setting(field, target);
      group.target_voters = target.value_or(0);
    } else {
      wrong = "a group has the unknown field " + quoted_name(field.key());
    }
    if (!wrong.empty()) return wrong;
  }
  const bool is_left_to_cluster =
      !value.get_object().contains("members") && (group.store || group.target_voters != 0);
  return group.members.empty() && !is_left_to_cluster ? "a group has no \"members\"" : "";
}

std::string take_recovery_field(const json::key_value_pair& field,
                                service::RecoveryRequest& request) {
  if (field.key() == "dry_run") return take_bool(field, request.dry_run);
  if (field.key() == "resume") return take_bool(field, request.resume);
  if (field.key() == "remove_lost") return take_bool(field, request.remove_lost);
  if (field.key() != "lost") return "the unknown field " + quoted_name(field.key());
  if (!field.value().is_array()) return "\"lost\" is not a list of nodes";
  for (const json::value& node : field.value().get_array()) {
    const std::string wrong = take_id(node, limits::kNodeIdMax, request.lost.emplace_back().value);
    if (!wrong.empty()) return "a node of \"lost\" " + wrong;
  }
  return {};
}

}  // namespace

std::string parse_new_groups_body(std::string_view text, NewGroupsBody& out) {
  json::value document;
  if (std::string wrong = parse_document(text, document); !wrong.empty()) return wrong;
  out.is_list = document.is_array();
  out.groups.clear();
  if (!out.is_list) return take_group(document, out.groups.emplace_back());
  if (document.get_array().empty()) return "the list of groups is empty";
  if (document.get_array().size() > kGroupsPerRequestMax) {
    return "one request can create at most " + std::to_string(kGroupsPerRequestMax) + " groups";
  }
  for (const json::value& element : document.get_array()) {
    std::string wrong = take_group(element, out.groups.emplace_back());
    if (!wrong.empty()) return "group " + std::to_string(out.groups.size()) + ": " + wrong;
  }
  return {};
}

std::string parse_store_change_body(std::string_view text, service::StoreChange& change) {
  json::value document;
  if (std::string wrong = parse_document(text, document); !wrong.empty()) return wrong;
  const json::object* body = document.if_object();
  if (body == nullptr || body->size() != 1 || !body->contains("etcd")) {
    return "the body must be like {\"etcd\":{\"quota_bytes\":1000000}}";
  }
  StoreFields given;
  if (std::string wrong = take_store_fields(body->at("etcd"), given); !wrong.empty()) return wrong;
  if (given.first_revision) return "\"first_revision\" cannot be changed";
  if (given.restoring.value_or(false)) return "only a new store can be restored";
  change = std::move(given.change);
  change.ends_restoration = given.restoring.has_value();
  return {};
}

std::string parse_members_body(std::string_view text, std::vector<service::MemberPlace>& members) {
  json::value document;
  if (std::string wrong = parse_document(text, document); !wrong.empty()) return wrong;
  return take_members(document, members);
}

std::string parse_recovery_body(std::string_view text, service::RecoveryRequest& request) {
  json::value document;
  if (std::string wrong = parse_document(text, document); !wrong.empty()) return wrong;
  if (!document.is_object()) return "the body is not a JSON object";
  for (const auto& field : document.get_object()) {
    if (std::string wrong = take_recovery_field(field, request); !wrong.empty()) return wrong;
  }
  return document.get_object().contains("lost") ? "" : "the field \"lost\" is missing";
}

std::string parse_rebuild_body(std::string_view text, bool& dry_run) {
  if (text.empty()) return {};
  json::value document;
  if (std::string wrong = parse_document(text, document); !wrong.empty()) return wrong;
  if (!document.is_object()) return "the body is not a JSON object";
  for (const auto& field : document.get_object()) {
    if (field.key() != "dry_run") return "the unknown field " + quoted_name(field.key());
    if (std::string wrong = take_bool(field, dry_run); !wrong.empty()) return wrong;
  }
  return {};
}

std::string parse_role_body(std::string_view text, service::Place& place) {
  json::value document;
  if (std::string wrong = parse_document(text, document); !wrong.empty()) return wrong;
  if (!document.is_object()) return "the body is not a JSON object";
  for (const auto& field : document.get_object()) {
    if (field.key() != "type") return "the unknown field " + quoted_name(field.key());
    return take_role(field.value(), place);
  }
  return "the field \"type\" is missing";
}

}  // namespace multiraft::api
