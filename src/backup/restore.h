#pragma once
// Brings a backup into a new cluster, or some of its groups and ranges into any cluster. Without
// further permissions, what gets the keys must still be empty.

#include <atomic>
#include <boost/json/fwd.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backup/access.h"
#include "backup/archive.h"
#include "backup/clients.h"
#include "backup/load_pipeline.h"
#include "backup/placer.h"
#include "backup/progress.h"
#include "backup/relation.h"
#include "backup/restore_journal.h"
#include "backup/restore_permissions.h"
#include "backup/source.h"
#include "backup/source_check.h"
#include "backup/state_reader.h"
#include "backup/store_snapshot.h"
#include "client/api/retry.h"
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
/// Blocks, and starts threads of its own. After an error, a new Restorer with `goes_on` resumes
/// from the position that the cluster has recorded. An existing key is never replaced.
class Restorer {
 public:
  struct Options {
    Source* source = nullptr;        ///< Outlives the Restorer.
    size_t parallel = 0;             ///< Pieces in flight. 0 chooses by the number of nodes.
    bool goes_on = false;            ///< Resumes this restore, or does nothing if it has finished.
    bool repeats = false;            ///< Runs even if the same restore has ended before.
    bool accepts_abandoned = false;  ///< An abandoned restore counts as finished.
    bool accepts_partial = false;    ///< Groups and ranges that the backup lacks stay empty.
    bool accepts_older_access = false;  ///< See Source::read_later_registries().
    RestorePermissions permissions;
    UserFlags user_flags;
    /// The caller has founded the cluster and keeps its keys closed, so nobody can read them to
    /// check that it is empty.
    bool is_target_new = false;
    bool is_checked = false;  ///< The caller has run check_source().
    /// For a full restore by several processes, which each load the files of one share. The first
    /// one does all other steps, and also loads the shares that are not done when it gets there.
    struct Share {
      uint64_t number = 1;  ///< From 1 to `count`.
      uint64_t count = 1;
    } share;
    bool is_dry = false;  ///< Makes all checks, and changes nothing.
    /// With either of these only a part is restored, and no rules or borders. Groups and ranges
    /// have their numbers in the backup.
    std::vector<GroupId> only_groups;
    std::optional<registry::RestoreSpan> only_keys;
    Progress progress;
    Progress warn;  ///< For what cannot be brought back as it was.
    /// What the warning about expired keys recommends.
    std::string revival_command =
        "multiraftctl backup rollback LOCATION --start '' --keep-existing --include-expired --ttl "
        "DURATION";
    /// Called once the cluster has recorded this run, before any other change. May be null.
    std::function<void()> on_started;
  };
  /// `clients` outlives it, and its stop() ends a run with kCancelled.
  Restorer(Clients& clients, Options options);

  /// Changes nothing before backup and cluster have been checked. kConflict: a permission is
  /// missing, or the cluster is the one that was saved and gets all of the backup, or the backup is
  /// partial, or this run contradicts the cluster's record of restores. kUnavailable names the
  /// nodes that the restore needs if they are down. kNotFound: the backup lacks the chosen part.
  Status run();

  /// The snapshot of a single store or of an etcd, and the new group that gets it.
  struct StoreFile {
    std::string path;
    GroupId group;
    std::vector<NodeId> voters;
    std::string settings_json;  ///< An object with the settings that replace those of the file.
    StoreSnapshotOptions reading;
    bool keeps_client_ca = false;  ///< Otherwise the settings must replace the CA of the file.
  };
  /// Of the options it only uses `goes_on`, `accepts_partial`, `progress` and `warn`. kConflict:
  /// the group exists, and was not restored from this file.
  Status run(const StoreFile& file);

 private:
  using PresentUsers = std::map<std::string, PresentUser>;

