#include "backup/load_pipeline.h"

#include <algorithm>
#include <utility>

#include "backup/workers.h"
#include "base/span.h"
#include "kv/snapshot_format.h"

namespace multiraft::backup {
namespace {

/// Each record of progress is a write to the registry.
constexpr uint64_t kPiecesPerRecord = 8;

}  // namespace

LoadPipeline::LoadPipeline(env::Environment& env, NodeClients& nodes, KeyLoader& loader,
                           std::vector<File> files, Options options)
    : env_(env),
      nodes_(nodes),
      loader_(loader),
      files_(std::move(files)),
      options_(std::move(options)),
      meter_(env, options_.progress, "loading", "files", files_.size()),
      mark_({files_.empty() ? 0 : files_.back().number + 1, 0}) {}

Status LoadPipeline::run() {
  if (files_.empty()) return Status::ok();
  {
    const MutexLock lock(mutex_);
    for (const File& file : files_) mark_.add_file(file.number);
    while (senders_.size() < options_.parallel) {
      senders_.push_back(env_.start_blocking_executor("load"));
      free_senders_.push_back(senders_.back().get());
    }
  }
  meter_.add_bytes(0);
  (void)run_parallel(env_, options_.readers, files_.size(), [this](size_t index) {
    const Status status = read(files_[index]);
    return status ? status : fail(status);
  });
  Status result;
  {
    const MutexLock lock(mutex_);
    while (free_senders_.size() < senders_.size()) sender_freed_.wait(mutex_);
    result = error_;
  }
  for (const auto& sender : senders_) sender->stop();
  if (result) meter_.finish();
  return result;
}

Status LoadPipeline::fail(Status error) {
  const MutexLock lock(mutex_);
  if (error_) error_ = std::move(error);
  nodes_.cancel();
  return error_;
}

Result<uint64_t> LoadPipeline::mark_store(const File& file) {
  const RecordSink report =
      reporting_sink([this](size_t) { meter_.say("computing the checksum of a store"); });
  uint64_t checksum = 0;
  MR_RETURN_IF_ERROR(file.rows([&](const kv::Record& record) {
    checksum = kv::crc64(record.stored, kv::crc64(record.key, checksum));
    return report(record);
  }));
  checksum = std::max<uint64_t>(checksum, 1);
  // Even a file without rows must not open a store that another command is filling.
  MR_RETURN_IF_ERROR(loader_.raise_group(file.group, {.floor = options_.floor, .file = checksum}));
  return checksum;
}

bool LoadPipeline::is_loaded_by_others(const File& file) {
  if (!options_.files_done) return false;
  uint64_t done = 0;
  {
    const MutexLock lock(mutex_);
    done = files_done_;
  }
  if (file.number >= done) done = options_.files_done();
  const MutexLock lock(mutex_);
  files_done_ = std::max(files_done_, done);
  if (file.number >= files_done_) return false;
  mark_.end_file(file.number);
  meter_.add_done();
  return true;
}

Status LoadPipeline::read(const File& file) {
  if (is_loaded_by_others(file)) return Status::ok();
  const Result<uint64_t> checksum = file.is_store ? mark_store(file) : uint64_t{0};
  if (!checksum) return checksum.status();
  const RecordSink skip =
      reporting_sink([this](size_t) { meter_.say("skipping the keys that are already loaded"); });
  registry::RestorePosition position{file.number, 0};
  Piece piece;
  MR_RETURN_IF_ERROR(file.rows([&](const kv::Record& record) -> Status {
    if (record.space != kv::Space::kData) return Status::ok();  // Follows from the keys, or ends.
    ++position.row;
    if (position <= options_.resumed_at) return skip(record);
    if (!span_of(file.keys).contains(record.key)) return Status::ok();
    piece.add(record);
    if (!piece.is_full()) return Status::ok();
    return dispatch(file, std::exchange(piece, {}), position.row, *checksum);
  }));
  if (piece.bytes() > 0)
    MR_RETURN_IF_ERROR(dispatch(file, std::move(piece), position.row, *checksum));
  const MutexLock lock(mutex_);
  mark_.end_file(file.number);
  if (mark_.is_complete(file.number)) meter_.add_done();
  return Status::ok();
}

Status LoadPipeline::dispatch(const File& file, Piece piece, uint64_t last_row, uint64_t checksum) {
  env::Executor* sender = nullptr;
  LowWaterMark::Position ticket;
  {
    const MutexLock lock(mutex_);
    while (free_senders_.empty()) sender_freed_.wait(mutex_);
    MR_RETURN_IF_ERROR(error_);
    sender = free_senders_.back();
    free_senders_.pop_back();
    ticket = mark_.begin_piece({file.number, last_row});
  }
  auto work = [this, &file, piece = std::move(piece), checksum, ticket, sender] {
    if (Status sent = send(file, piece, checksum, ticket); !sent) (void)fail(std::move(sent));
    const MutexLock lock(mutex_);
    free_senders_.push_back(sender);
    sender_freed_.notify_all();
  };
  if (file.is_store) {
    work();
  } else {
    sender->post(std::move(work));
  }
  return Status::ok();
}

Status LoadPipeline::send(const File& file, const Piece& piece, uint64_t checksum,
                          LowWaterMark::Position ticket) {
  const kv::Load load{.floor = options_.floor, .rows = piece.rows(), .file = checksum};
  MR_RETURN_IF_ERROR(loader_.send(file.group, load));
  meter_.add_bytes(piece.bytes());
  registry::RestorePosition position;
  {
    const MutexLock lock(mutex_);
    mark_.end_piece(ticket);
    if (mark_.is_complete(file.number)) meter_.add_done();
    if (++unrecorded_pieces_ < kPiecesPerRecord || is_recording_ || !error_) return Status::ok();
    unrecorded_pieces_ = 0;
    is_recording_ = true;
    position = std::max(mark_.position(), options_.resumed_at);
  }
  Status recorded = options_.record(position);
  const MutexLock lock(mutex_);
  is_recording_ = false;
  return recorded;
}

}  // namespace multiraft::backup
