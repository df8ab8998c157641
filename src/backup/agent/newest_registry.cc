#include "backup/agent/newest_registry.h"

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "backup/agent/catalog.h"
#include "backup/state_reader.h"

namespace multiraft::agent {
namespace {

struct RegistryCopy {
  std::string directory;
  bool must_exist = false;  ///< Otherwise the agent may not have come as far as the registry.
  std::string history{};
};
using RegistryCopies = std::map<RunId, RegistryCopy, std::greater<>>;

RegistryCopies list_registry_copies(const Catalog& catalog) {
  RegistryCopies copies;
  for (const auto& [id, base] : catalog.bases())
    copies[id] = {base_directory(id), base.has_manifest, base.history};
  for (const auto& [id, set] : catalog.group_sets()) {
    copies[id] = {groups_directory(id), set.has_manifest, set.history};
  }
  for (const auto& [id, segment] : catalog.segments()) {
    if (!segment.is_marked_saved || !segment.start || !segment.start->base) continue;
    copies[*segment.start->base] = {base_directory(*segment.start->base), true, segment.history};
  }
  return copies;
}

Result<registry::RegistryView> read_registry_copy(storage::Storage& location,
                                                  const RegistryCopy& copy) {
  backup::StateReader reader;
  MR_RETURN_IF_ERROR(backup::read_stored(*storage::subdirectory(location, copy.directory),
                                         std::string(backup::kRegistryFile), reader));
  return reader.registry();
}

Result<std::vector<registry::RegistryView>> read_listed_registries(storage::Storage& location,
                                                                   const Point& point,
                                                                   bool accepts_older) {
  const Result<Catalog> catalog = Catalog::load(location);
  if (!catalog) return catalog.status();
  std::vector<registry::RegistryView> views;
  const auto segment = catalog->segments().find(point.segment);
  const std::string history = segment == catalog->segments().end() ? "" : segment->second.history;
  // A cluster that was rewound does not know what the point's own history has withdrawn since.
  for (const auto& [id, copy] : list_registry_copies(*catalog)) {
    const bool is_own = history.empty() || copy.history == history;
    if (!views.empty() && !is_own) continue;
    Result<registry::RegistryView> view = read_registry_copy(location, copy);
    if (view) {
      views.push_back(std::move(*view));
      if (is_own) break;
      continue;
    }
    const StatusCode code = view.status().code();
    if (code != StatusCode::kNotFound && code != StatusCode::kCorruption) return view.status();
    if (accepts_older || (code == StatusCode::kNotFound && !copy.must_exist)) continue;
    return Status(
        StatusCode::kCorruption,
        "the newest copy of the users and revocations cannot be read: " + view.status().message() +
            ". An older copy could bring back access that was withdrawn. Repair the file "
            "or save a new base, or add --accept-older-access and check that access "
            "afterwards");
  }
  return views;
}

}  // namespace

Result<std::vector<registry::RegistryView>> read_newest_registries(storage::Storage& location,
                                                                   const Point& point,
                                                                   bool accepts_older) {
  auto views = read_listed_registries(location, point, /*accepts_older=*/false);
  if (views.status().code() != StatusCode::kCorruption) return views;
  // The agent may have replaced the archive, and removed it after it was listed.
  return read_listed_registries(location, point, accepts_older);
}

}  // namespace multiraft::agent
