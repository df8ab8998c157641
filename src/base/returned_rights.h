#pragma once
// The warning of every procedure that continues from an older copy of the registry.

#include <string>

namespace multiraft {

/// `when` completes "withdrawn", as in "after the backup was taken".
inline std::string returned_rights_warning(const std::string& when) {
  return "rights that were withdrawn " + when +
         " may have returned: users, grants, tokens, revoked certificates (also those of removed "
         "nodes) and the former client_ca of a store. Check them with multiraftctl user list, "
         "token list, security revocations and group show, and withdraw them again";
}

}  // namespace multiraft
