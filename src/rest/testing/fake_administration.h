#pragma once
// An Administration for tests with fixed answers.

#include "service/administration.h"

namespace multiraft::rest {

class FakeCluster;

/// Records calls in FakeCluster::calls(): "delete 7 wait 30", "change 1 whole 1v 2l force", ...
class FakeAdministration final : public service::Administration {
 public:
  /// Without an executor, answers come before the call returns.
  FakeAdministration(FakeCluster& cluster, env::Environment& env, env::Executor& worker,
                     env::Executor* executor)
      : cluster_(cluster), env_(env), worker_(worker), executor_(executor) {}

  void change(const Caller& caller, service::Change change, const service::ChangeOptions& options,
              Callback<void(service::Reply<service::ChangeAnswer>)> done) override;
  void list_operations(service::OperationId from, size_t limit,
                       Callback<void(service::Reply<service::OperationPage>)> done) override;
  void operation(service::OperationId id, int64_t wait_ns,
                 Callback<void(service::Reply<service::OperationPage>)> done) override;
  void explain_placement(GroupId,
                         Callback<void(service::Reply<service::PlacementStatus>)> done) override {
    done({service::PlacementStatus(), {}});
  }
  void force_placement(const Caller&,
                       Callback<void(service::Reply<service::PlacementStatus>)> done) override {
    explain_placement({}, std::move(done));
  }
  void measure_ranges(NodeId, std::vector<GroupId> ranges,
                      Callback<void(Result<service::Measurements>)> done) override {
    service::Measurements all;
    for (const GroupId id : ranges)
      all.push_back({id, {1'000, 20, 30, 400, false, {"it is small"}}});
    done(std::move(all));
  }
  void rank_ranges(Callback<void(service::RangeRanking)> done) override { done({}); }
  service::RangePage find_range_page(const service::PageChoice&) const override { return {}; }
  void list_restores(Callback<void(service::Reply<registry::Restores>)> done) override {
    done({registry::Restores()});
  }
  std::shared_ptr<const registry::FeedTable> known_feeds() const override {
    return service::FeedList().feeds;
  }
  void list_feeds(Callback<void(service::FeedList)> done) override { done({}); }
  /// Has one record, "nightly".
  void list_backups(
      Callback<void(service::Reply<std::vector<service::BackupHealth>>)> done) override;
  /// Has no fences.
  void list_fences(Callback<void(service::Reply<service::FenceList>)> done) override {
    done({service::FenceList{{}, "1"}});
  }
  void list_rules(Callback<void(std::shared_ptr<const placement::RuleSet>)> done) override {
    done(std::make_shared<placement::RuleSet>());
  }
  void list_revocations(const Caller&,
                        Callback<void(service::Reply<service::CertificateKeys>)> done) override {
    done({std::make_shared<const service::KeyTable>(), {}});
  }
  service::Users known_users() const override { return std::make_shared<auth::UserTable>(); }
  bool has_caught_up() const override { return true; }
  uint64_t unix_ms() const override { return 1; }
  void list_users(const Caller&, Callback<void(service::Reply<service::Users>)> done) override {
    done({known_users(), {}});
  }
  void find_unconfirmed_nodes(int64_t, Callback<void(Unconfirmed)> done) override { done({}); }
  void health(Callback<void(const service::Health&)> done) override;
  void check_stop(service::StopRequest request,
                  Callback<void(service::Reply<service::StopVerdict>)> done) override;
  service::ReadinessCheck voters_caught_up() override;
  std::vector<env::KeptEvent> events(uint64_t after, size_t limit) const override;
  std::unique_ptr<service::EventWatch> watch_events(uint64_t after, Task wake) override;
  void group_metrics(Callback<void(std::string)> done) override { done("fake_group 1\n"); }
  void take_snapshot(const Caller& caller, GroupId group,
                     Callback<void(service::Reply<service::SnapshotAnswer>)> done) override;
  void recover(const Caller& caller, service::RecoveryRequest request,
               Callback<void(service::Reply<service::RecoveryAnswer>)> done) override;
  void rebuild_registry(const Caller& caller, bool dry_run,
                        Callback<void(service::Reply<service::RebuildAnswer>)> done) override;
  void list_set_aside(const Caller&, NodeId, std::string, size_t,
                      Callback<void(service::Reply<service::SetAsidePage>)> done) override {
    done({service::SetAsidePage(), {}});
  }
  void read_set_aside(const Caller&, NodeId, std::string, Task,
                      Callback<void(service::Reply<service::BackupAnswer>)> done) override {
    done({service::Error{StatusCode::kNotFound, "no such copy", {}, "no_such_copy"}, {}});
  }
  void delete_set_aside(const Caller&, NodeId, std::string,
                        Callback<void(service::Reply<service::ChangeAnswer>)> done) override {
    done({service::ChangeAnswer(), {}});
  }
  void backup(const Caller& caller, GroupId group, service::KeptView view, Task wake,
              Callback<void(service::Reply<service::BackupAnswer>)> done) override;
  service::Error view_missing(GroupId, NodeId) const override {
    return {StatusCode::kConflict, "that state is no longer kept", {}};
  }

 private:
  template <class T>
  void answer(std::string call, Callback<void(service::Reply<T>)> done, T value);

  FakeCluster& cluster_;
  env::Environment& env_;
  env::Executor& worker_;
  env::Executor* const executor_;
};

}  // namespace multiraft::rest
