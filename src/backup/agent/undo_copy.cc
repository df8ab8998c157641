#include "backup/agent/undo_copy.h"

#include <utility>

#include "backup/archive.h"
#include "backup/state_reader.h"
#include "backup/stream_format.h"
#include "base/limits.h"
#include "base/range_groups.h"
#include "kv/snapshot_format.h"

namespace multiraft::agent {

Result<uint64_t> save_undo_copy(storage::Storage& storage, const UndoCopy& copy, LiveKeys& keys) {
  const Result<storage::Listing> earlier = storage.list(kUndoDirectory);
  if (!earlier) return earlier.status();
  if (earlier->directories.size() >= kUndoCopiesMax) {
    return Status(StatusCode::kConflict, storage.describe(kUndoDirectory) + " already has " +
                                             std::to_string(kUndoCopiesMax) +
                                             " copies; delete those that you no longer need");
  }
  const std::string name = "range-1";
  const auto file = storage.create(copy.directory + "/" + name);
  if (!file) return file.status();

  // The keys come from no log, so the position is the first that a range can have. All rows get its
  // revision, because a rollback gives the keys new ETags anyway.
  kv::Position position{LogIndex(1), Term(1)};
  position.descriptor.kind = kv::RangeDescriptor::Kind::kRange;
  position.descriptor.version = 1;
  position.descriptor.start = copy.span.start;
  position.descriptor.end = copy.span.end;
  kv::SnapshotEncoder encoder(position);
  backup::StreamWriter stream;
  // The keys are about to be removed, so the code that will read the copy checks it now.
  backup::StateReader checker;
  std::string piece;
  std::string bytes;
  const auto flush = [&]() -> Status {
    MR_RETURN_IF_ERROR(checker.append(bytes));
    return (*file)->append(std::exchange(bytes, {}));
  };
  stream.header({copy.cluster, kFirstRangeGroup, position.index, position.term}, bytes);
  encoder.begin(piece);
  MR_RETURN_IF_ERROR(keys.for_each([&](const LiveKey& live) {
    const std::string row =
        std::string(kv::ValueHead(position.revision(), live.expires_at).view()) + live.value;
    encoder.record({kv::Space::kData, live.key, row}, piece);
    if (piece.size() < limits::kSnapshotChunkBytes) return Status::ok();
    stream.piece(std::exchange(piece, {}), bytes);
    return flush();
  }));
  encoder.end(piece);
  stream.piece(piece, bytes);
  stream.end(bytes);
  MR_RETURN_IF_ERROR(flush());
  MR_RETURN_IF_ERROR(checker.finish());
  MR_RETURN_IF_ERROR((*file)->finish());

  backup::Archive archive{copy.cluster, copy.time_ms, {checker.as_file(name)}};
  archive.is_packed = true;
  archive.epoch = copy.epoch;
  archive.snapshot_ms = copy.time_ms;
  MR_RETURN_IF_ERROR(storage::write_small(
      storage, copy.directory + "/" + std::string(backup::kListName), backup::encode(archive)));
  return checker.summary().keys;
}

}  // namespace multiraft::agent
