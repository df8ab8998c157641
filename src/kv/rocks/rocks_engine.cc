#include "kv/rocks/rocks_engine.h"

#include <rocksdb/env.h>
#include <rocksdb/sst_file_manager.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/feature.h"
#include "base/field_codec.h"
#include "base/progress.h"
#include "env/own_thread.h"
#include "kv/range_merge.h"
#include "kv/rocks/idempotency_disk.h"
#include "kv/rocks/own_threads.h"
#include "kv/rocks/rocks_get.h"
#include "kv/rocks/rocks_open.h"
#include "kv/rocks/yielding_jobs.h"

namespace multiraft::kv {
namespace {

constexpr std::string_view kStagingDirectory = "/staging";

/// RocksDB lets every user read its files, which hold all values. This also closes a directory that
/// an earlier version has created.
void make_directory_private(const RocksOptions& options) {
  namespace files = std::filesystem;
  std::error_code error;
  files::permissions(options.directory, files::perms::group_all | files::perms::others_all,
                     files::perm_options::remove, error);
  // Some file systems have no modes, and a simulated directory does not exist on the disk.
  if (!error || error == std::errc::no_such_file_or_directory || !options.on_warning) return;
  options.on_warning("cannot make " + options.directory + " private (" + error.message() +
                     "); restrict access to the state directory yourself");
}

Status open_conflict(GroupId group) {
  return {StatusCode::kConflict, "group " + to_string(group) + " is open"};
}

/// A former state machine of the group has uncommitted effects in its worker's batch.
Status uncommitted(GroupId group) {
  return {StatusCode::kOverloaded,
          "group " + to_string(group) + " has effects that are not committed"};
}

/// When all ranges of a tablet are removed together, their expiry rows stay. So do their indexes of
/// idempotency keys if 0.3.0 removes them. The layout of the preview has neither kind of row.
bool may_outlive_groups(std::string_view key) {
  if (key.size() <= kTabletPrefixBytes) return false;
  const auto space = static_cast<uint8_t>(key[kTabletPrefixBytes - 1]);
  return space == static_cast<uint8_t>(Space::kExpiry) || space == kIndexSpace;
}

}  // namespace

rocksdb::WriteOptions unlogged(bool no_slowdown) {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  options.no_slowdown = no_slowdown;
  return options;
}

uint64_t property_of(rocksdb::DB& db, const std::string& name) {
  uint64_t value = 0;
  return db.GetIntProperty(name, &value) ? value : 0;
}

RocksEngine::RocksEngine(const RocksOptions& options)
    : options_(options),
      listener_(std::make_shared<RocksListener>(options.write_buffer_bytes)),
      own_env_(options.env ? nullptr : make_env_with_own_threads()),
      env_(with_passing_errors(options.env ? *options.env : *own_env_)),
      rocks_options_(make_rocks_options(options, listener_)),
      room_(std::make_shared<CompactionRoom>(env_->GetFileSystem())),
      recovery_fence_(std::make_shared<RecoveryFence>(room_)),
      level0_compactor_(Level0Compactor::add_to(rocks_options_, *listener_)) {
  rocks_options_.env = env_.get();
  rocks_options_.table_properties_collector_factories.push_back(make_tombstone_collector());
  use_yielding_jobs(listener_->pace(), rocks_options_);
  // Monitors the disk space: continues by itself after the disk was full, and does not start
  // compactions that might not fit.
  rocks_options_.sst_file_manager.reset(
      rocksdb::NewSstFileManager(rocks_options_.env, recovery_fence_, rocks_options_.info_log));
  rocks_options_.sst_file_manager->SetCompactionBufferSize(2 * options.table_bytes_target);
}

RocksEngine::~RocksEngine() {
  MR_ASSERT_MSG(open_groups_.empty(), "state machines outlive it");
  level0_compactor_->stop();
  recovery_fence_->close();
}

Status RocksEngine::start() {
  rocksdb::Env& env = *rocks_options_.env;
  const std::string staging = options_.directory + std::string(kStagingDirectory);
  MR_RETURN_IF_ERROR(
      from_rocks(env.CreateDirIfMissing(options_.directory), "create " + options_.directory));
  make_directory_private(options_);
  // Opening starts RocksDB's timer thread, which must not inherit the caller's signal mask.
  rocksdb::Status opened;
  env::start_own_thread("rocksdb", [&] {
    opened = open_rocks(rocks_options_, options_.directory, db_);
  }).reset();
  MR_RETURN_IF_ERROR(from_rocks(opened, "open " + options_.directory));
  level0_compactor_->start(*db_);
  expiry_.emplace(*db_);
  garbage_.emplace(*this, *room_);
  // Only now, because opening took the lock: existing files are from an earlier process.
  MR_RETURN_IF_ERROR(from_rocks(env.CreateDirIfMissing(staging), "create " + staging));
  std::vector<std::string> leftovers;
  MR_RETURN_IF_ERROR(from_rocks(env.GetChildren(staging, &leftovers), "list " + staging));
  for (const std::string& name : leftovers) {
    if (name == "." || name == "..") continue;
    MR_COVERAGE("kv: staged file of a crashed restore removed");
    const std::string path = staging + "/" + name;
    MR_RETURN_IF_ERROR(from_rocks(env.DeleteFile(path), "remove " + path));
  }
  return find_tablets();
}

/// Finds the first unused tablet: after those in positions and those that contain rows. Reading all
/// positions also caches them for the groups that are opened next.
Status RocksEngine::find_tablets() {
  const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(rocksdb::ReadOptions()));
  TabletId last;
  absl::flat_hash_set<TabletId> tablets;
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    if (follows_positions(to_view(it->key()))) break;
    std::optional<StatePosition> position = decode_position(to_view(it->value()));
    if (!group_of_position(to_view(it->key())) || !position) {
      return {StatusCode::kCorruption, "a position in " + options_.directory + " is malformed"};
    }
    last = std::max(last, position->tablet);
    if (position->position.descriptor.frozen) {
      Result<StatePosition> frozen = read_position(it->key().ToString(), rocksdb::ReadOptions());
      if (!frozen) return frozen.status();
      position = std::move(*frozen);
    }
    for (const StatePosition& extent : extents_of(*position)) {
      last = std::max(last, extent.tablet);
      if (!tablets.insert(extent.tablet).second) shared_tablets_.join(extent.tablet);
    }
  }
  if (it->Valid() && !last && !may_outlive_groups(to_view(it->key()))) {
    return {
        StatusCode::kUnsupported,
        options_.directory + " was written by a version of multiraft that this one cannot read"};
  }
  it->SeekToLast();
  if (it->Valid()) last = std::max(last, tablet_of(to_view(it->key())));
  MR_RETURN_IF_ERROR(from_rocks(it->status(), "read " + options_.directory));
  next_tablet_ = last.value + 1;
  return Status::ok();
}

