// The part of Restorer that brings back users, the hashes of their tokens, and revocations.

#include <absl/strings/numbers.h>
#include <absl/strings/str_join.h>
#include <absl/time/time.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <set>
#include <utility>

#include "backup/answers.h"
#include "backup/restore.h"
#include "base/base64.h"
#include "base/feature.h"
#include "base/returned_rights.h"
#include "client/api/access.h"
#include "client/api/backups.h"
#include "client/api/groups.h"

namespace multiraft::backup {
namespace {

/// A message names no more than so many users or credentials.
constexpr size_t kNamedItemsMax = 20;

boost::json::object user_body(const std::vector<auth::Grant>& given) {
  boost::json::array grants;
  for (const auth::Grant& grant : given) {
    boost::json::object object{{"role", std::string(auth::name_of(grant.role))}};
    if (auth::is_for_keys(grant.role)) {
      object["group"] = auth::group_text(grant);
      object["prefix_base64"] = encode_base64(grant.prefix);
    }
    grants.push_back(std::move(object));
  }
  return {{"grants", std::move(grants)}};
}

boost::json::object token_body(const auth::Token& token) {
  const auto text_of = [](uint64_t unix_ms) {
    return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ",
                            absl::FromUnixMillis(static_cast<int64_t>(unix_ms)),
                            absl::UTCTimeZone());
  };
  boost::json::object body{{"sha256", auth::to_hex(token.hash)},
                           {"created_at", text_of(token.created_ms)}};
  if (token.expires_ms != 0) body["expires_at"] = text_of(token.expires_ms);
  return body;
}

bool is_secure(client::Client& cluster) {
  const auto identity = send(cluster, client_api::get_identity());
  return identity && identity->security != "off";
}

bool is_open(client::Client& cluster) {
  const auto identity = send(cluster, client_api::get_identity());
  return identity && identity->security == "off";
}

/// An unknown role counts as the highest, so that its user is taken for the cluster's own.
auth::Grant listed_grant(const responses::Grant& item) {
  auth::Grant grant{auth::role_named(item.role).value_or(auth::Role::kAdmin)};
  if (!auth::is_for_keys(grant.role)) return grant;
  const std::string group = item.group.value_or("");
  grant.scope = absl::SimpleAtoi(group, &grant.group.value) ? auth::Scope::kGroup
                : group == "sharded"                        ? auth::Scope::kSharded
                                                            : auth::Scope::kAll;
  grant.prefix = item.prefix.value_or("");
  return grant;
}

Status ask_token_ids(client::Client& cluster, const std::string& user, std::set<uint64_t>& ids) {
  const auto listed = send(cluster, client_api::list_tokens(user));
  if (!listed) return listed.status();
  for (const responses::Token& token : listed->tokens) {
    ids.insert(auth::parse_id(token.id).value_or(0));
  }
  return Status::ok();
}

std::string join_some(std::vector<std::string> items) {
  const size_t count = items.size();
  if (count > kNamedItemsMax) {
    items.resize(kNamedItemsMax);
    items.push_back("and " + std::to_string(count - kNamedItemsMax) + " more");
  }
  return absl::StrJoin(items, ", ");
}

bool has_valid_token(const Access& access, uint64_t now_ms) {
  const auto is_valid = [now_ms](const auth::Token& token) { return !token.has_expired(now_ms); };
  return std::ranges::any_of(access.users, [&is_valid](const auth::User& user) {
    return std::ranges::any_of(user.tokens, is_valid);
  });
}

bool has_client_ca(const Access& access) {
  return std::ranges::any_of(access.client_cas,
                             [](const auto& store) { return !store.second.empty(); });
}

}  // namespace

bool Restorer::restores_users() const {
  return !is_part() && !options_.permissions.omits_users &&
         !has_received_users(journal_.restores(), source_.cluster);
}

SavedCredentials Restorer::credentials_to_confirm() const {
  const bool is_current = options_.source->knows_later_access();
  if (is_current && origin_.cluster == history_.cluster) return {};
  return count_credentials(access_);
}

Status Restorer::check_user_flags() const {
  const registry::RestorePosition first_user{file_numbers_.size(), 0};
  if (options_.permissions.omits_users && first_user < resumed_at_) {
    return {StatusCode::kConflict,
            "an earlier run of this restore has already added users. Finish it with " +
                std::string(options_.user_flags.add) +
                ", and then remove them with multiraftctl user remove"};
  }
  const bool has_store_ca = std::ranges::any_of(
      stores_, [](const auto& store) { return !store.second.client_ca.empty(); });
  if (!options_.permissions.adds_users || restores_users() || has_store_ca || is_resumed()) {
    return Status::ok();
  }
  return {
      StatusCode::kConflict,
      std::string(is_part() ? "a partial restore has no users"
                            : "an earlier restore has brought or left out the users of that "
                              "cluster, and bringing them now would undo what was decided here") +
          ". Leave out --add-users, and create any missing user with multiraftctl user set"};
}

