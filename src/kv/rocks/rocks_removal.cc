// Deletes the states of groups, whose rows may be stored among those of others.

#include <rocksdb/write_batch.h>

#include <utility>
#include <vector>

#include "base/coverage.h"
#include "kv/rocks/idempotency_disk.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {

std::vector<DbSpan> erasable_spans(const StatePosition& extent, bool shared) {
  if (shared) {
    std::vector<DbSpan> spans{db_span_of(extent, Space::kTransactions),
                              db_span_of(extent, Space::kData),
                              db_span_of(extent, Space::kIdempotency)};
    // Each range tombstone slows down reads, and most ranges have no saved rows.
    // A range with pins may have some before it knows of them (deferred_copies.h).
    const RangeDescriptor& range = extent.position.descriptor;
    if (range.saved_through || !range.pins.empty()) {
      spans.push_back(db_span_of(extent, Space::kHistory));
    }
    return spans;
  }
  // Includes rows that other ranges have left there.
  const TabletPrefix begin(extent.tablet, uint8_t{0});
  const TabletPrefix end(extent.tablet, kSpaceEnd);
  return {{std::string(begin.view()), std::string(end.view())}};
}

void Erasure::add(GroupId group, const StatePosition& state) {
  bool keeps_first_tablet = true;
  for (StatePosition& extent : extents_of(state)) {
    const bool shared = engine_.shared_tablets().contains(extent.tablet);
    for (DbSpan& span : erasable_spans(extent, shared)) spans_.push_back(std::move(span));
    if (shared) {
      sharing_.push_back(std::move(extent));
    } else {
      emptied_.push_back(extent.tablet);
      if (extent.tablet == state.tablet) keeps_first_tablet = false;
    }
  }
  IndexKeys index(state.tablet, group);
  if (keeps_first_tablet && may_have_index(engine_.db(), index)) spans_.push_back(index.span());
}

void Erasure::leave_tablets() {
  for (const StatePosition& extent : sharing_) {
    MR_COVERAGE("kv: a range leaves the tablet that it shared");
    // Its expiry rows lie among those of the others.
    engine_.expiry().disown(extent);
    engine_.expiry().doubt(extent);
    engine_.shared_tablets().leave(extent.tablet);
  }
  for (const TabletId tablet : emptied_) engine_.expiry().forget(tablet);
}

// Uses range tombstones and a single flush, however many groups there are. An ingestion would block
// the writes of all workers while the manifest is synced.
Status erase_groups(RocksEngine& engine, std::span<const GroupId> groups) {
  // The groups are closed, so the write that may be running is the last one of their indexes.
  for (const GroupId group : groups) engine.index_writes().await(group);
  rocksdb::WriteBatch batch;
  Erasure erasure(engine);
  for (const GroupId group : groups) {
    const std::string key = position_key(group);
    const Result<StatePosition> position = engine.read_position(key, rocksdb::ReadOptions());
    if (!position) return position.status();
    // Without a tablet, an earlier attempt has written the tombstones but could not flush them.
    if (!position->tablet) continue;
    erasure.add(group, *position);
    rocksdb::Status buffered = batch.Delete(key);
    if (buffered.ok() && is_range_group(group)) buffered = batch.Delete(birth_key(group));
    if (buffered.ok() && is_range_group(group)) buffered = batch.Delete(absorbed_key(group));
    MR_RETURN_IF_ERROR(from_rocks(buffered, "buffer a removal"));
  }
  for (const DbSpan& span : erasure.spans()) {
    const rocksdb::Status buffered = batch.DeleteRange(to_slice(span.begin), to_slice(span.end));
    MR_RETURN_IF_ERROR(from_rocks(buffered, "buffer a removal"));
  }
  const rocksdb::Status written = engine.db().Write(unlogged(/*no_slowdown=*/false), &batch);
  MR_RETURN_IF_ERROR(from_rocks(written, "remove groups"));
  erasure.leave_tablets();
  return engine.flush();
}

}  // namespace multiraft::kv
