#include "backup/agent/identification.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <optional>

#include "backup/agent/catalog.h"
#include "base/crc32c.h"

namespace multiraft::agent {
namespace {

constexpr std::string_view kFollowedPrefix = "backup-";

bool has_begun(const Record& record) {
  return !record.location_id.empty() || record.period.newest_ms != 0;
}

const Record* record_at(const std::vector<Record>& records, const std::string& location) {
  const Record* found = nullptr;
  for (const Record& record : records) {
    if (record.location != location || !record.name.starts_with(kFollowedPrefix)) continue;
    if (found == nullptr || record.period.newest_ms > found->period.newest_ms) found = &record;
  }
  return found;
}

/// For a location without an identity file. Nothing if no segment names a cluster. Change files
/// alone prove nothing: an agent writes them below a mount point that has just been unmounted.
Result<std::optional<Identity>> owner_of(storage::Storage& storage, const storage::Listing& top) {
  if (top.files.empty() && top.directories.empty()) return std::optional<Identity>();
  const Result<bool> is_ours = is_continuous(storage);
  if (!is_ours) return is_ours.status();
  if (!*is_ours) {
    return Status(StatusCode::kAlreadyExists,
                  storage.describe("") + " is not empty, and is no continuous backup: it has \"" +
                      (top.files.empty() ? top.directories : top.files).front() +
                      "\". Choose an empty location");
  }
  const auto segments = load_segments(storage, backup::kFirstEpoch);
  if (!segments) return segments.status();
  std::optional<Identity> owner;
  for (const auto& [id, segment] : *segments) {
    if (!segment.start) continue;
    owner = {segment.start->cluster, "", "", last_history(*segments)};
    break;
  }
  return owner;
}

Status not_expected(storage::Storage& storage, const std::string& finding, const Record& record) {
  return {StatusCode::kConflict,
          storage.describe("") + " " + finding + ", but the cluster expects the files of " +
              record.name +
              " there. Check that the volume is mounted, or that the bucket is the right one. To "
              "give up that backup, run multiraftctl backup forget " +
              record.name};
}

}  // namespace

/// The salt keeps these names apart from those of 0.4.0, which ignore the S3 endpoint.
std::string guess_name(const std::vector<Record>& records, const std::string& location) {
  if (const Record* known = record_at(records, location)) return known->name;
  for (size_t salt = 0;; ++salt) {
    const uint32_t hash = crc32c(absl::StrCat(location, "#", salt));
    std::string name =
        std::string(kFollowedPrefix) + absl::StrCat(absl::Hex(hash, absl::kZeroPad8));
    if (std::ranges::find(records, name, &Record::name) == records.end()) return name;
  }
}

std::vector<Record> backups_besides(std::vector<Record> records, const std::string& name) {
  const auto own = std::ranges::find(records, name, &Record::name);
  if (own != records.end() && has_begun(*own)) return {};
  std::erase_if(records, [](const Record& record) {
    return !record.name.starts_with(kFollowedPrefix) || !has_begun(record);
  });
  return records;
}

Result<Identification> identify(storage::Storage& storage, const std::string& location,
                                ClusterId cluster, const std::vector<Record>& records) {
  // Another agent may be writing the first files, so the identity is read last.
  Result<storage::Listing> top = storage.list("");
  if (!top) return top.status();
  std::erase(top->directories, "lost+found");
  const auto stored = read_identity(storage);
  if (!stored && stored.status().code() != StatusCode::kCorruption) return stored.status();
  const Record* expected = record_at(records, location);
  if (expected != nullptr && !has_begun(*expected)) expected = nullptr;

  Identification found;
  if (stored && *stored) {
    found = {**stored, !(*stored)->id.empty()};
  } else {
    const auto owner = owner_of(storage, *top);
    if (!owner) return owner.status();
    if (!*owner && !stored) return stored.status();
    if (!*owner && expected != nullptr) return not_expected(storage, "holds no backup", *expected);
    found.identity = owner->value_or(Identity{cluster, ""});
    found.identity.name = guess_name(records, location);
    if (expected != nullptr) found.identity.id = expected->location_id;
  }
  const Identity& identity = found.identity;
  if (identity.cluster != cluster) {
    return Status(
        StatusCode::kConflict,
        storage.describe("") + " is the backup of cluster " + to_string(identity.cluster) +
            ", but the endpoints lead to cluster " + to_string(cluster) +
            ". Each cluster needs its own location, and a restored cluster counts as a new one");
  }
  if (expected != nullptr && expected->name != identity.name) {
    return not_expected(storage, "holds " + identity.name, *expected);
  }
  const auto own = std::ranges::find(records, identity.name, &Record::name);
  if (own != records.end() && !own->location_id.empty() && own->location_id != identity.id) {
    return not_expected(storage, "holds another backup of the same name", *own);
  }
  return found;
}

}  // namespace multiraft::agent