Status Restorer::plan_access(const registry::RegistryView& former) {
  MR_RETURN_IF_ERROR(check_user_flags());
  // On a secure cluster, a store without a CA accepts no clients.
  if (options_.permissions.omits_users) {
    for (auto& store : stores_) store.second.client_ca.clear();
  }
  saved_access_ = access_of(former);
  if (!restores_users()) saved_access_.users.clear();
  // A store gets the settings in its own file, which may be older than the registry.
  saved_access_.client_cas.clear();
  for (const auto& [store, settings] : stores_)
    saved_access_.client_cas[store] = settings.client_ca;
  access_ = saved_access_;
  // A damaged later registry does not stop a restore that brings back no access.
  const bool has_access = !is_part() || has_client_ca(access_);
  const auto later =
      options_.source->read_later_registries(options_.accepts_older_access || !has_access);
  if (!later) return later.status();
  collect_ports(former);
  for (const registry::RegistryView& view : *later) {
    access_ = without_withdrawn(access_, access_of(view));
    // Clients also know the stores that were created or moved after the restored state.
    collect_ports(view);
  }
  // The cluster would refuse the tokens only after all keys were loaded.
  if (has_valid_token(access_, now_ms()) && is_open(client_)) {
    return {StatusCode::kConflict,
            "the backup has tokens, which a cluster without security does not store. To keep them, "
            "restore into a secure cluster. To leave out the users and their tokens, use " +
                std::string(options_.user_flags.omit)};
  }
  for (auto& [store, settings] : stores_) settings.client_ca = access_.client_cas.at(store);
  // A part needs revocations only for the clients of its stores, and the saved cluster has its own.
  if (is_part() &&
      (!has_client_ca(access_) || relation_of(origin_, history_) == Relation::kSameHistory)) {
    access_.revoked.clear();
    access_.pending.clear();
  }
  return Status::ok();
}

Status Restorer::plan_revocations() {
  revocations_.clear();
  if (access_.revoked.empty() && access_.pending.empty()) return Status::ok();
  const auto listed = send(client_, client_api::list_revocations());
  if (!listed) return listed.status();
  std::set<std::string> present;
  for (const responses::Revocation& each : listed->revocations) {
    present.insert(each.fingerprint);
  }
  for (const responses::NodeCertificate& node : listed->nodes) {
    const std::string key = node.fingerprint.value.value_or("");
    if (std::ranges::count(access_.revoked, key, &registry::Revocation::fingerprint) > 0) {
      return {StatusCode::kConflict,
              "node " + std::to_string(node.id) + " uses the key " + key +
                  ", which the saved cluster has revoked. Nothing was changed. Give the node a new "
                  "key and certificate, and run the command again"};
    }
    // The saved cluster would have dropped a pending key too, had it known that a member uses it.
    present.insert(key);
  }
  for (const auto* list : {&access_.revoked, &access_.pending}) {
    for (const registry::Revocation& each : *list) {
      if (!present.contains(each.fingerprint)) revocations_.push_back(each);
    }
  }
  return Status::ok();
}

void Restorer::announce_access() {
  if (!is_part() && !restores_users() && !options_.permissions.omits_users) {
    options_.warn(
        "users and tokens stay as they are, because an earlier restore has brought or left out "
        "those of that cluster");
  }
  if (is_part() && !revocations_.empty()) {
    options_.warn("the revoked certificates of the backup (" + std::to_string(revocations_.size()) +
                  ") are revoked here too, so that the restored stores refuse them");
  }
  std::vector<std::string> withdrawn = list_withdrawn(saved_access_, access_, now_ms());
  if (!withdrawn.empty()) {
    options_.warn("this access was withdrawn after the restored state, and does not come back: " +
                  join_some(std::move(withdrawn)));
  }
  if (!access_.users.empty() || has_client_ca(access_) || (!is_part() && is_secure(client_))) {
    options_.warn(
        "the backup cannot know what happened after its newest copy of the users, which backup "
        "inspect shows. So " +
        returned_rights_warning("since then"));
  }
}

Status Restorer::restore_revocations() {
  for (const registry::Revocation& each : revocations_) {
    const Status revoked = apply(
        client_api::revoke_certificate(each.fingerprint, boost::json::object{{"note", each.note}})
            .request);
    if (!revoked) {
      return {revoked.code(),
              "cannot revoke the key " + each.fingerprint + " again: " + revoked.message()};
    }
  }
  return Status::ok();
}

