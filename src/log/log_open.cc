// Opening a log: options, lock, recovery and the first segment.

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "log/log_impl.h"

namespace multiraft::log {
namespace {

/// For entries that replicas wait for. A disk serves two almost as fast as one.
constexpr size_t kOldReadsMax = 2;

std::string parent_of(const std::string& path) {
  const size_t end = path.find_last_not_of('/');
  const size_t slash = path.find_last_of('/', end == std::string::npos ? 0 : end);
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

/// Creates directories durably: without their names the segments in them would be lost.
Status create_durably(env::FileSystem& files, const std::string& directory) {
  std::vector<std::string> to_sync;
  for (std::string path = directory; path != "/" && path != ".";) {
    Result<bool> exists = files.exists(path);
    if (!exists) return exists.status();
    if (*exists) break;
    path = parent_of(path);
    to_sync.push_back(path);
  }
  MR_RETURN_IF_ERROR(files.create_directories(directory));
  for (const std::string& path : to_sync) MR_RETURN_IF_ERROR(files.sync_directory(path));
  return Status::ok();
}

}  // namespace

Result<std::unique_ptr<Log>> Log::open(const LogOptions& options, env::Environment& env,
                                       env::Executor& owner, Callback<void(Status)> on_fatal) {
  auto log = std::make_unique<LogImpl>(options, env, owner, std::move(on_fatal));
  MR_RETURN_IF_ERROR(log->start());
  return std::unique_ptr<Log>(std::move(log));
}

LogImpl::LogImpl(const LogOptions& options, env::Environment& env, env::Executor& owner,
                 Callback<void(Status)> on_fatal)
    : options_(options), env_(env), owner_(owner), on_fatal_(std::move(on_fatal)) {
  context_.owner = &owner;
  context_.on_unreadable = [this](const Status& why) { fail(why); };
}

LogImpl::~LogImpl() { close(); }

Status LogImpl::check_options() const {
  if (options_.segment_bytes % kBlockBytes != 0 || options_.segment_bytes < kSegmentBytesMin ||
      options_.segment_bytes > kSegmentBytesMax) {
    return {StatusCode::kInvalidArgument,
            "log segment size " + std::to_string(options_.segment_bytes) +
                " is not a multiple of " + std::to_string(kBlockBytes) + " from " +
                std::to_string(kSegmentBytesMin) + " to " + std::to_string(kSegmentBytesMax)};
  }
  return Status::ok();
}

Status LogImpl::start() {
  MR_RETURN_IF_ERROR(check_options());
  env::FileSystem& files = env_.file_system();
  MR_RETURN_IF_ERROR(create_durably(files, options_.directory));
  auto lock = files.lock(options_.directory + "/LOCK");
  if (!lock) return lock.status();
  lock_ = std::move(*lock);
  context_.scan_cache_bytes = options_.cache_bytes / 2;
  Recovery recovery(files, options_.directory, options_.full_scan_bytes, context_, groups_);
  Result<RecoveredLog> found = recovery.run();
  if (!found) return found.status();
  const uint64_t log_id = found->log_id != 0 ? found->log_id : (env_.random_u64() | 1);
  auto maker = std::make_unique<SegmentMaker>(env_, options_.directory, options_.segment_bytes,
                                              log_id, options_.spares_max);
  MR_RETURN_IF_ERROR(adopt(*found, *maker));
  found->chain.epoch = env_.random_u64();
  Result<std::unique_ptr<JobWriter>> writer = make_writer(found->chain, *maker);
  if (!writer) return writer.status();
  MR_RETURN_IF_ERROR(make_durable(*found));
  assemble(*found, std::move(maker), std::move(*writer));
  for (uint64_t id : found->obsolete) supply_->retire_leftover(id);
  supply_->request();
  drop_segments();
  unverified_.assign(found->unverified.begin(), found->unverified.end());
  verify_next();
  return Status::ok();
}

/// Prepares the segments for the next write.
Status LogImpl::adopt(RecoveredLog& found, SegmentMaker& maker) {
  env::FileSystem& files = env_.file_system();
  SegmentTable& segments = context_.segments;
  for (std::string& name : found.spares) maker.add_spare(std::move(name));
  for (const std::string& name : found.unfinished) {
    Status removed = files.remove(options_.directory + "/" + name);
    (void)removed;  // Wastes space until the next open; nothing reads it.
  }
  if (segments.empty()) {
    auto first = maker.prepare(1);
    if (!first) return first.status();
    segments.push_back(1).file = std::move(*first);
    found.active_segment = found.last_segment = 1;
    found.next_offset = found.unmarked_offset = found.end_offset = kBlockBytes;
    found.needed_segment = 1;
  }
  // A segment that was created in advance may be too small for the largest record if the configured
  // size has changed. It is then replaced.
  uint64_t kept = segments.last_id();
  while (kept > found.last_segment &&
         segments.at(kept).file->header.bytes != options_.segment_bytes) {
    --kept;
  }
  // A process that was killed may not have synced the name of its newest segment.
  MR_RETURN_IF_ERROR(files.sync_directory(options_.directory));
  MR_RETURN_IF_ERROR(maker.mark_end(kept));
  while (segments.last_id() > kept) {
    MR_RETURN_IF_ERROR(files.remove(segments.at(segments.last_id()).file->file->path()));
    segments.pop_back();
  }
  for (uint64_t id = found.active_segment; id <= segments.last_id(); ++id) {
    MR_RETURN_IF_ERROR(SegmentMaker::restore_size(*segments.at(id).file));
  }
  segments.set_positions(found.active_segment, found.needed_segment);
  opened_.torn_bytes_cut = found.torn_bytes;
  if (found.torn_bytes > 0) {
    opened_.torn_file = segment_file_name(found.active_segment);
    opened_.torn_offset = found.next_offset;
  }
  return Status::ok();
}

Result<std::unique_ptr<JobWriter>> LogImpl::make_writer(const ChainPosition& chain,
                                                        SegmentMaker& maker) {
  if (options_.writer != WriterKind::kPwrite) {
    auto disk = open_directly();
    if (disk) {
      maker.use_direct();
      opened_.writer = WriterKind::kUring;
      return std::unique_ptr<JobWriter>(
          std::make_unique<DirectJobWriter>(env_.clock(), chain, std::move(*disk)));
    }
    if (options_.writer == WriterKind::kUring) return disk.status();
    opened_.writer_note = disk.status().message();
  }
  return std::unique_ptr<JobWriter>(
      std::make_unique<ThreadWriter>(env_, owner_, options_.thread_name, chain));
}

Result<std::unique_ptr<env::DirectWriter>> LogImpl::open_directly() {
  auto disk = env_.make_direct_writer(owner_, options_.directory);
  if (!disk) return disk;
  const SegmentTable& segments = context_.segments;
  for (uint64_t id = segments.active_id(); id <= segments.last_id(); ++id) {
    MR_RETURN_IF_ERROR(
        SegmentMaker::open_directly(env_.file_system(), *context_.segments.at(id).file));
  }
  return disk;
}

void LogImpl::assemble(const RecoveredLog& found, std::unique_ptr<SegmentMaker> maker,
                       std::unique_ptr<JobWriter> writer) {
  const auto failed = [this](const Status& why) { fail(why); };
  last_activity_ = env_.clock().now();
  const size_t reads_max = kOldReadsMax * options_.concurrency;
  // One more thread reads for copies.
  readers_ =
      std::make_unique<env::BlockingPool>(env_, options_.thread_name + "-read", reads_max + 1);
  old_entries_ = std::make_unique<OldEntries>(
      *readers_, reads_max, env_.clock(), owner_,
      OldEntries::Callbacks{.find = [this](GroupId id) { return find_group(groups_, id); },
                            .ready =
                                [this](GroupId id) {
                                  if (on_read_) on_read_(id);
                                },
                            .failed = failed});
  context_.old_entries = old_entries_.get();
  supply_ = std::make_unique<SegmentSupply>(
      env_, owner_, options_.thread_name + "-prep", std::move(maker), context_.segments,
      SegmentSupply::Callbacks{.ready = [this] { start_writes(); }, .failed = failed});
  pipeline_ = std::make_unique<WritePipeline>(env_.clock(), context_.segments, std::move(writer),
                                              found.chain.sequence, found.next_offset,
                                              [this] { on_written(); });
  records_ = std::make_unique<RecordWriter>(options_.segment_bytes, groups_, copies_,
                                            context_.segments, *supply_, *pipeline_);
  if (opened_.writer == WriterKind::kUring) records_->copy_large_payloads();
  collector_ = std::make_unique<SegmentCollector>(
      options_, owner_, *readers_, groups_, context_.segments, *records_, *pipeline_, copies_,
      SegmentCollector::Callbacks{.flush = [this] { flush(); }, .failed = failed});
}

/// Recovered data will be acknowledged to others, but after a kill or a failed sync it may exist
/// only in the page cache. A sync is not enough: after a failed sync the pages count as clean. So
/// the data is written again, in place, and then synced.
Status LogImpl::make_durable(const RecoveredLog& found) {
  env::File& file = *context_.segments.at(found.last_segment).file->file;
  std::string bytes;
  for (uint64_t at = found.unmarked_offset; at < found.end_offset; at += bytes.size()) {
    bytes.resize(std::min<uint64_t>(found.end_offset - at, limits::kMiB));
    Result<size_t> read = file.read_at(at, bytes);
    if (!read) return read.status();
    if (*read == 0) break;
    bytes.resize(*read);
    const std::string_view parts[] = {bytes};
    MR_RETURN_IF_ERROR(file.write_at(at, parts));
  }
  MR_RETURN_IF_ERROR(file.sync_data());
  return env_.file_system().sync_directory(options_.directory);
}

}  // namespace multiraft::log
