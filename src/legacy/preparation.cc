#include "legacy/preparation.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "base/range_groups.h"
#include "host/snapshot/snapshot_file.h"
#include "legacy/old_log.h"
#include "legacy/old_registry.h"
#include "legacy/old_states.h"
#include "legacy/old_tables.h"
#include "log/log_filler.h"
#include "raft/entry_checksum.h"

namespace multiraft::legacy {
namespace {

/// The log of a group's first members begins here, with an empty state.
constexpr LogIndex kFoundingIndex{1};

std::string engine_name(bool is_memory) { return is_memory ? "memory" : "rocksdb"; }

Status check_group_number(GroupId group) {
  if (!is_range_group(group)) return Status::ok();
  return {StatusCode::kUnsupported,
          "there is a group " + to_string(group) +
              ", but numbers from 2^62 on now belong to the ranges of the sharded keyspace: copy "
              "the keys to a new cluster, into a group with a lower number"};
}

/// Gives the new log the group with all its entries. `registry` translates the commands of group 0,
/// and is null for other groups.
Status copy_group(GroupId id, OldLog& from, log::LogFiller& to, OldRegistry* registry) {
  const OldGroup& group = from.groups().at(id);
  MR_RETURN_IF_ERROR(to.create(id, group.replica, *group.log_start, group.hard_state,
                               group.announced ? &*group.announced : nullptr));
  for (LogIndex index(group.first); index <= group.last_index(); index = index + 1) {
    Result<raft::Entry> entry = from.entry(id, index);
    if (!entry) return entry.status();
    if (registry != nullptr && entry->type == raft::EntryType::kNormal) {
      entry->data = SharedBytes::copy_of(registry->translate(entry->data.view(), index));
    }
    raft::seal(raft::group_checksum_seed(id), *entry);
    MR_RETURN_IF_ERROR(to.append(id, *entry));
  }
  return Status::ok();
}

class Preparation {
 public:
  Preparation(env::Environment& env, const MigrationOptions& options)
      : env_(env),
        fs_(env.file_system()),
        options_(options),
        logs_(options.state_dir + "/log"),
        states_(options.state_dir + "/snap") {}

  Status run();
  /// Removes what an earlier attempt has written: the old program may have run since.
  Status discard();

 private:
  Status read_tables();
  Status convert_log(const std::string& directory, env::Executor& owner);
  Status convert_registry(OldLog& from, log::LogFiller& to);
  Status convert_group(GroupId id, OldLog& from, log::LogFiller& to);
  Result<std::optional<OldStateFile>> open_state(GroupId id);
  Result<std::unique_ptr<host::SnapshotFileWriter>> create_state(GroupId id, const OldGroup& group,
                                                                 const raft::Snapshot& position);
  Result<LogIndex> convert_keys(GroupId id, const OldGroup& group);
  Status check_state(GroupId id, const OldGroup& group, LogIndex applied) const;

