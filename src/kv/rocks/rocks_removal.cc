// Deletes the states of groups, whose rows may be stored among those of others.

#include <rocksdb/iterator.h>
#include <rocksdb/write_batch.h>

#include <utility>
#include <vector>

#include "base/coverage.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {
namespace {

/// In an expiry space shared with other groups: how many are deleted at a time.
constexpr size_t kRowsAtOnce = 10'000;

Status write(RocksEngine& engine, rocksdb::WriteBatch& batch, const char* what) {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  return from_rocks(engine.db().Write(options, &batch), what);
}

/// The rows are sorted by time, and only some belong to the group. Rows that remain after a failure
/// do no harm, because their keys do not belong to any remaining range.
Status erase_expiry_rows(RocksEngine& engine, const StatePosition& state) {
  const KeySpan span = span_of(state, Space::kExpiry);
  const rocksdb::Slice end = to_slice(span.end);
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  options.iterate_upper_bound = &end;
  const std::unique_ptr<rocksdb::Iterator> it(engine.db().NewIterator(options));
  rocksdb::WriteBatch batch;
  for (it->Seek(to_slice(span.begin)); it->Valid(); it->Next()) {
    const std::string_view row = to_view(it->key()).substr(kTabletPrefixBytes);
    if (!owns_row(state.position.descriptor, Space::kExpiry, row)) continue;
    MR_RETURN_IF_ERROR(from_rocks(batch.Delete(it->key()), "buffer a removal"));
    if (static_cast<size_t>(batch.Count()) < kRowsAtOnce) continue;
    MR_RETURN_IF_ERROR(write(engine, batch, "remove expired keys"));
    batch.Clear();
  }
  MR_RETURN_IF_ERROR(from_rocks(it->status(), "read expired keys"));
  return write(engine, batch, "remove expired keys");
}

}  // namespace

std::vector<KeySpan> erasable_spans(const StatePosition& extent, bool shared) {
  if (shared) return {span_of(extent, Space::kData), span_of(extent, Space::kIdempotency)};
  // Includes rows that other ranges have left there.
  const TabletPrefix begin(extent.tablet, uint8_t{0});
  const TabletPrefix end(extent.tablet, kSpaceEnd);
  return {{std::string(begin.view()), std::string(end.view())}};
}

void Erasure::add(const StatePosition& state) {
  for (StatePosition& extent : extents_of(state)) {
    const bool shared = engine_.shared_tablets().contains(extent.tablet);
    for (KeySpan& span : erasable_spans(extent, shared)) spans_.push_back(std::move(span));
    if (shared) sharing_.push_back(std::move(extent));
  }
}

void Erasure::leave_shared_tablets() {
  for (const StatePosition& extent : sharing_) {
    MR_COVERAGE("kv: a range leaves the tablet that it shared");
    if (extent.expires) (void)erase_expiry_rows(engine_, extent);
    engine_.shared_tablets().leave(extent.tablet);
  }
}

// Uses range tombstones and a single flush, however many groups there are. An ingestion would block
// the writes of all workers while the manifest is synced.
Status erase_groups(RocksEngine& engine, std::span<const GroupId> groups) {
  rocksdb::WriteBatch batch;
  Erasure erasure(engine);
  for (const GroupId group : groups) {
    const std::string key = position_key(group);
    const Result<StatePosition> position = engine.read_position(key, rocksdb::ReadOptions());
    if (!position) return position.status();
    // Without a tablet, an earlier attempt has written the tombstones but could not flush them.
    if (!position->tablet) continue;
    erasure.add(*position);
    rocksdb::Status buffered = batch.Delete(key);
    if (buffered.ok() && is_range_group(group)) buffered = batch.Delete(birth_key(group));
    if (buffered.ok() && is_range_group(group)) buffered = batch.Delete(absorbed_key(group));
    MR_RETURN_IF_ERROR(from_rocks(buffered, "buffer a removal"));
  }
  for (const KeySpan& span : erasure.spans()) {
    const rocksdb::Status buffered = batch.DeleteRange(to_slice(span.begin), to_slice(span.end));
    MR_RETURN_IF_ERROR(from_rocks(buffered, "buffer a removal"));
  }
  MR_RETURN_IF_ERROR(write(engine, batch, "remove groups"));
  erasure.leave_shared_tablets();
  MR_RETURN_IF_ERROR(engine.flush());
  for (const KeySpan& span : erasure.spans()) engine.events().span_erased(engine.db(), span);
  return Status::ok();
}

}  // namespace multiraft::kv
