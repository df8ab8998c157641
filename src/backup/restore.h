#pragma once
// Brings a backup into a new cluster, or some of its groups and ranges into any cluster. What gets
// the keys must still be empty.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backup/archive.h"
#include "backup/placer.h"
#include "backup/retrying_client.h"
#include "backup/save.h"
#include "backup/state_reader.h"
#include "env/env.h"
#include "kv/command.h"
#include "kv/record.h"
#include "kv/types.h"
#include "multiraft/client.h"
#include "multiraft/status.h"

namespace multiraft::backup {

/// Every key comes back with its value, its revision and its time to live. Later revisions of a
/// group are above all that the former cluster can have given out: a client that has seen an ETag
/// there never meets it on another value here. Idempotency keys are not brought back.
///
/// Blocks; one thread. After an error it may be repeated with `goes_on`.
class Restorer {
 public:
  /// The keys [start, end) of the sharded keyspace. An empty `end` is its end.
  struct Span {
    std::string start;
    std::string end;
  };
  struct Options {
    std::string directory;
    bool goes_on = false;          ///< Groups need not be empty.
    bool accepts_partial = false;  ///< Groups and ranges that the backup lacks stay empty.
    bool is_checked = false;       ///< The caller has run check_archive().
    /// With either of these only a part is restored, and no rules or borders. Groups and ranges
    /// have their numbers in the backup.
    std::vector<GroupId> only_groups;
    std::optional<Span> only_keys;
    Progress progress;
    Progress warn;  ///< For what cannot be brought back as it was.
  };
  /// `client` and `env` outlive it. `client` takes no other calls meanwhile.
  Restorer(client::Client& client, env::Environment& env, Options options);

  /// Changes nothing before backup and cluster have been checked. kConflict: the cluster has keys
  /// already, or is the one that was saved and gets all of the backup, or the backup is partial.
  Status run();

  /// The backup of a single etcd store, and the new group that gets it.
  struct StoreFile {
    std::string path;
    GroupId group;
    std::vector<NodeId> voters;
    std::string settings_json;  ///< An object with the settings that replace those of the file.
  };
  /// Of the options it only uses `goes_on` and `progress`. kConflict: the group exists.
  Status run(const StoreFile& file);

 private:
  /// A file of a range, and those of its keys that are restored.
  struct RangePart {
    ArchiveFile file;
    Span keys;
  };

  bool is_part() const { return !options_.only_groups.empty() || options_.only_keys; }
  Status check();
  /// Reduces the archive to the chosen files and checks them.
  Status choose_files();
  Status check_all_empty(const registry::RegistryView& former);
  Status restore_part();
  Status restore_all(const registry::RegistryView& former);
  Status load_with_placement_paused(const registry::RegistryView& former);
  Status await_moves();
  Status pause_placement(bool paused);
  Status check_empty(const std::string& keyspace, const Span& keys = {});
  /// The explicit groups of the backup, also those that it lacks. Without the stores.
  std::vector<GroupId> explicit_groups() const;
  Status create_groups(const registry::RegistryView& former);
  Status raise_ranges();
  Status set_rules(const std::vector<placement::Rule>& rules);
  Status set_users(const auth::UserTable& users);                    ///< In restore_users.cc.
  Status restore_revocations(const registry::RegistryView& former);  ///< In restore_users.cc.
  Status divide_ranges(const registry::RegistryView& former);
  Status load(const ArchiveFile& file, const Span& keys = {});
  /// Gathers the rows with these keys, and sends them to `group` whenever they fill a piece.
  RecordSink sender_to(GroupId group, const Span& keys);
  // -- restore_stores.cc
  /// Fills stores_, and drops from the archive the stores that need or can get no restoration.
  Status find_stores(const registry::RegistryView& former);
  /// False if an interrupted restoration has completed the store; an error if the group is in use.
  Result<bool> needs_restoration(GroupId store);
  Status create_stores(const registry::RegistryView& former, Placer& placer);
  Status open_store(GroupId store);
  /// Sends the rows that have gathered.
  Status send(GroupId group);
  /// Sends the rows from `first` on that belong to one group, at least one if there are any.
  /// Returns where the next piece begins.
  Result<size_t> send_piece(GroupId group, size_t first);
  /// False if the group is not, or not yet, the one to ask.
  Result<bool> post(GroupId group, const kv::Load& piece);
  Status call(std::string target, std::string body, std::string method = "POST");
  uint64_t now_ms() const;

  client::Client& direct_client_;
  RetryingClient client_;
  env::Environment& env_;
  const Options options_;
  Archive archive_;
  std::vector<RangePart> range_parts_;  ///< If only a part is restored.
  std::map<GroupId, registry::StoreSettings> stores_;
  kv::Revision floor_;
  std::vector<std::pair<std::string, std::string>> rows_;  ///< Keys and what is stored for them.
  size_t row_bytes_ = 0;
  uint64_t bytes_loaded_ = 0;
};

}  // namespace multiraft::backup
