// Commands for users and their tokens.

#include <algorithm>
#include <memory>
#include <utility>

#include "base/feature.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

RegistryOutcome no_such_user() { return not_found("there is no user with this name"); }

auth::User without_expired(auth::User user, uint64_t now_ms) {
  std::erase_if(user.tokens, [=](const auth::Token& token) { return token.has_expired(now_ms); });
  return user;
}

bool is_orphaned(const RegistryView& view, const auth::Grant& grant) {
  return has_feature(view.cluster_version(), Feature::kGrantsEndWithGroups) &&
         grant.scope == auth::Scope::kGroup && !view.group(grant.group);
}

}  // namespace

void Registry::withdraw_orphaned_grants(const RegistryCommand& command) {
  // A new cluster version removes the grants that earlier deletions have left behind.
  if (!std::holds_alternative<DeleteGroup>(command) &&
      !std::holds_alternative<RestoreRegistry>(command) &&
      !std::holds_alternative<RaiseClusterVersion>(command)) {
    return;
  }
  const auto has_no_group = [this](const auth::Grant& grant) { return is_orphaned(*view_, grant); };
  std::shared_ptr<auth::UserTable> users;
  for (const auto& user : view_->users()->users()) {
    if (std::ranges::none_of(user->grants, has_no_group)) continue;
    auth::User rest = *user;
    std::erase_if(rest.grants, has_no_group);
    if (!users) users = std::make_shared<auth::UserTable>(*view_->users());
    // A user that only loses grants always fits.
    (void)users->put(std::move(rest));
  }
  if (users) edit().users_ = std::move(users);
}

RegistryOutcome Registry::store_user(auth::UserTable users, auth::User user) {
  if (const Status status = users.put(std::move(user)); !status) {
    const bool is_invalid = status.code() == StatusCode::kInvalidArgument;
    return is_invalid ? invalid(status.message()) : conflict(status.message());
  }
  edit().users_ = std::make_shared<const auth::UserTable>(std::move(users));
  return done();
}

RegistryOutcome Registry::run(const PutUser& c) {
  if (view_->empty()) return no_cluster();
  for (const auth::Grant& grant : c.grants) {
    if (!auth::validate(grant) || !is_orphaned(*view_, grant)) continue;
    return conflict(group_text(grant.group) +
                    " does not exist, and a grant for it would apply to whichever group gets that "
                    "number: create the group first, or leave the grant out");
  }
  auth::User user{c.name, c.grants};
  if (const auto former = view_->users()->find(c.name)) {
    if (former->grants == c.grants) return nothing_to_do();
    user.tokens = former->tokens;
  }
  return store_user(*view_->users(), std::move(user));
}

RegistryOutcome Registry::run(const DeleteUser& c) {
  auth::UserTable users = *view_->users();
  if (!users.erase(c.name)) return no_such_user();
  edit().users_ = std::make_shared<const auth::UserTable>(std::move(users));
  // Nobody would read them any more, and a later user of this name must not inherit them.
  const auto is_own = [&c](const FeedRecord& feed) {
    return feed.is_created_by_user && feed.user == c.name;
  };
  if (std::ranges::none_of(*view_->feeds(), is_own)) return done();
  FeedTable feeds = *view_->feeds();
  std::erase_if(feeds, is_own);
  return store_feeds(std::move(feeds));
}

RegistryOutcome Registry::run(const AddToken& c) {
  const auto former = view_->users()->find(c.user);
  if (!former) return no_such_user();
  if (std::count(former->tokens.begin(), former->tokens.end(), c.token) > 0) return nothing_to_do();
  const uint64_t now_ms = c.token.created_ms;
  auth::UserTable users = *view_->users();
  if (users.token_count() >= auth::kTokensMax) {
    for (const auto& other : view_->users()->users()) {
      auth::User rest = without_expired(*other, now_ms);
      // A user that only loses tokens always fits.
      if (rest.tokens.size() < other->tokens.size()) (void)users.put(std::move(rest));
    }
  }
  auth::User user = without_expired(*former, now_ms);
  user.tokens.push_back(c.token);
  return store_user(std::move(users), std::move(user));
}

RegistryOutcome Registry::run(const RevokeToken& c) {
  const auto former = view_->users()->find(c.user);
  if (!former) return no_such_user();
  auth::User user = *former;
  const auto is_meant = [&c](const auth::Token& token) { return auth::id_of(token.hash) == c.id; };
  if (std::erase_if(user.tokens, is_meant) == 0) {
    return not_found("user " + c.user + " has no token with this id");
  }
  return store_user(*view_->users(), std::move(user));
}

}  // namespace multiraft::registry
