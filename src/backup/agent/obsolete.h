#pragma once
// Decides which directories of a continuous backup no restore point needs any more.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "backup/agent/catalog.h"

namespace multiraft::agent {

struct Obsolete {
  enum class Kind : uint8_t {
    kChain,      ///< A base or a segment. Remove it only after those before it.
    kGroups,     ///< Copies of groups that later ones have replaced.
    kInterim,    ///< A set between two regular ones. Any restore that holds a point may need it.
    kUnfinished  ///< An archive without a MANIFEST, which an agent may still be saving.
  };

  std::string directory;
  bool is_archive = false;
  std::string marker{};  ///< A file that says that the archive should exist; or empty.
  Kind kind = Kind::kChain;
  bool is_complete_base = false;
  friend bool operator==(const Obsolete&, const Obsolete&) = default;
};

/// The first restore point of each segment that has one, in the order of the segments.
std::vector<Point> first_restore_points(const Catalog& catalog);

/// The oldest segment that is needed to restore any moment of the `keep_ms` before the newest
/// restore point, or before `now_ms` if that is earlier. The times of points may be wrong, so
/// `is_old` must confirm that a point is from before that period. It is asked about the first
/// restore point and the last point of a segment. The result is RunId() if all are needed.
RunId oldest_needed_segment(const Catalog& catalog, uint64_t now_ms, uint64_t keep_ms,
                            absl::FunctionRef<bool(const Point&)> is_old);

/// Keeps all that the points of `oldest_segment` and of the later segments need. The entries of
/// each kind are ordered from old to new.
std::vector<Obsolete> find_obsolete(const Catalog& catalog, RunId oldest_segment);
/// About six hours of sets while a group keeps changing. A count needs no trust in any clock.
inline constexpr size_t kInterimSetsKept = 480;
/// The interim sets before the newest `kept`, from old to new. Those stay from which another set or
/// a base takes a group, and those with the last copy of a group that was deleted.
std::vector<Obsolete> find_surplus_sets(const Catalog& catalog, size_t kept = kInterimSetsKept);
/// If it is interrupted, what remains is not taken for a damaged backup. `confirm_turn` fails if
/// another agent has taken over.
Status remove_obsolete(storage::Storage& storage, const Obsolete& obsolete,
                       const std::function<Status()>& confirm_turn = nullptr);

}  // namespace multiraft::agent