Result<Restorer::PresentUsers> Restorer::ask_users() {
  const auto listed = send(client_, client_api::list_users());
  if (!listed) return listed.status();
  PresentUsers users;
  for (const responses::User& item : listed->users) {
    PresentUser& user = users[item.name];
    user.etag = item.etag;
    for (const responses::Grant& grant : item.grants) {
      user.grants.push_back(listed_grant(grant));
    }
  }
  return users;
}

Status Restorer::drop_orphaned_grants(const registry::RegistryView& former) {
  std::map<GroupId, bool> is_restored;
  std::vector<std::string> dropped;
  for (auth::User& user : access_.users) {
    for (const auth::Grant& grant : user.grants) {
      if (grant.scope != auth::Scope::kGroup || is_restored.contains(grant.group)) continue;
      const Result<GroupKind> kind = ask_group_kind(client_, grant.group);
      if (!kind) return kind.status();
      // If only the cluster has the group, the grant was meant for another one with its number.
      is_restored[grant.group] =
          *kind != GroupKind::kMissing && former.group(grant.group) != nullptr;
    }
    const auto is_orphaned = [&is_restored](const auth::Grant& grant) {
      return grant.scope == auth::Scope::kGroup && !is_restored.at(grant.group);
    };
    if (std::erase_if(user.grants, is_orphaned) > 0) dropped.push_back(user.name);
  }
  if (!dropped.empty()) {
    options_.warn("these users do not get their grants for groups that are not restored: " +
                  join_some(std::move(dropped)));
  }
  return Status::ok();
}

/// The record counts the users as the rows of one more file. It counts those of the saved registry,
/// because only these are the same in each run.
Status Restorer::restore_users(const registry::RegistryView& former) {
  if (saved_access_.users.empty()) return Status::ok();
  MR_RETURN_IF_ERROR(drop_orphaned_grants(former));
  const auto version = ask_cluster_version(client_);
  if (!version) return version.status();
  Result<PresentUsers> users = ask_users();
  if (!users) return users.status();
  std::vector<std::string> foreign;
  for (registry::RestorePosition next{file_numbers_.size(), 0};
       const auth::User& saved : saved_access_.users) {
    options_.progress("restoring the user " + saved.name);
    const auto found = users->find(saved.name);
    PresentUser* const present = found == users->end() ? nullptr : &found->second;
    if (present != nullptr) {
      MR_RETURN_IF_ERROR(ask_token_ids(client_, saved.name, present->token_ids));
    }
    const UserProgress progress = resumed_at_.file < next.file ? UserProgress::kNotReached
                                  : resumed_at_ <= next        ? UserProgress::kMaybeBegun
                                                               : UserProgress::kDone;
    const UserChange change = plan_user(saved, access_.user(saved.name), present, progress);
    if (change.is_foreign) foreign.push_back(saved.name);
    // An admin may change the user after it was listed. Nodes of 0.5.0 refuse these headers.
    std::vector<client::Field> conditions;
    if (has_feature(*version, Feature::kConditionalChanges)) {
      conditions.push_back(present != nullptr ? client::Field{"If-Match", '"' + present->etag + '"'}
                                              : client::Field{"If-None-Match", "*"});
    }
    MR_RETURN_IF_ERROR(change_user(saved.name, change, conditions));
    ++next.row;
    MR_RETURN_IF_ERROR(journal_.advance(next));
  }
  if (!foreign.empty()) {
    options_.warn(
        "these users exist here, so they keep their grants, and get their saved tokens only if "
        "those gain no rights: " +
        join_some(std::move(foreign)));
  }
  return Status::ok();
}

Status Restorer::change_user(const std::string& name, const UserChange& change,
                             const std::vector<client::Field>& conditions) {
  const auto guarded = [&conditions](auto call) {
    call.request.fields = conditions;
    return call.request;
  };
  // A retry of a deletion finds nothing.
  const auto remove = [this](client::Request request) {
    const Status removed = apply(std::move(request));
    return removed.code() == StatusCode::kNotFound ? Status::ok() : removed;
  };
  if (change.deletes) return remove(guarded(client_api::delete_user(name)));
  // This comes first, because the ETag also covers the tokens.
  if (change.grants) {
    MR_RETURN_IF_ERROR(apply(guarded(client_api::put_user(name, user_body(*change.grants)))));
  }
  for (const uint64_t id : change.revoked_tokens) {
    MR_RETURN_IF_ERROR(remove(client_api::revoke_token(name, auth::id_text(id)).request));
  }
  for (const auth::Token& token : change.added_tokens) {
    if (token.has_expired(now_ms())) continue;
    const std::string id = auth::id_text(auth::id_of(token.hash));
    MR_RETURN_IF_ERROR(apply(client_api::restore_token(name, id, token_body(token)).request));
  }
  return Status::ok();
}

}  // namespace multiraft::backup
