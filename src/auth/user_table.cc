#include "auth/user_table.h"

#include <algorithm>

namespace multiraft::auth {
namespace {

bool is_letter_or_digit(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

Status beyond_limit(const std::string& who, size_t limit, const std::string& things) {
  return {StatusCode::kConflict, who + " may have at most " + std::to_string(limit) + " " + things +
                                     ": remove some first"};
}

Status validate_user(const User& user) {
  MR_RETURN_IF_ERROR(validate_name(user.name));
  if (user.grants.size() > kGrantsPerUserMax) {
    return {StatusCode::kInvalidArgument,
            "a user may have at most " + std::to_string(kGrantsPerUserMax) + " grants"};
  }
  for (const Grant& grant : user.grants) MR_RETURN_IF_ERROR(validate(grant));
  for (const Token& token : user.tokens) {
    if (token.hash.size() == kHashBytes) continue;
    return {StatusCode::kInvalidArgument, "the hash of a token is not a SHA-256"};
  }
  return Status::ok();
}

}  // namespace

Status validate_name(std::string_view name) {
  if (name == kAdminName) {
    return {StatusCode::kInvalidArgument,
            "the user admin is built in, and its token is the file admin.token: give another user "
            "the role admin"};
  }
  const auto is_allowed = [](char c) {
    return is_letter_or_digit(c) || c == '.' || c == '_' || c == '-' || c == '@';
  };
  if (name.empty() || name.size() > kNameBytesMax || !is_letter_or_digit(name.front()) ||
      !std::all_of(name.begin(), name.end(), is_allowed) ||
      name.find(kTokenPrefix) != std::string_view::npos) {
    return {StatusCode::kInvalidArgument, "the name of a user must have 1 to " +
                                              std::to_string(kNameBytesMax) +
                                              " letters, digits and . _ - @, must begin with a "
                                              "letter or digit, and must not be a token"};
  }
  return Status::ok();
}

UserTable::Users::const_iterator UserTable::position(std::string_view name) const {
  return std::partition_point(users_.begin(), users_.end(),
                              [name](const auto& user) { return user->name < name; });
}

std::shared_ptr<const User> UserTable::find(std::string_view name) const {
  const auto at = position(name);
  return at != users_.end() && (*at)->name == name ? *at : nullptr;
}

const User* UserTable::user_of(uint64_t token_id) const {
  const auto at = std::partition_point(tokens_.begin(), tokens_.end(),
                                       [&](const auto& entry) { return entry.first < token_id; });
  return at != tokens_.end() && at->first == token_id ? at->second : nullptr;
}

std::shared_ptr<const User> UserTable::owner_of(std::string_view hash, uint64_t now_ms) const {
  // The time of these comparisons can only reveal a hash, and that does not lead to its token.
  const User* user = user_of(id_of(hash));
  if (user == nullptr) return nullptr;
  for (const Token& token : user->tokens) {
    if (token.hash == hash && !token.has_expired(now_ms)) return find(user->name);
  }
  return nullptr;
}

Status UserTable::check_space(const User& user, const User* former) const {
  if (former == nullptr && users_.size() >= kUsersMax) {
    return beyond_limit("a cluster", kUsersMax, "users");
  }
  if (grant_count_ - (former ? former->grants.size() : 0) + user.grants.size() > kGrantsMax) {
    return beyond_limit("all users together", kGrantsMax, "grants");
  }
  if (user.tokens.size() > kTokensPerUserMax) {
    return beyond_limit("a user", kTokensPerUserMax, "tokens");
  }
  if (tokens_.size() - (former ? former->tokens.size() : 0) + user.tokens.size() > kTokensMax) {
    return beyond_limit("all users together", kTokensMax, "tokens");
  }
  std::vector<uint64_t> ids;
  for (const Token& token : user.tokens) {
    const uint64_t id = id_of(token.hash);
    const User* owner = user_of(id);
    if ((owner != nullptr && owner != former) || std::count(ids.begin(), ids.end(), id) > 0) {
      return {StatusCode::kConflict, "another token has the id " + id_text(id)};
    }
    ids.push_back(id);
  }
  return Status::ok();
}

Status UserTable::put(User user) {
  MR_RETURN_IF_ERROR(validate_user(user));
  MR_RETURN_IF_ERROR(check_space(user, find(user.name).get()));
  erase(user.name);
  const auto added = std::make_shared<const User>(std::move(user));
  users_.insert(position(added->name), added);
  grant_count_ += added->grants.size();
  const auto others = static_cast<std::ptrdiff_t>(tokens_.size());
  for (const Token& token : added->tokens) tokens_.emplace_back(id_of(token.hash), added.get());
  std::sort(tokens_.begin() + others, tokens_.end());
  std::inplace_merge(tokens_.begin(), tokens_.begin() + others, tokens_.end());
  return Status::ok();
}

bool UserTable::erase(std::string_view name) {
  const std::shared_ptr<const User> user = find(name);
  if (!user) return false;
  grant_count_ -= user->grants.size();
  std::erase_if(tokens_, [&user](const auto& entry) { return entry.second == user.get(); });
  users_.erase(position(name));
  return true;
}

}  // namespace multiraft::auth
