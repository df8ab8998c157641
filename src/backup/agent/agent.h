#pragma once
// Keeps a cluster restorable to any checkpoint of the last days.

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "backup/agent/base_pacing.h"
#include "backup/agent/follow_options.h"
#include "backup/agent/layout.h"
#include "backup/agent/reporter.h"
#include "backup/agent/routine.h"
#include "backup/agent/shared_bases.h"
#include "backup/clients.h"
#include "backup/snapshot_holder.h"
#include "backup/storage/storage.h"
#include "base/mutex.h"
#include "client/api/failure.h"

namespace multiraft::agent {

struct Identification;
struct Segment;

/// How long Agent::close() waits for the last restore point.
inline constexpr int64_t kLastPointPatienceNs = 15 * env::kSecond;

/// It keeps no state besides the location, so it may be killed at any moment and started anywhere.
class Agent {
 public:
  using MakeClients = std::function<std::unique_ptr<backup::Clients>()>;

  /// `storage` outlives it.
  Agent(MakeClients make_clients, storage::Storage& storage, FollowOptions options);
  ~Agent();

  /// Blocks until a failure that waiting cannot cure, or until close(). Stands by while another
  /// agent is active. Once it has begun, it waits through every failure of the storage.
  client_api::Failure run();
  /// For a process that is ending. Saves a last restore point, and gives back the snapshot and the
  /// turn. Fails unless that point was saved, or is another agent's task. After the end of run()
  /// or another close(), it saves nothing and succeeds. Any thread.
  Status close();

 private:
  struct Turn;

  /// Waits a moment for an agent that is only just starting. Null if it has no turn then.
  std::shared_ptr<Turn> await_turn();
  Status save_last_point_in_time(std::shared_ptr<Turn> turn);
  /// Returns kCancelled if the turn has ended, and another one may follow.
  client_api::Failure take_turn();
  /// Retries `step` through outages of the cluster and of the storage, and reports each result.
  client_api::MaybeFailure retry_and_report(const backup::Clients& clients,
                                            absl::FunctionRef<client_api::MaybeFailure()> step,
                                            absl::FunctionRef<void()> on_failure);
  /// Without the turn, it first makes the backup known to the cluster.
  client_api::MaybeFailure examine(bool has_turn, Identification& found);
  /// Waits for the turn. If the location turns out to be a copy meanwhile, it gets an identity of
  /// its own, and the result is kCancelled.
  client_api::MaybeFailure acquire(const Identity& identity, std::function<void()> on_lost);
  client_api::MaybeFailure separate_copy(Identity identity, const Record& original);
  /// Gives the location its identity, unless it has one. Sets `lineage` from cluster version 7.
  client_api::MaybeFailure claim(Identity& identity, std::optional<Lineage>& lineage);
  client_api::MaybeFailure store_identity(Identity& identity);
  /// Fails unless the cluster may write to the location, and sets the epoch that `identity` needs.
  client_api::MaybeFailure check_succession(const std::map<RunId, Segment>& segments,
                                            const Record& record, Identity& identity);
  Status storage_error(const Status& error) const;

  const MakeClients make_clients_;
  storage::Storage& storage_;
  const FollowOptions options_;
  const std::unique_ptr<backup::Clients> clients_;
  backup::SnapshotHolder snapshots_;
  Reporter reporter_;
  // -- Used by run().
  const std::unique_ptr<client::Client> client_;
  BasePacing pacing_;
  std::string name_;  ///< Of the record. It is a guess until the location has been read.
  bool has_begun_ = false;

  Mutex mutex_;
  Condition changed_;
  bool is_closed_ MR_GUARDED_BY(mutex_) = false;
  bool owes_last_point_ MR_GUARDED_BY(mutex_) = true;
  std::optional<Status> last_point_ MR_GUARDED_BY(mutex_);  ///< The result of saving it.
  bool has_finished_ MR_GUARDED_BY(mutex_) = false;
  std::shared_ptr<Turn> turn_ MR_GUARDED_BY(mutex_);
  const std::unique_ptr<env::Executor> finisher_;
  BaseHelper helper_{*clients_, storage_, options_};
  Routine helping_;
};

}  // namespace multiraft::agent
