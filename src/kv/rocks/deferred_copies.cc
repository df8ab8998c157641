#include "kv/rocks/deferred_copies.h"

#include "base/limits.h"
#include "base/progress.h"
#include "kv/rocks/passing_errors.h"
#include "kv/rocks/rocks_get.h"

namespace multiraft::kv {

Status DeferredCopies::write(rocksdb::DB& db, const rocksdb::WriteOptions& options,
                             size_t& written_bytes) {
  constexpr size_t kBytesPerCallMax = 16 * limits::kMiB;
  rocksdb::ReadOptions uncached;
  uncached.fill_cache = false;  // These values are about to be replaced.
  for (size_t bytes = 0; !copies_.empty(); copies_.pop_front()) {
    if (options.no_slowdown && bytes >= kBytesPerCallMax) {
      return {StatusCode::kOverloaded, "old values are being saved for snapshots and feeds"};
    }
    const Copy& copy = copies_.front();
    rocksdb::PinnableSlice stored;
    MR_RETURN_IF_ERROR(from_rocks(get_row(db, uncached, copy.from, stored), "read an old value"));
    MR_RETURN_IF_ERROR(from_rocks(db.Put(options, copy.to, stored), "save an old value"));
    bytes += stored.size();
    written_bytes += stored.size();
    Progress::note();
  }
  return Status::ok();
}

}  // namespace multiraft::kv
