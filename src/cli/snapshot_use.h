#pragma once
// What the commands share that read at a snapshot of the keyspace.

#include <atomic>
#include <string>

#include "backup/snapshot_holder.h"
#include "cli/exit_cleanup.h"
#include "cli/session.h"
#include "client/api/keys.h"

namespace multiraft::cli {

inline const OptionSpec kSnapshotIdOption = {"snapshot-id", "ID",
                                             "read at this snapshot, from `snapshot create`"};
inline const OptionSpec kStartOption = {"start", "KEY", "the start key (inclusive)"};
inline const OptionSpec kEndOption = {"end", "KEY", "the end key (exclusive)"};

/// From PREFIX, or --start and --end. kInvalidArgument if both are given.
Result<KeySpan> span_in(const Arguments& arguments);
/// Like Session::call(), but a successful answer always has its items.
TypedAnswer<responses::KeyPage> read_key_page(Session& session,
                                              client_api::Call<responses::KeyPage> scan);
/// Complains, and returns true, if the prefix ends with a star and no key begins with it.
bool explain_wildcard(Session& session, const std::string& prefix);
/// True if the text is evidently the id of a snapshot (docs/formats/watch.md), and not a prefix.
bool looks_like_snapshot_id(std::string_view text);
/// Adds the field "keys" to a feed or a snapshot, for tables.
json::value with_keys_text(json::value item);
/// For `what`, such as "a snapshot". Complains and returns false if there is a --group.
bool require_sharded_keyspace(Session& session, const std::string& what);
backup::SnapshotOptions snapshot_options(const Session& session, bool is_backup = false);
/// Prints the failure, and returns its exit status.
Exit explain_failure(Session& session, client_api::Failure failure);

/// Holds the snapshots of a command, and also releases them if a signal or a closed pipe ends it.
class CommandSnapshots {
 public:
  explicit CommandSnapshots(Session& session, bool is_backup = false);
  ~CommandSnapshots() { holder_.close(); }

  backup::SnapshotHolder& holder() { return holder_; }
  /// `text` is static, or null.
  void say_after_signal(const char* text) { last_words_ = text; }

 private:
  backup::SnapshotHolder holder_;
  std::atomic<const char*> last_words_ = nullptr;
  const ExitCleanup cleanup_;
};

}  // namespace multiraft::cli