Result<std::unique_ptr<KvStateMachine>> RocksEngine::open_kv(GroupId group) {
  // Before reading the position: no installation can begin for a closed state machine.
  if (const auto former = closed_state(group); former && former->installing) {
    return Status(StatusCode::kConflict,
                  "a snapshot is being installed for group " + to_string(group));
  }
  Result<StatePosition> position = read_position(position_key(group), rocksdb::ReadOptions());
  if (!position) return position.status();
  if (!position->tablet) position->tablet = new_tablet();
  Result<TxnRows> locks = read_txn_rows(*this, *position);
  if (!locks) return locks.status();
  Result<std::optional<IndexHead>> index = read_index_head(*db_, group, *position);
  if (!index) return index.status();
  // The last write for the former state machine must not follow those of the new one.
  index_writes_.await(group);

  const MutexLock lock(mutex_);
  if (open_groups_.contains(group)) return open_conflict(group);
  if (erasing_.contains(group)) {
    return Status(StatusCode::kOverloaded,
                  "the removal of group " + to_string(group) + " is not durable");
  }
  // Everything found at the start is durable, but later writes may not be.
  Durability durability(position->position.index);
  if (const auto it = closed_groups_.find(group); it != closed_groups_.end()) {
    const std::shared_ptr<RocksState> former = it->second;
    const MutexLock former_lock(former->mutex);
    if (former->pending) return uncommitted(group);
    durability = former->durability;
    closed_groups_.erase(it);
  }
  auto state = std::make_shared<RocksState>(*this, group, *position, std::move(durability));
  state->locks->add(std::move(*locks));
  open_groups_[group] = state;
  // The first search will find out when the first key expires.
  if (position->expires) schedule_.expect(group, WallTime(1));
  expiry_->doubt(*position);
  return make_rocks_state_machine(std::move(state), std::move(*index));
}