  env::Environment& env_;
  env::FileSystem& fs_;
  const MigrationOptions& options_;
  const std::string logs_;
  const std::string states_;
  bool has_tables_ = false;
  std::map<GroupId, LogIndex> applied_in_tables_;
};

Status Preparation::discard() {
  for (const std::string& directory : {logs_, states_}) {
    const auto names = names_in(fs_, directory);
    if (!names) return names.status();
    for (const std::string& name : *names) {
      if (directory == logs_ ? name.ends_with(kNewLogSuffix) : is_new_state(name)) {
        MR_RETURN_IF_ERROR(fs_.remove_all(directory + "/" + name));
      }
    }
    if (!names->empty()) MR_RETURN_IF_ERROR(fs_.sync_directory(directory));
  }
  return Status::ok();
}

Status Preparation::run() {
  MR_RETURN_IF_ERROR(discard());
  MR_RETURN_IF_ERROR(read_tables());
  const auto names = names_in(fs_, logs_);
  if (!names) return names.status();
  const std::unique_ptr<env::Executor> owner = env_.start_executor("migration");
  Status status;
  for (const std::string& name : *names) {
    if (!status || name.find_first_not_of("0123456789") != std::string::npos) continue;
    owner->run_and_wait([&] { status = convert_log(logs_ + "/" + name, *owner); });
  }
  owner->stop();
  MR_RETURN_IF_ERROR(status);
  return fs_.write_file_atomically(options_.state_dir + "/engine",
                                   engine_name(options_.memory_engine) + "\n");
}

Status Preparation::read_tables() {
  const OldTables tables{options_.kv_directory, options_.rocks_env};
  const Result<bool> exist = tables.exist();
  if (!exist) return exist.status();
  has_tables_ = *exist;
  if (!has_tables_ || options_.memory_engine) return Status::ok();
  auto indexes = tables.applied_indexes();
  if (!indexes) return indexes.status();
  applied_in_tables_ = std::move(*indexes);
  return Status::ok();
}

Status Preparation::convert_log(const std::string& directory, env::Executor& owner) {
  Result<OldLog> from = OldLog::read(fs_, directory);
  if (!from) return from.status();
  log::LogFiller to(env_, owner, directory + std::string(kNewLogSuffix), options_.segment_bytes);
  MR_RETURN_IF_ERROR(to.open());
  for (const auto& [id, group] : from->groups()) {
    MR_RETURN_IF_ERROR(id ? convert_group(id, *from, to) : convert_registry(*from, to));
  }
  return to.sync();
}

/// Each entry is translated from the state before it. So the log must begin at the saved state.
Status Preparation::convert_registry(OldLog& from, log::LogFiller& to) {
  const GroupId id;
  OldGroup& group = from.groups().at(id);
  auto saved = open_state(id);
  if (!saved) return saved.status();
  MR_RETURN_IF_ERROR(check_state(id, group, *saved ? (*saved)->position().index : LogIndex()));
  Result<OldRegistry> registry = OldRegistry();
  if (*saved) {
    std::string snapshot;
    for (Result<std::string> chunk = (*saved)->next(); !chunk || !chunk->empty();
         chunk = (*saved)->next()) {
      if (!chunk) return chunk.status();
      snapshot += *chunk;
    }
    registry = OldRegistry::read(snapshot);
    if (!registry) return registry.status();
    const raft::Snapshot& position = (*saved)->position();
    auto file = create_state(id, group, position);
    if (!file) return file.status();
    snapshot = registry->snapshot();
    for (size_t at = 0; at < snapshot.size(); at += limits::kSnapshotChunkBytes) {
      MR_RETURN_IF_ERROR((*file)->append(snapshot.substr(at, limits::kSnapshotChunkBytes)));
    }
    MR_RETURN_IF_ERROR((*file)->finish());
    // Without the entry, the state came as a snapshot, and the node ended before its log knew.
    group.has(position) ? group.compact(position) : group.reset(position);
  }
  MR_RETURN_IF_ERROR(copy_group(id, from, to, &*registry));
  return check_group_number(registry->highest_group());
}

/// Commands for keys and changes of members have kept their bytes and their meaning.
Status Preparation::convert_group(GroupId id, OldLog& from, log::LogFiller& to) {
  MR_RETURN_IF_ERROR(check_group_number(id));
  const OldGroup& group = from.groups().at(id);
  if (!options_.memory_engine && !has_tables_) {
    return {StatusCode::kInvalidArgument,
            options_.kv_directory +
                " is missing. If the node ran with -engine=memory, pass that flag again"};
  }
  const Result<LogIndex> applied =
      options_.memory_engine ? convert_keys(id, group) : Result<LogIndex>(applied_in_tables_[id]);
  if (!applied) return applied.status();
  MR_RETURN_IF_ERROR(check_state(id, group, *applied));
  return copy_group(id, from, to, nullptr);
}

Result<std::optional<OldStateFile>> Preparation::open_state(GroupId id) {
  const std::string path = states_ + "/state-" + to_string(id);
  const Result<bool> exists = fs_.exists(path);
  if (!exists) return exists.status();
  if (!*exists) return std::optional<OldStateFile>();
  Result<OldStateFile> file = OldStateFile::open(fs_, path, id);
  if (!file) return file.status();
  return std::optional(std::move(*file));
}

Result<std::unique_ptr<host::SnapshotFileWriter>> Preparation::create_state(
    GroupId id, const OldGroup& group, const raft::Snapshot& position) {
  const std::string path = states_ + "/state-" + to_string(id) + "-" + to_string(group.replica);
  return host::SnapshotFileWriter::create(fs_, path, {id, group.replica, position});
}

/// Returns the index of the saved state; 0 if there is none.
Result<LogIndex> Preparation::convert_keys(GroupId id, const OldGroup& group) {
  auto saved = open_state(id);
  if (!saved) return saved.status();
  if (!*saved) return LogIndex();
  const raft::Snapshot& position = (*saved)->position();
  auto file = create_state(id, group, position);
  if (!file) return file.status();
  const Status malformed(StatusCode::kCorruption,
                         states_ + "/state-" + to_string(id) + ": its keys are malformed");
  KeysTranslator keys(position.index, position.term);
  for (Result<std::string> chunk = (*saved)->next(); !chunk || !chunk->empty();
       chunk = (*saved)->next()) {
    if (!chunk) return chunk.status();
    const Result<std::string> translated = keys.translate(*chunk);
    if (!translated) return malformed;
    MR_RETURN_IF_ERROR((*file)->append(*translated));
  }
  if (!keys.is_complete()) return malformed;
  MR_RETURN_IF_ERROR((*file)->finish());
  return position.index;
}

/// The node would refuse such a state at its start, but by then there is no way back.
Status Preparation::check_state(GroupId id, const OldGroup& group, LogIndex applied) const {
  const LogIndex start = group.log_start->index;
  const bool fits = (applied >= start && applied <= group.last_index()) ||
                    (!applied && start == kFoundingIndex) ||
                    (group.announced && group.announced->index == applied);
  if (fits) return Status::ok();
  std::string why = "group " + to_string(id) + ": its state is at index " + to_string(applied) +
                    ", but its log holds the entries " + std::to_string(group.first) + ".." +
                    to_string(group.last_index());
  if (!id || applied || !has_tables_) return {StatusCode::kCorruption, std::move(why)};
  return {StatusCode::kConflict,
          why + ". If the node ran with -engine=" + engine_name(!options_.memory_engine) +
              ", pass that flag again"};
}

}  // namespace

Status prepare(env::Environment& env, const MigrationOptions& options) {
  Preparation preparation(env, options);
  const Status prepared = preparation.run();
  if (!prepared) (void)preparation.discard();  // Only frees space: the next attempt does it too.
  return prepared;
}

bool is_new_state(std::string_view name) {
  return name.starts_with("state-") && std::count(name.begin(), name.end(), '-') == 2;
}

Result<std::vector<std::string>> names_in(env::FileSystem& fs, const std::string& directory) {
  const Result<bool> exists = fs.exists(directory);
  if (!exists) return exists.status();
  if (!*exists) return std::vector<std::string>();
  auto names = fs.list(directory);
  if (names) std::sort(names->begin(), names->end());
  return names;
}

}  // namespace multiraft::legacy
