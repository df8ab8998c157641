#include "mvcc/compaction.h"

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

  /// Of a deletion: its row in the history, and that of its key.
  size_t bytes() const { return version.head.history_bytes + key_row_bytes(deleted_key); }
};

/// A deletion that a later change has replaced is left to that one, like any other version.
void bury(Writer& writer, const Swept& swept) {
  const Head newest = writer.state().newest(swept.deleted_key);
  if (newest.position != swept.version.head.position) return;
  writer.set_row(history_key(newest.position), {}, newest.history_bytes);
  writer.set_row(row_key(Table::kKeys, swept.deleted_key), {}, key_row_bytes(swept.deleted_key));
  writer.state().forget_newest();
}

int64_t revision_after_jump(int64_t revision, int64_t by_clock) {
  if (by_clock > revision) return by_clock;
  // The clock is behind. It still makes two restorations of one backup differ.
  return revision + kRevisionJump + by_clock % kRevisionJump;
}

}  // namespace

void run_compact(Writer& writer, const etcdserverpb::CompactionRequest& request) {
  Meta& meta = writer.meta();
  if (request.revision() <= meta.compacted) writer.state().refuse(etcd_api::kCompacted);
  if (request.revision() > meta.revision) writer.state().refuse(etcd_api::kFutureRevision);
  meta.compacted = request.revision();
  writer.answer<etcdserverpb::CompactionResponse>();
}

// A watch may begin at the compacted revision, so deletions at it stay until the next compaction.
// That is why there are two cursors. Between them deletions do not count for the quota: a store
// that they fill could never make the next revision, and so never be compacted again.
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

  for (const Swept& swept : found) {
    const Version& version = swept.version;
    const bool is_new = version.head.position >= meta.released;
    if (version.before.revision > 0 && is_new) {
      writer.set_row(history_key(version.before), {}, version.before_bytes);
    }
    if (version.head.exists()) continue;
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
    // Clients of the etcd that this store replaces must not take its history for empty.
    if (first_revision > 1) meta.compacted = first_revision;
  } else if (settings.id != meta.settings.id || settings.epoch > meta.settings.epoch) {
    meta.revision = revision_after_jump(meta.revision, by_clock);
    meta.compacted = meta.revision;
  } else if (settings.version <= meta.settings.version) {
    return;
  }
  meta.settings = settings;
}

}  // namespace multiraft::mvcc