  /// Valid once the journal has been read.
  bool is_resumed() const { return journal_.unfinished() != nullptr; }
  bool is_part() const { return !options_.only_groups.empty() || options_.only_keys; }
  Status check();
  /// Reduces the archive to the chosen files and checks them.
  Status choose_files();
  /// Reads those of the files that have no entry in summaries_ yet.
  Status summarize(std::vector<ArchiveFile> files);
  /// Counts the chosen keys of the rows that it gets.
  RowObserver key_counter();
  /// Refuses a span without keys, such as the empty range that a recovery has left.
  Status check_has_keys(const registry::RegistryView& former);
  void warn_of_expired_keys() const;
  /// Reads the recorded restores. A partial restore waits while another one makes progress.
  Status await_turn();
  /// Checks the cluster and records this run. False if there is nothing left to do.
  Result<bool> start(const registry::RegistryView& former);
  /// Compares this run with the recorded restores. False if there is nothing left to do.
  Result<bool> check_history();
  Status skip_unused_default_group();
  /// Waits a little for nodes and deletions that are in the way, and then refuses.
  Status check_obstacles(const registry::RegistryView& former);
  /// Ends the record if the cluster has refused the groups of a new restore. False if it stays.
  bool withdraw(const Status& failure);
  Status restore(const registry::RegistryView& former);
  Status restore_all(const registry::RegistryView& former);
  Status prepare_ranges(const registry::RegistryView& former);
  Status await_balance();
  /// The explicit groups of the backup, also those that it lacks. Without the stores.
  std::vector<GroupId> explicit_groups() const;
  Status create_groups(const registry::RegistryView& former);
  Status create_listed_groups(const boost::json::value& groups);
  /// Makes the groups close the keys of this restore. It may raise floor_.
  Status close_groups(const registry::RegistryView& former);
  Status set_rules(const std::vector<placement::Rule>& rules);
  Status divide_ranges(const registry::RegistryView& former);
  /// Lets merges remove the boundaries that were automatic in the saved cluster.
  void release_boundaries(const registry::RegistryView& former);
  Status split_at(std::span<const std::string> keys, uint64_t sticky_seconds);
  // -- restore_shares.cc
  /// The first file of a share, as an index into the manifest.
  uint64_t first_file_of(uint64_t share) const;
  std::vector<ArchiveFile> files_of_share() const;
  /// For all shares but the first.
  Status load_share();
  /// Waits until the record has come to this file. Null if the restore has finished.
  Result<const registry::RestoreRecord*> await_file(uint64_t file, const std::string& why);
  // -- restore_target.cc
  /// Refuses to begin without the permissions that the state of the cluster calls for.
  Status check_target();
  /// Says which of the chosen groups or spans has keys. Empty if none has.
  Result<std::string> find_keys_of_part();
  // -- restore_users.cc
  bool restores_users() const;
  /// Valid after plan_access().
  SavedCredentials credentials_to_confirm() const;
  /// Refuses a choice of users that this run could not carry out.
  Status check_user_flags() const;
  /// Decides which access comes back, and narrows the client CAs of stores_ accordingly.
  Status plan_access(const registry::RegistryView& former);
  /// Fills revocations_. Refuses if a node of the cluster uses a revoked key.
  Status plan_revocations();
  void announce_access();
  Status restore_revocations();
  /// Without their tokens.
  Result<PresentUsers> ask_users();
  Status restore_users(const registry::RegistryView& former);
  /// Removes the grants for groups that this restore has not brought back.
  Status drop_orphaned_grants(const registry::RegistryView& former);
  /// `conditions` guard the change of the grants, and the deletion.
  Status change_user(const std::string& name, const UserChange& change,
                     const std::vector<client::Field>& conditions);
  // -- restore_keys.cc
  void connect_to_nodes();
  /// Sends a piece without rows to each group of this restore.
  Status raise_floors(const registry::RegistryView& former, kv::Revision floor, bool closes);
  Status load_files();
  Status load(std::vector<LoadPipeline::File> files, bool records_progress = true);
  RowSource rows_of(const ArchiveFile& file);
  // -- restore_stores.cc
  /// Fills stores_, and drops from the archive the stores that need or can get no restoration.
  Status find_stores(const registry::RegistryView& former);
  /// False if an interrupted restoration has completed the store; an error if the group is in use.
  /// `rows` are those for the store, or null if the backup lacks them.
  Result<bool> needs_restoration(GroupId store, const RowSource& rows);
  /// Refuses a store that cannot be restored as it was, unless a partial result is accepted.
  Status check_whole(GroupId store, const registry::StoreRecord& record) const;
  Status create_stores(const registry::RegistryView& former, Placer& placer);
  /// Adds to saved_ports_ the ports that the stores of this registry use or have used.
  void collect_ports(const registry::RegistryView& saved);
  /// Keeps operators from giving those saved_ports_ that no restored store gets to a new store.
  Status reserve_ports();
  Status open_store(GroupId store);
  /// Sends a change whose HTTP status is its whole result.
  Status apply(client::Request request);
  uint64_t now_ms() const;
  /// The later of this machine's time and the cluster's, because a floor from a clock that is
  /// behind can repeat revisions.
  uint64_t floor_time_ms() const;

  Clients& clients_;
  const std::unique_ptr<client::Client> direct_client_;
  client_api::RetryingClient client_;
  env::Environment& env_;
  const Options options_;
  Archive archive_;
  RestoreJournal journal_{client_};
  registry::RestoreSource source_;
  registry::RestoreScope scope_;
  registry::RestorePosition resumed_at_;
  std::map<std::string, uint64_t> file_numbers_;   ///< The place of each file in the manifest.
  std::map<std::string, StateSummary> summaries_;  ///< By the name of a file.
  std::map<std::string, registry::RestoreSpan>
      chosen_keys_;  ///< By the name of a file. The default is all keys.
  std::map<GroupId, registry::StoreSettings> stores_;
  registry::FormerPorts saved_ports_;
  BackupOrigin origin_;
  ClusterHistory history_;
  Access saved_access_;
  Access access_;  ///< What is left of saved_access_ after the later withdrawals.
  std::vector<registry::Revocation> revocations_;  ///< Those that the cluster still lacks.
  kv::Revision floor_;
  uint64_t began_ms_ = 0;  ///< By the cluster's clock.
  std::atomic<bool> has_chosen_keys_ = false;
  std::atomic<uint64_t> expired_keys_ = 0;
  /// Null unless this process may load files that only another share has checked.
  std::shared_ptr<HoleFinder> holes_;
  bool has_groups_ = false;  ///< The groups exist, so keys may have been closed or loaded.
  // -- Set by connect_to_nodes().
  std::optional<NodeClients> nodes_;
  std::optional<KeyLoader> loader_;
  size_t parallel_ = 1;
  size_t parallel_steps_ = 1;  ///< For splits and revisions, which mostly wait.
};

}  // namespace multiraft::backup
