#include "legacy/migration.h"

#include <optional>

#include "host/worker/worker_count.h"
#include "legacy/old_node_files.h"
#include "legacy/old_tables.h"
#include "legacy/preparation.h"

namespace multiraft::legacy {
namespace {

/// Empty if there is no such file.
Result<std::string> content_of(env::FileSystem& fs, const std::string& path) {
  const Result<bool> exists = fs.exists(path);
  if (!exists) return exists.status();
  return *exists ? fs.read_file(path) : Result<std::string>(std::string());
}

Status convert_tables(env::FileSystem& fs, const MigrationOptions& options) {
  // The flag may have changed since the preparation.
  const Result<std::string> engine = fs.read_file(options.state_dir + "/engine");
  if (!engine) return engine.status();
  const OldTables tables{options.kv_directory, options.rocks_env};
  const Result<bool> exist = tables.exist();
  if (!exist) return exist.status();
  return *exist && *engine == "rocksdb\n" ? tables.convert() : Status::ok();
}

Status replace_logs(env::FileSystem& fs, const std::string& logs) {
  const auto names = names_in(fs, logs);
  if (!names) return names.status();
  for (const std::string& name : *names) {
    if (!name.ends_with(kNewLogSuffix)) continue;
    const std::string old = logs + "/" + name.substr(0, name.size() - kNewLogSuffix.size());
    MR_RETURN_IF_ERROR(fs.remove_all(old));
    MR_RETURN_IF_ERROR(fs.sync_directory(logs));
    MR_RETURN_IF_ERROR(fs.rename(logs + "/" + name, old));
  }
  // Also if nothing was left to do: a process that was killed may not have synced its renaming.
  return names->empty() ? Status::ok() : fs.sync_directory(logs);
}

Status remove_old_states(env::FileSystem& fs, const std::string& states) {
  const auto names = names_in(fs, states);
  if (!names) return names.status();
  for (const std::string& name : *names) {
    const bool is_old = name.starts_with("state-") || name.starts_with("received-");
    if (is_old && !is_new_state(name)) MR_RETURN_IF_ERROR(fs.remove(states + "/" + name));
  }
  return names->empty() ? Status::ok() : fs.sync_directory(states);
}

Status convert_peers(env::FileSystem& fs, const std::string& path) {
  const Result<std::string> bytes = content_of(fs, path);
  if (!bytes) return bytes.status();
  const auto known = decode_old_peers(*bytes);
  return known ? fs.write_file_atomically(path, state_dir::encode_known_nodes(*known))
               : Status::ok();
}

/// A repair that was interrupted continues from the identity that it has put aside.
Status convert_identities_aside(env::FileSystem& fs, const std::string& state_dir) {
  const auto names = names_in(fs, state_dir);
  if (!names) return names.status();
  for (const std::string& name : *names) {
    if (!name.starts_with("damaged-")) continue;
    const std::string path = state_dir + "/" + name + "/node";
    const Result<std::string> bytes = content_of(fs, path);
    const auto old = bytes ? decode_old_identity(*bytes) : std::nullopt;
    if (!old) continue;
    MR_RETURN_IF_ERROR(fs.write_file_atomically(path, state_dir::encode_facts(old->facts)));
  }
  return Status::ok();
}

/// The second half. Each step may be repeated, and the node file comes last.
Status complete(env::FileSystem& fs, const MigrationOptions& options,
                const state_dir::SavedIdentity& facts) {
  const std::string& directory = options.state_dir;
  // A process that was killed may have left the commit in the page cache.
  MR_RETURN_IF_ERROR(fs.sync_directory(directory));
  if (facts.phase == state_dir::NodePhase::kRemoved) {
    MR_RETURN_IF_ERROR(convert_identities_aside(fs, directory));
  } else {
    // The logs first, because that frees space.
    MR_RETURN_IF_ERROR(replace_logs(fs, directory + "/log"));
    MR_RETURN_IF_ERROR(remove_old_states(fs, directory + "/snap"));
    MR_RETURN_IF_ERROR(convert_tables(fs, options));
  }
  MR_RETURN_IF_ERROR(convert_peers(fs, directory + "/peers"));
  return fs.write_file_atomically(directory + "/node", state_dir::encode_facts(facts));
}

Status not_begun(const std::string& directory, const Status& cause) {
  std::string text = directory + " was not converted, and the earlier release can still use it: " +
                     cause.message();
  if (cause.code() == StatusCode::kCorruption) {
    text +=
        ". If other nodes have its data, run multiraft -init on an empty directory, and start it "
        "there with -join and "
        "-replace_lost_disk";
  } else if (cause.code() == StatusCode::kNoSpace || cause.code() == StatusCode::kIoError) {
    text +=
        ". The conversion needs space for a copy of log/ and snap/; the file `reserve` may be "
        "deleted for that";
  }
  return {cause.code(), text};
}

Status unfinished(const std::string& directory, const Status& cause) {
  return {cause.code(), directory + " is partly converted: " + cause.message() +
                            ". No data is lost: remove the cause and start this binary again"};
}

}  // namespace

Status migrate(env::Environment& env, const MigrationOptions& options) {
  env::FileSystem& fs = env.file_system();
  const std::string& directory = options.state_dir;
  const std::string node_file = directory + "/node";
  // The start of the node reports whatever is wrong with a directory that is not an old one.
  Result<std::string> bytes = content_of(fs, node_file);
  if (!bytes || !decode_old_identity(*bytes)) return Status::ok();
  const auto lock = fs.lock(directory + "/LOCK");
  if (!lock) {
    return {StatusCode::kConflict,
            "state directory " + directory + " cannot be locked: " + lock.status().message()};
  }
  bytes = fs.read_file(node_file);  // Only under the lock does it stay as it is.
  if (!bytes) return bytes.status();
  const std::optional<OldIdentity> old = decode_old_identity(*bytes);
  if (!old) return Status::ok();
  if (old->facts.node != options.node) {
    return {StatusCode::kConflict, node_file + ": this state directory belongs to node " +
                                       to_string(old->facts.node) + ", not to node " +
                                       to_string(options.node)};
  }
  env.event_log().warn("converting the state directory of an earlier release",
                       {{"state_dir", directory}});
  if (!old->is_committed) {
    if (old->facts.needs_its_logs()) {
      if (Status status = host::check_logs_exist_without_advice(fs, directory); !status) {
        return not_begun(directory, status);
      }
    }
    // The replicas of a node that was removed are never opened again.
    if (old->facts.phase != state_dir::NodePhase::kRemoved) {
      if (Status status = prepare(env, options); !status) return not_begun(directory, status);
    }
    const Status committed = fs.write_file_atomically(node_file, committed_identity(*bytes));
    if (!committed) return unfinished(directory, committed);
  }
  if (Status status = complete(fs, options, old->facts); !status) {
    return unfinished(directory, status);
  }
  env.event_log().info("state directory converted", {{"state_dir", directory}});
  return Status::ok();
}

}  // namespace multiraft::legacy
