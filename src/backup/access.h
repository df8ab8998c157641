#pragma once
// The credentials and rights that a restore brings back. Pure functions.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "auth/user_table.h"
#include "backup/restore_permissions.h"
#include "registry/key_table.h"
#include "registry/view.h"

namespace multiraft::backup {

/// Who may use a cluster and its stores.
struct Access {
  std::vector<auth::User> users = {};  ///< Sorted by name.
  std::vector<registry::Revocation> revoked = {};
  std::vector<registry::Revocation> pending = {};  ///< See registry::KeyTable.
  std::map<GroupId, std::string> client_cas = {};  ///< Of each store, as PEM.

  /// Null if there is no such user.
  const auth::User* user(const std::string& name) const;
  friend bool operator==(const Access&, const Access&) = default;
};

Access access_of(const registry::RegistryView& registry);
SavedCredentials count_credentials(const Access& access);

/// Allows only what both states allow, so it has neither the access that was withdrawn since
/// `saved`, nor the access that was given since. A store that `newer` lacks keeps its CAs, because
/// deleting a store withdraws nobody's trust.
Access without_withdrawn(const Access& saved, const Access& newer);

/// One phrase for each thing that `kept` lacks, such as "the user ann". It leaves out tokens that
/// have expired anyway.
std::vector<std::string> list_withdrawn(const Access& saved, const Access& kept, uint64_t now_ms);

/// A user of the cluster that is being restored.
struct PresentUser {
  std::vector<auth::Grant> grants = {};
  std::set<uint64_t> token_ids = {};
  std::string etag = {};  ///< Empty if the node is too old to report one.
};

/// How far the earlier runs of a restore have come with a user.
enum class UserProgress : uint8_t { kNotReached, kMaybeBegun, kDone };

struct UserChange {
  /// The cluster has a user of its own with this name, which keeps its grants.
  bool is_foreign = false;
  bool deletes = false;
  std::optional<std::vector<auth::Grant>> grants = {};  ///< Setting them creates the user.
  std::vector<uint64_t> revoked_tokens = {};
  std::vector<auth::Token> added_tokens = {};
  friend bool operator==(const UserChange&, const UserChange&) = default;
};

/// What a run does about the user `saved`. `kept` is that user after without_withdrawn(), and
/// `present` is the cluster's user of that name; each is null if there is none. A resumed run takes
/// back what was withdrawn since an earlier run restored it.
UserChange plan_user(const auth::User& saved, const auth::User* kept, const PresentUser* present,
                     UserProgress progress);

}  // namespace multiraft::backup
