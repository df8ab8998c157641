#include "backup/access.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "auth/authorizer.h"

namespace multiraft::backup {
namespace {

using Grants = std::vector<auth::Grant>;

bool allows(const Grants& grants, const auth::Grant& grant) {
  return auth::includes(grants, {&grant, 1});
}

/// Adds the widest grant that both allow, if there is one. It has the role, the scope and the
/// prefix of either. The exception is that the roles writer and backup have only reading in common.
void add_overlap(const auth::Grant& a, const auth::Grant& b, Grants& grants) {
  const std::string& prefix = a.prefix.size() > b.prefix.size() ? a.prefix : b.prefix;
  for (const auth::Role role : {a.role, b.role, auth::Role::kReader}) {
    for (const auth::Grant* place : {&a, &b}) {
      const auth::Grant overlap{role, place->scope, place->group, prefix};
      if (auth::validate(overlap) && allows({a}, overlap) && allows({b}, overlap) &&
          !allows(grants, overlap)) {
        grants.push_back(overlap);
      }
    }
  }
}

Grants common_grants(const Grants& saved, const Grants& newer) {
  Grants common = saved;
  std::erase_if(common, [&](const auth::Grant& grant) { return !allows(newer, grant); });
  for (const auth::Grant& grant : saved) {
    if (allows(newer, grant)) continue;
    for (const auth::Grant& other : newer) add_overlap(grant, other, common);
  }
  common.resize(std::min(common.size(), auth::kGrantsPerUserMax));
  return common;
}

bool has_token(const auth::User& user, uint64_t id) {
  return std::ranges::any_of(
      user.tokens, [id](const auth::Token& token) { return auth::id_of(token.hash) == id; });
}

std::vector<std::string_view> split_certificates(std::string_view pem) {
  constexpr std::string_view kBegin = "-----BEGIN CERTIFICATE-----";
  constexpr std::string_view kEnd = "-----END CERTIFICATE-----";
  std::vector<std::string_view> certificates;
  for (size_t begin = pem.find(kBegin); begin != std::string_view::npos; begin = pem.find(kBegin)) {
    const size_t end = pem.find(kEnd, begin);
    if (end == std::string_view::npos) break;
    certificates.push_back(pem.substr(begin, end + kEnd.size() - begin));
    pem.remove_prefix(end + kEnd.size());
  }
  return certificates;
}

std::string without_spaces(std::string_view text) {
  std::string rest(text);
  std::erase_if(rest, [](char c) { return absl::ascii_isspace(static_cast<unsigned char>(c)); });
  return rest;
}

std::string common_certificates(const std::string& saved, const std::string& newer) {
  const std::string trusted = without_spaces(newer);
  std::string common;
  bool has_all = true;
  for (const std::string_view certificate : split_certificates(saved)) {
    if (trusted.find(without_spaces(certificate)) == std::string::npos) {
      has_all = false;
    } else {
      common.append(certificate).append("\n");
    }
  }
  return has_all && (!common.empty() || saved == newer) ? saved : common;
}

std::set<std::string> revoked_keys(const Access& access) {
  std::set<std::string> keys;
  for (const auto* list : {&access.revoked, &access.pending}) {
    for (const registry::Revocation& each : *list) keys.insert(each.fingerprint);
  }
  return keys;
}

}  // namespace

const auth::User* Access::user(const std::string& name) const {
  const auto found = std::ranges::lower_bound(users, name, {}, &auth::User::name);
  return found != users.end() && found->name == name ? &*found : nullptr;
}

Access access_of(const registry::RegistryView& registry) {
  Access access{.revoked = registry.keys()->revoked, .pending = registry.keys()->pending};
  for (const auto& user : registry.users()->users()) access.users.push_back(*user);
  for (const auto& [port, group] : *registry.stores()) {
    access.client_cas[group] = registry.store(group)->settings.client_ca;
  }
  return access;
}

SavedCredentials count_credentials(const Access& access) {
  SavedCredentials count{.users = access.users.size()};
  for (const auto& store : access.client_cas) {
    if (!store.second.empty()) ++count.stores;
  }
  return count;
}

Access without_withdrawn(const Access& saved, const Access& newer) {
  Access kept{.revoked = newer.revoked, .pending = newer.pending, .client_cas = saved.client_cas};
  for (const auth::User& user : saved.users) {
    const auth::User* const later = newer.user(user.name);
    if (later == nullptr) continue;
    auth::User rest{user.name, common_grants(user.grants, later->grants), user.tokens};
    std::erase_if(rest.tokens, [&](const auth::Token& token) {
      return std::ranges::count(later->tokens, token.hash, &auth::Token::hash) == 0;
    });
    kept.users.push_back(std::move(rest));
  }
  // A key that was reinstated since is revoked again, as it was then, as long as there is room.
  std::set<std::string> keys = revoked_keys(newer);
  const auto add = [&keys](const auto& from, auto& to) {
    for (const registry::Revocation& each : from) {
      const bool has_room = keys.size() < registry::KeyTable::kRevocationsMax;
      if (has_room && keys.insert(each.fingerprint).second) to.push_back(each);
    }
  };
  add(saved.revoked, kept.revoked);
  add(saved.pending, kept.pending);
  for (auto& [store, pem] : kept.client_cas) {
    const auto later = newer.client_cas.find(store);
    if (later != newer.client_cas.end()) pem = common_certificates(pem, later->second);
  }
  return kept;
}

std::vector<std::string> list_withdrawn(const Access& saved, const Access& kept, uint64_t now_ms) {
  std::vector<std::string> phrases;
  for (const auth::User& user : saved.users) {
    const auth::User* const rest = kept.user(user.name);
    if (rest == nullptr) {
      phrases.push_back("the user " + user.name);
      continue;
    }
    if (!auth::includes(rest->grants, user.grants)) phrases.push_back("grants of " + user.name);
    for (const auth::Token& token : user.tokens) {
      const uint64_t id = auth::id_of(token.hash);
      if (has_token(*rest, id) || token.has_expired(now_ms)) continue;
      phrases.push_back("the token " + auth::id_text(id) + " of " + user.name);
    }
  }
  for (const auto& [store, pem] : saved.client_cas) {
    if (kept.client_cas.at(store) == pem) continue;
    phrases.push_back("a client CA of store " + to_string(store));
  }
  const std::set<std::string> earlier = revoked_keys(saved);
  for (const std::string& key : revoked_keys(kept)) {
    if (!earlier.contains(key)) phrases.push_back("the certificate " + key);
  }
  return phrases;
}

UserChange plan_user(const auth::User& saved, const auth::User* kept, const PresentUser* present,
                     UserProgress progress) {
  if (present == nullptr) {
    // If an earlier run has restored the user, it has been deleted here since.
    if (kept == nullptr || progress == UserProgress::kDone) return {};
    return {.grants = kept->grants, .added_tokens = kept->tokens};
  }
  UserChange change;
  const auto is_saved = [&saved](uint64_t id) { return has_token(saved, id); };
  for (const uint64_t id : present->token_ids) {
    if (is_saved(id) && (kept == nullptr || !has_token(*kept, id))) {
      change.revoked_tokens.push_back(id);
    }
  }
  change.is_foreign = progress == UserProgress::kNotReached ||
                      !auth::includes(saved.grants, present->grants) ||
                      !std::ranges::all_of(present->token_ids, is_saved);
  if (kept == nullptr) return change.is_foreign ? change : UserChange{.deletes = true};
  if (!auth::includes(kept->grants, present->grants)) {
    // A token must not return with more rights than it had.
    if (change.is_foreign) return change;
    change.grants = common_grants(present->grants, kept->grants);
  }
  const bool is_narrowed_here =
      !change.is_foreign && !auth::includes(present->grants, kept->grants);
  if (progress == UserProgress::kDone || is_narrowed_here) return change;
  for (const auth::Token& token : kept->tokens) {
    if (!present->token_ids.contains(auth::id_of(token.hash))) change.added_tokens.push_back(token);
  }
  return change;
}

}  // namespace multiraft::backup
