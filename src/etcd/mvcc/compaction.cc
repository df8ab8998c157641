#include "etcd/mvcc/compaction.h"

#include <algorithm>
#include <string>
#include <vector>

namespace multiraft::mvcc {
namespace {

constexpr size_t kSweptChangesMax = 1'000;
constexpr size_t kSweptBytesMax = size_t{8} << 20;

size_t key_row_bytes(std::string_view key) { return 1 + key.size() + encode_head({}).size(); }

struct Swept {
  Version version;  ///< Without its views.
  std::string deleted_key;

  /// For a deletion, the combined size of its history row and its key's row.
  size_t bytes() const { return version.head.history_bytes + key_row_bytes(deleted_key); }
};

/// Removes a deletion and the row of its key. If the key has been written again, the newer version
/// still points to the deletion, which is then removed when the sweep reaches that version.
void bury(Writer& writer, const Swept& swept) {
  const Head newest = writer.state().newest(swept.deleted_key);
  if (newest.position != swept.version.head.position) return;
  writer.set_row(history_key(newest.position), {}, newest.history_bytes);
  writer.set_row(row_key(Table::kKeys, swept.deleted_key), {}, key_row_bytes(swept.deleted_key));
  writer.state().forget_newest();
}

int64_t revision_after_jump(int64_t revision, int64_t by_clock) {
  if (by_clock > revision) return by_clock;
  // The clock is behind the store, so we jump by a fixed distance. Adding part of the clock makes
  // two restores of the same backup start at different revisions.
  return revision + kRevisionJump + by_clock % kRevisionJump;
}

}  // namespace

// Only the compacted revision changes here. From this log entry on, every replica refuses reads
// below it, so no reader can notice how far the sweep has got.
void run_compact(Writer& writer, const etcdserverpb::CompactionRequest& request) {
  Meta& meta = writer.meta();
  if (request.revision() <= meta.compacted) writer.state().refuse(etcd_api::kCompacted);
  if (request.revision() > meta.revision) writer.state().refuse(etcd_api::kFutureRevision);
  meta.compacted = request.revision();
  writer.answer<etcdserverpb::CompactionResponse>();
}

// The sweep visits the changes up to the compacted revision, and removes the version that each of
// them replaced. That is safe because a read at or after the compacted revision stops at the
// replacing change at the latest. The sweep is a command in the log because it changes bytes_used,
// which decides whether later puts are refused and must therefore be equal on all replicas.
//
// A watch may begin at the compacted revision, so deletions at that revision stay until the next
// compaction. That is why there are two cursors, `released` and `buried`. Deletions between them do
// not count against the quota. Otherwise a store that they fill could not create another revision,
// and so could never be compacted again.
void run_sweep(Writer& writer) {
  State& state = writer.state();
  Meta& meta = writer.meta();
  if (!meta.needs_sweep()) return;
  const Position at_compacted{meta.compacted, 0};
  const Position end{meta.compacted + 1, 0};
  std::vector<Swept> found;
  size_t bytes = 0;
  Position next = end;
  const auto take = [&](std::string_view key, std::string_view row) {
    const std::optional<Position> position = state.intact(position_of(key));
    if (!position) return false;
    if (found.size() == kSweptChangesMax || bytes > kSweptBytesMax) {
      next = *position;
      return false;
    }
    const std::optional<Version> version = state.intact(decode_version(*position, row));
    if (!version) return false;
    bytes += row.size();
    found.push_back({{version->head, version->before, version->before_bytes},
                     std::string(version->head.exists() ? "" : version->key)});
    return true;
  };
  state.scan(history_key(meta.buried < at_compacted ? meta.buried : meta.released),
             history_key(end), take);

  // Rows must not be written during a scan, so the changes were collected first.
  for (const Swept& swept : found) {
    const Version& version = swept.version;
    const bool is_new = version.head.position >= meta.released;
    if (version.before.revision > 0 && is_new) {
      writer.set_row(history_key(version.before), {}, version.before_bytes);
    }
    if (version.head.exists()) continue;
    // An earlier sweep has already deducted this deletion from the quota. We add it back because
    // the next step deducts it again.
    if (!is_new) meta.bytes_used += swept.bytes();
    if (version.head.position < at_compacted) {
      bury(writer, swept);
    } else {
      meta.bytes_used -= std::min<uint64_t>(meta.bytes_used, swept.bytes());
    }
  }
  meta.released = std::max(meta.released, next);
  meta.buried = std::min(next, at_compacted);
}

void run_configure(Writer& writer, const Settings& settings, int64_t first_revision,
                   int64_t by_clock) {
  Meta& meta = writer.meta();
  if (meta.revision == 0) {
    meta.revision = first_revision;
    // A client of the etcd cluster that this store replaces may resume a watch at an earlier
    // revision. It must learn that this history is gone, rather than find no events in it.
    if (first_revision > 1) meta.compacted = first_revision;
  } else if (settings.id != meta.settings.id || settings.epoch > meta.settings.epoch) {
    // The state was restored or taken over, so it may lack writes that clients have seen. The jump
    // keeps their revisions from being reused, and the compaction makes watchers list again instead
    // of resuming in a different history. The new id and epoch are stored by the same command, so a
    // duplicate of it does not jump a second time.
    meta.revision = revision_after_jump(meta.revision, by_clock);
    meta.compacted = meta.revision;
  } else if (settings.version <= meta.settings.version) {
    return;
  }
  meta.settings = settings;
}

}  // namespace multiraft::mvcc
