#pragma once
// Implements Administration: changes go to the controller, answers come from the registry.

#include "admission/quota.h"
#include "nodes/report_table.h"
#include "service/administration.h"
#include "service/group_finder.h"

namespace multiraft::service {

struct NodeServiceContext;
class NodeAdministration final : public Administration {
 public:
  /// All must outlive this object.
  NodeAdministration(const NodeServiceContext& context, env::Executor& executor,
                     GroupFinder& finder)
      : context_(context), executor_(executor), finder_(finder) {}

  void change(const Caller& caller, Change change, const ChangeOptions& options,
              Callback<void(Reply<ChangeAnswer>)> done) override;
  void list_operations(OperationId from, size_t limit,
                       Callback<void(Reply<OperationPage>)> done) override;
  void operation(OperationId id, int64_t wait_ns,
                 Callback<void(Reply<OperationPage>)> done) override;
  void list_restores(Callback<void(Reply<registry::Restores>)> done) override;
  std::shared_ptr<const registry::FeedTable> known_feeds() const override;
  void list_feeds(Callback<void(FeedList)> done) override;
  void list_backups(Callback<void(Reply<std::vector<BackupHealth>>)> done) override;
  void list_fences(Callback<void(Reply<FenceList>)> done) override;
  void explain_placement(GroupId range, Callback<void(Reply<PlacementStatus>)> done) override;
  void force_placement(const Caller& caller, Callback<void(Reply<PlacementStatus>)> done) override;
  void list_rules(Callback<void(std::shared_ptr<const placement::RuleSet>)> done) override;
  void list_revocations(const Caller& caller, Callback<void(Reply<CertificateKeys>)> done) override;
  Users known_users() const override;
  bool has_caught_up() const override;
  uint64_t unix_ms() const override;
  void list_users(const Caller& caller, Callback<void(Reply<Users>)> done) override;
  void find_unconfirmed_nodes(int64_t wait_ns, Callback<void(Unconfirmed)> done) override;
  void health(Callback<void(const Health&)> done) override;
  void check_stop(StopRequest request, Callback<void(Reply<StopVerdict>)> done) override;
  ReadinessCheck voters_caught_up() override;
  std::vector<env::KeptEvent> events(uint64_t after, size_t limit) const override;
  std::unique_ptr<EventWatch> watch_events(uint64_t after, Task wake) override;
  void group_metrics(Callback<void(std::string)> done) override;
  void take_snapshot(const Caller& caller, GroupId group,
                     Callback<void(Reply<SnapshotAnswer>)> done) override;
  void backup(const Caller& caller, GroupId group, KeptView view, Task wake,
              Callback<void(Reply<BackupAnswer>)> done) override;
  Error view_missing(GroupId group, NodeId keeper) const override;
  void recover(const Caller& caller, RecoveryRequest request,
               Callback<void(Reply<RecoveryAnswer>)> done) override;
  void rebuild_registry(const Caller& caller, bool dry_run,
                        Callback<void(Reply<RebuildAnswer>)> done) override;
  // -- node_set_aside.cc
  void list_set_aside(const Caller& caller, NodeId node, std::string after, size_t limit,
                      Callback<void(Reply<SetAsidePage>)> done) override;
  void read_set_aside(const Caller& caller, NodeId node, std::string id, Task wake,
                      Callback<void(Reply<BackupAnswer>)> done) override;
  void delete_set_aside(const Caller& caller, NodeId node, std::string id,
                        Callback<void(Reply<ChangeAnswer>)> done) override;
  // -- range_survey.cc
  void measure_ranges(NodeId leader, std::vector<GroupId> ranges,
                      Callback<void(Result<Measurements>)> done) override;
  void rank_ranges(Callback<void(RangeRanking)> done) override;
  RangePage find_range_page(const PageChoice& choice) const override;

 private:
  using Started = Callback<void(cluster::ChangeResult)>;

  void change_authorized(const Caller& caller, Change change, const ChangeOptions& options,
                         Callback<void(Reply<ChangeAnswer>)> done);
  void start(registry::RegistryCommand command, const ChangeOptions& options, Started done);
  /// For a cluster whose registry cannot check preconditions yet (node_preconditions.cc).
  void start_after_local_check(registry::RegistryCommand command, const ChangeOptions& options,
                               Started done);
  void start(MoveReplica move, const ChangeOptions& options, Started done);
  static Error too_many_backups();
  void check_stop_with(StopRequest request, nodes::FreshReports reports,
                       Callback<void(Reply<StopVerdict>)> done);
  /// Runs the task once this node's registry is up to date, or cannot be brought up to date.
  void refresh_registry(Task task);
  /// The same for a caller that must not take an outdated registry for the current one.
  void read_registry(Callback<void(const Status&)> done);
  Error to_error(const cluster::ChangeResult& result, GroupId group,
                 std::string_view not_found) const;

  const NodeServiceContext& context_;
  env::Executor& executor_;
  GroupFinder& finder_;
  /// Each running backup keeps old versions of keys in the engine, and a thread of the pool busy.
  static constexpr size_t kBackupsMax = 4;
  admission::Quota backups_{kBackupsMax, admission::Resource::kRequests};
};

}  // namespace multiraft::service