void RocksEngine::closed(const std::shared_ptr<RocksState>& state) {
  state->closed = true;
  state->locks->close();
  schedule_.forget(state->group);
  if (listeners().changes != nullptr) listeners().changes->closed(state->group);
  if (listeners().stores != nullptr) listeners().stores->closed(state->group);
  const MutexLock lock(mutex_);
  open_groups_.erase(state->group);
  if (closed_groups_.size() >= closed_groups_swept_at_) {
    absl::erase_if(closed_groups_, [](auto& entry) {
      return !entry.second->installing && !entry.second->has_unflushed();
    });
    closed_groups_swept_at_ = 2 * closed_groups_.size() + 1;
  }
  // An installation sets `installing` before it reads `closed`; this does the reverse.
  if (state->installing || state->has_unflushed()) closed_groups_[state->group] = state;
}

std::optional<StatePosition> RocksEngine::frozen_range(const MergeStep& step) {
  const MutexLock lock(mutex_);
  const auto found = open_groups_.find(step.right);
  if (found == open_groups_.end()) return std::nullopt;
  const RocksState& state = *found->second;
  const MutexLock state_lock(state.mutex);
  const bool frozen = is_frozen_for(step, *state.committed_) &&
                      is_frozen_for(step, state.applied.position.descriptor);
  return frozen ? std::optional(state.applied) : std::nullopt;
}

std::shared_ptr<RocksState> RocksEngine::closed_state(GroupId group) {
  const MutexLock lock(mutex_);
  const auto former = closed_groups_.find(group);
  return former != closed_groups_.end() ? former->second : nullptr;
}

Status RocksEngine::destroy(std::span<const GroupId> groups) {
  std::vector<GroupId> present;
  MR_RETURN_IF_ERROR(prepare_destroy(groups, present));
  if (present.empty()) return Status::ok();
  {
    const MutexLock lock(mutex_);
    erasing_.insert(present.begin(), present.end());
  }
  MR_RETURN_IF_ERROR(erase_groups(*this, present));
  const MutexLock lock(mutex_);
  for (const GroupId group : present) {
    erasing_.erase(group);
    closed_groups_.erase(group);
  }
  return Status::ok();
}

Status RocksEngine::prepare_destroy(std::span<const GroupId> groups,
                                    std::vector<GroupId>& present) {
  for (const GroupId group : groups) {
    if (const auto former = closed_state(group)) {
      const MutexLock wait_for_installation(former->install_mutex);
    }
    const MutexLock lock(mutex_);
    if (open_groups_.contains(group)) return open_conflict(group);
    const auto closed = closed_groups_.find(group);
    if (closed == closed_groups_.end()) continue;
    const MutexLock state_lock(closed->second->mutex);
    if (!closed->second->pending) continue;
    // The worker will still write them, which must not happen after the group was deleted.
    MR_COVERAGE("kv: removal waits for effects that are not committed");
    return uncommitted(group);
  }
  for (const GroupId group : groups) {
    const Result<bool> found = has_state(group);
    if (!found) return found.status();
    if (*found) present.push_back(group);
  }
  return Status::ok();
}

void RocksEngine::allow_formats_of(uint32_t cluster_version) {
  if (has_feature(cluster_version, Feature::kInlineResponses)) allows_inline_responses_ = true;
}

Result<bool> RocksEngine::has_state(GroupId group) {
  const Result<StatePosition> position = read_position(position_key(group), rocksdb::ReadOptions());
  if (!position) return position.status();
  if (position->tablet) return true;
  // Hidden until the tombstone is durable, because a crash could bring all of it back.
  const MutexLock lock(mutex_);
  return erasing_.contains(group);
}

Result<std::vector<GroupId>> RocksEngine::groups() {
  std::vector<GroupId> groups;
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(options));
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    const std::optional<GroupId> group = group_of_position(to_view(it->key()));
    if (!group) break;
    groups.push_back(*group);
  }
  MR_RETURN_IF_ERROR(from_rocks(it->status(), "list the groups of " + options_.directory));
  return groups;
}

Result<StatePosition> RocksEngine::read_position(const std::string& key,
                                                 const rocksdb::ReadOptions& options) {
  rocksdb::PinnableSlice bytes;
  const rocksdb::Status read = get_row(*db_, options, key, bytes);
  const std::optional<GroupId> group = group_of_position(key);
  MR_ASSERT(group);
  if (read.IsNotFound()) {
    StatePosition nothing;
    nothing.position.descriptor = RangeDescriptor::initial(*group);
    return nothing;
  }
  if (read.IsIncomplete()) return Status(StatusCode::kUnavailable, "not in memory");
  MR_RETURN_IF_ERROR(from_rocks(read, "read the position of group " + to_string(*group)));
  std::optional<StatePosition> position = decode_position(to_view(bytes));
  if (!position) {
    return Status(StatusCode::kCorruption, "the position of group " + to_string(*group) + " in " +
                                               options_.directory + " does not decode");
  }
  if (const RangeDescriptor& range = position->position.descriptor; range.frozen) {
    const rocksdb::Status marked = get_row(*db_, options, absorbed_key(*group), bytes);
    if (!marked.IsNotFound()) MR_RETURN_IF_ERROR(read_status(marked, *group));
    position->absorbed = marked.ok() && to_view(bytes) == encode_absorbed(range);
  }
  return std::move(*position);
}

