#include "cli/restore_texts.h"

#include <algorithm>

#include "backup/agent/times.h"
#include "base/range_groups.h"
#include "base/typed_text.h"
#include "cli/location.h"
#include "cli/session.h"

namespace multiraft::cli {
namespace {

std::string span_text(const std::string& start, const std::string& end) {
  const std::string from = start.empty() ? "" : " from \"" + printable(start) + "\"";
  if (end.empty())
    return start.empty() ? "all keys of the sharded keyspace" : "the keys" + from + " on";
  return "the keys" + from + " before \"" + printable(end) + "\"";
}

}  // namespace

Result<std::string> restore_plan(Session& session, agent::PointSource& source,
                                 const backup::Restorer::Options& options) {
  const backup::Archive& archive = source.archive();
  const std::string route = " of cluster " + to_string(archive.cluster) + " into the cluster at " +
                            session.options().client.endpoints.front();
  const std::string merging = options.permissions.merges
                                  ? " Keys that exist keep their values, and the others are added."
                                  : " The target must be empty.";
  const std::string credentials =
      options.permissions.adds_users ? " The credentials in the backup will work in this cluster."
      : options.permissions.omits_users
          ? " The users, tokens and client CAs in the backup are left out."
          : "";
  if (!options.only_keys && options.only_groups.empty()) {
    return std::to_string(archive.files.size() - 1) + " groups and ranges" + route +
           ", with their placement rules and revoked certificates." + merging + credentials +
           " All keys of the cluster are unavailable until the restore ends. To undo a mistake in "
           "a cluster that is in use, run backup rollback instead.";
  }
  std::string parts;
  if (options.only_keys) parts = span_text(options.only_keys->start, options.only_keys->end);
  for (const GroupId group : options.only_groups) {
    parts += parts.empty() ? "" : ", and ";
    const auto file = std::ranges::find(archive.files, group, &backup::ArchiveFile::group);
    if (!is_range_group(group) || file == archive.files.end()) {
      parts += "all keys of group " + to_string(group);
      continue;
    }
    const Result<KeySpan> keys = source.keys_of(*file);
    if (!keys) return keys.status();
    parts += span_text(keys->start, keys->end);
  }
  return "a part" + route + "." + merging + credentials +
         " These keys are unavailable until the restore ends: " + parts +
         ". Watches on their groups and ranges end. backup rollback restores keys of the sharded "
         "keyspace without making them unavailable.";
}

std::string revival_command(const Arguments& arguments, uint64_t at_ms) {
  std::string command = "multiraftctl backup rollback " + location_words(arguments);
  if (at_ms != 0) command += " --at " + agent::time_text(at_ms);
  if (arguments.has("only")) {
    command += " --start FIRST_KEY --end END_KEY";
  } else {
    command += " --start " + shell_word(arguments.text("start"));
    if (arguments.has("end")) command += " --end " + shell_word(arguments.text("end"));
  }
  return command + " --keep-existing --include-expired --ttl DURATION";
}

}  // namespace multiraft::cli
