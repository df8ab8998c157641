#pragma once
// The users of a cluster, by name and by token.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "auth/grant.h"
#include "auth/token.h"
#include "base/field_codec.h"
#include "multiraft/status.h"

namespace multiraft::auth {

// Every node has all users in memory, and a new group 0 gets them in a single log entry.
inline constexpr size_t kUsersMax = 1'000;
inline constexpr size_t kNameBytesMax = 64;
inline constexpr size_t kGrantsPerUserMax = 64;
inline constexpr size_t kGrantsMax = 10'000;
inline constexpr size_t kTokensPerUserMax = 100;
inline constexpr size_t kTokensMax = 10'000;

/// The built-in user. It is in no table, so that it works without group 0.
inline constexpr std::string_view kAdminName = "admin";

struct User {
  std::string name;
  std::vector<Grant> grants = {};
  std::vector<Token> tokens = {};  ///< Oldest first.

  static constexpr size_t kEncodedBytesMin = 12;
  friend bool operator==(const User&, const User&) = default;
};

template <class Io, MaybeConst<User> T>
void fields(Io& io, T& user) {
  io(user.name, user.grants, user.tokens);
}

/// kInvalidArgument says why no stored user can have this name. It does not repeat the name.
Status validate_name(std::string_view name);

/// A copy shares the records of its users, which never change. A const table is thread-safe.
class UserTable {
 public:
  using Users = std::vector<std::shared_ptr<const User>>;

  const Users& users() const { return users_; }  ///< Sorted by name.
  size_t token_count() const { return tokens_.size(); }
  /// Null if there is no such user.
  std::shared_ptr<const User> find(std::string_view name) const;
  /// Null if no token has this hash, or if it has expired.
  std::shared_ptr<const User> owner_of(std::string_view hash, uint64_t now_ms) const;

  /// Adds a user, or replaces the one with this name. An error changes nothing. kInvalidArgument:
  /// wrong in any table; kConflict: beyond a limit, or the id of a token is in use.
  Status put(User user);
  /// False if there is no such user.
  bool erase(std::string_view name);

 private:
  using TokenIndex = std::vector<std::pair<uint64_t, const User*>>;  ///< Sorted by id.

  Users::const_iterator position(std::string_view name) const;
  const User* user_of(uint64_t token_id) const;
  /// `former`: the record that `user` replaces, or null.
  Status check_space(const User& user, const User* former) const;

  Users users_;
  TokenIndex tokens_;
  size_t grant_count_ = 0;
};

}  // namespace multiraft::auth