std::string encode_absorbed(const RangeDescriptor& frozen) { return encode_fields(frozen.version); }

void RocksEngine::request_flush() {
  listener_->pace().expedite_flushes();
  // Each flush seals a memtable. Keep one free for writes and one for the next request.
  if (tracker().sealed_count() + 2 >= static_cast<size_t>(options_.write_buffers_max)) return;
  rocksdb::FlushOptions options;
  options.wait = false;
  options.allow_write_stall = true;  // False would mean to wait until a stall is over.
  // After a failed flush the database stops, and the next commit reports it.
  (void)listener_->flush(*db_, options);
}

Status RocksEngine::keeps_up() const {
  if (!listener_->pressure().high()) return Status::ok();
  return {StatusCode::kOverloaded,
          "RocksDB's compactions fall behind the writes: write more slowly"};
}

void RocksEngine::reclaim(bool urgent, std::atomic<bool>& cancelled) {
  garbage_->collect(urgent, cancelled);
}

Status RocksEngine::flush() {
  const Progress::WaitingFor background_jobs(listener_->pace().steps());
  listener_->pace().expedite_flushes();
  const uint64_t epoch = tracker().open_epoch();
  rocksdb::FlushOptions options;
  options.allow_write_stall = true;
  MR_RETURN_IF_ERROR(listener_->flush(*db_, options));
  // The database may return a moment before its listeners are notified.
  tracker().wait_for(epoch);
  return Status::ok();
}

KvEngineStats RocksEngine::stats() const {
  using Properties = rocksdb::DB::Properties;
  KvEngineStats stats;
  stats.memtable_bytes = property_of(*db_, Properties::kSizeAllMemTables);
  stats.block_cache_bytes = property_of(*db_, Properties::kBlockCacheUsage);
  stats.table_reader_bytes = property_of(*db_, Properties::kEstimateTableReadersMem);
  stats.disk_bytes = property_of(*db_, Properties::kTotalSstFilesSize);
  stats.compaction_bytes_pending = property_of(*db_, Properties::kEstimatePendingCompactionBytes);
  stats.l0_files = level0_files(*db_);
  stats.keeps_up = !listener_->pressure().high();
  stats.batches_refused = batches_refused_.load(std::memory_order_relaxed);
  return stats;
}

std::string RocksEngine::staging_path() {
  const uint64_t number = staged_files_.fetch_add(1, std::memory_order_relaxed);
  return options_.directory + std::string(kStagingDirectory) + "/" + std::to_string(number) +
         ".sst";
}

rocksdb::EnvOptions RocksEngine::staging_options() const {
  // Syncing a whole file at its end could take so long that the disk counts as stalled.
  rocksdb::EnvOptions options;
  options.bytes_per_sync = rocks_options_.bytes_per_sync;
  return options;
}

Status RocksEngine::ingest(const std::vector<std::string>& paths) {
  MR_RETURN_IF_ERROR(can_flush());  // An ingestion flushes a memtable that overlaps with it.
  const Progress::WaitingFor background_jobs(listener_->pace().steps());
  listener_->pace().expedite_flushes();
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;            // A link instead of a copy, on one file system.
  options.snapshot_consistency = true;  // Readers with a snapshot keep the old state.
  return from_rocks(db_->IngestExternalFile(paths, options), "ingest into " + options_.directory);
}

void RocksEngine::remove_files(const std::vector<std::string>& paths) {
  for (const std::string& path : paths) {
    // If this fails the next start deletes them.
    rocks_options_.env->DeleteFile(path).PermitUncheckedError();
  }
}

Result<std::unique_ptr<KvEngine>> make_rocksdb_engine(const RocksOptions& options) {
  auto engine = std::make_unique<RocksEngine>(options);
  MR_RETURN_IF_ERROR(engine->start());
  return std::unique_ptr<KvEngine>(std::move(engine));
}

}  // namespace multiraft::kv
