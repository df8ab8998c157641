#pragma once
// Decides which directories of a continuous backup no restore point needs any more.

#include <cstdint>
#include <string>
#include <vector>

#include "continuous/catalog.h"

namespace multiraft::continuous {

struct Obsolete {
  std::string directory;
  bool is_archive = false;
  std::string marker{};  ///< A file that says that the archive should exist; or empty.
  friend bool operator==(const Obsolete&, const Obsolete&) = default;
};

/// Keeps all that is needed to restore any moment of the `keep_ms` before the newest restore point,
/// or before `now_ms` if that is earlier. So a follower that was down for weeks, or a clock that is
/// ahead, cannot delete the history. Remove the result in its order; no archive may be in the
/// course of being saved.
std::vector<Obsolete> find_obsolete(const Catalog& catalog, uint64_t now_ms, uint64_t keep_ms);
/// If it is interrupted, what remains is not taken for a damaged backup.
Status remove_obsolete(storage::Storage& storage, const Obsolete& obsolete);

}  // namespace multiraft::continuous
