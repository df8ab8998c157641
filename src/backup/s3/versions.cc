#include "backup/s3/versions.h"

#include <tuple>
#include <utility>

namespace multiraft::s3 {

void VersionChooser::add_page(const std::vector<ObjectVersion>& versions) {
  if (versions.empty()) return;
  std::map<std::string, ObjectVersion> continued;
  for (const ObjectVersion& version : versions) {
    continued.insert(candidates_.extract(version.key));
    if (version.modified_ns > time_ns_) continue;
    // Amazon's times are whole seconds, so ties are common. The versions of a key are listed from
    // the newest to the oldest, but some services list the delete markers separately.
    ObjectVersion& best = continued.try_emplace(version.key, version).first->second;
    if (std::tie(version.modified_ns, version.is_latest) >
        std::tie(best.modified_ns, best.is_latest)) {
      best = version;
    }
  }
  settle_candidates();
  candidates_ = std::move(continued);
}

VersionIds VersionChooser::finish() && {
  settle_candidates();
  return std::move(chosen_);
}

void VersionChooser::settle_candidates() {
  for (const auto& [key, version] : candidates_) {
    if (version.is_delete_marker) continue;
    bytes_ += key.size() + version.id.size() + 4 * sizeof(std::string);
    chosen_.emplace(key, version.id);
  }
}

}  // namespace multiraft::s3
