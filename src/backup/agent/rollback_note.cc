#include "backup/agent/rollback_note.h"

#include <absl/strings/str_cat.h>

#include "base/field_codec.h"
#include "kv/snapshot_format.h"
#include "registry/fence.h"

namespace multiraft::agent {
namespace {

/// Two commands of this size fit into a note, with the sentences around them.
constexpr size_t kNotedCommandBytesMax = (registry::kFenceNoteBytesMax - 256) / 2;

std::string tag_of_rollback(uint64_t id) {
  return absl::StrCat(" [rollback ", absl::Hex(id, absl::kZeroPad16), "]");
}

std::string continuing(const NotedRollback& rollback, const char* otherwise) {
  if (rollback.command.size() > kNotedCommandBytesMax) return otherwise;
  return "run `" + rollback.command + " --continue`";
}

constexpr const char* kRepeatRollback = "run it again with --continue";

}  // namespace

uint64_t rollback_id(ClusterId saved_cluster, uint64_t saved_ms, const RollbackScope& scope) {
  const KeySpan target = scope.target();
  return kv::crc64(encode_fields(saved_cluster, saved_ms, scope.source.start, scope.source.end,
                                 target.start, target.end, scope.replaces,
                                 scope.revived_ttl_seconds));
}

std::string note_before_writes(const NotedRollback& rollback) {
  return "A rollback has begun, but has changed no key. If it has stopped, lift this fence, or " +
         continuing(rollback, kRepeatRollback) + "." + tag_of_rollback(rollback.id);
}

std::string note_during_writes(const NotedRollback& rollback,
                               const std::optional<NotedRollback>& undo) {
  std::string note = "A rollback has begun to change these keys. If it has stopped, " +
                     continuing(rollback, kRepeatRollback) + " to finish it";
  if (undo) {
    note += ", or " + continuing(*undo, "add --continue to the command that it has printed") +
            " to undo it";
  }
  return note + "." + tag_of_rollback(rollback.id) + (undo ? tag_of_rollback(undo->id) : "");
}

bool note_admits(std::string_view note, uint64_t id) {
  return note.find(tag_of_rollback(id)) != std::string_view::npos;
}

}  // namespace multiraft::agent
