#pragma once
// Implements Service: data requests go to the host, changes of the cluster to the controller. The
// registry knows which nodes have a group. One per worker, used on that worker's thread.

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "admission/controller.h"
#include "cluster/controller.h"
#include "host/node_host.h"
#include "kv/command.h"
#include "kv/kv_engine.h"
#include "nodes/report_table.h"
#include "registry/replica_trust.h"
#include "service/group_finder.h"
#include "service/health/health_monitor.h"
#include "service/history/range_history.h"
#include "service/leader_gauge.h"
#include "service/node_administration.h"
#include "service/registry_ranges.h"
#include "service/service.h"
#include "service/txn/part_reader.h"
#include "service/watch/watch_dispatcher.h"

namespace multiraft::service {

class LockQueue;
class ReservationGate;
class WriteHolds;

using registry::ReplicaTrust;

/// Shared by the services of all workers; must outlive them.
struct NodeServiceContext {
  const nodes::ReportTable no_reports{};
  NodeId node;
  /// What the state directory said at the start; 0 if the node had not joined a cluster then.
  ClusterId stored_cluster;
  host::NodeHost* host = nullptr;
  cluster::Controller* controller = nullptr;
  env::Clock* clock = nullptr;
  env::MonotonicTime started;
  admission::Controller* admission = nullptr;
  WatchDispatcher* watch_feed = nullptr;
  const env::EventHistory* events = nullptr;
  const nodes::ReportTable* reports = &no_reports;
  std::string program_version;
  /// Whether this node's groups have leaders. Any thread.
  std::function<LeaderGauge()> leaders;
  /// Returns the metrics in Prometheus text format. Any thread.
  std::function<std::string(const host::HostStats&)> render_metrics;
  /// How long this node has known no leader of group 0; 0: it knows one. Any thread.
  std::function<int64_t()> registry_silence_ns = [] { return 0; };
  nodes::ReportCollector collect_reports;
  /// May be empty. Any thread.
  std::function<std::vector<std::string>()> security_problems;
  /// So long after `started`, health reports a cluster without a backup. 0: never.
  int64_t expect_backup_ns = 0;
  mutable HealthMonitor health;
  /// Any thread.
  std::function<ReplicaTrust(GroupId)> replica_trust = [](GroupId) {
    return ReplicaTrust::kTrusted;
  };
  /// A read that begins at `key` was served from a range. Any thread.
  std::function<void(GroupId, std::string_view key, size_t bytes)> on_range_read =
      [](GroupId, std::string_view, size_t) {};
  /// A transaction that only reads was served from a range. Any thread.
  std::function<void(GroupId, const kv::Transaction&)> on_range_transaction =
      [](GroupId, const kv::Transaction&) {};
  /// Whether a range refuses to grow until it is split. Any thread.
  std::function<bool(GroupId)> is_range_full = [](GroupId) { return false; };
  /// Whether all members of the group have space for kv::Stamp::keeps_long. Any thread.
  std::function<bool(GroupId)> has_request_space = [](GroupId) { return true; };
  /// Adds what the replica here knows about a store. Any thread.
  std::function<void(GroupInfo&)> describe_store = [](GroupInfo&) {};
  /// See RangeHistory::snapshot_bytes(). Any thread.
  std::function<uint64_t(uint64_t)> snapshot_bytes = [](uint64_t) { return uint64_t{0}; };
  std::vector<std::shared_ptr<LockQueue>> lock_queues;  ///< One per worker of the host.
  std::shared_ptr<ReservationGate> reservation_gate;
  std::shared_ptr<WriteHolds> holds;  ///< The host's WriteGate. Null: the node makes no cuts.
  std::atomic<bool> ready{false};     ///< Set by the controller, forever.
  std::atomic<bool> draining{false};
  /// The node was started to restore a backup, and the registry may not have recorded that yet.
  std::atomic<bool> expects_restore{false};

  /// Runs the task on `executor`, which is the calling thread, once this node's registry is up to
  /// date or cannot be brought up to date.
  void refresh_registry(env::Executor& executor, Task task) const;

  // -- Any thread.
  HealthFacts health_facts() const;
  bool is_node_dead(NodeId other) const;
  /// Like NodeHost::read(), but a replica whose state may be wrong counts as missing, so
  /// that the request goes to another member. If all may be wrong, the read is refused.
  void read_trusted(GroupId group, host::ReadMode mode, Callback<void(host::ReadPermit)> done,
                    const host::Patience& patience = {}) const;
};

class NodeService final : public Service, RangeHistory, PartReader {
 public:
  NodeService(const NodeServiceContext& context, env::Executor& executor)
      : context_(context), executor_(executor), ranges_(context.controller, context.clock) {}

  NodeId node() const override { return context_.node; }
  ClusterId cluster() const override;
  std::string history_of(GroupId group) const override;
  void refresh_history(Callback<void(Reply<Done>)> done) override;
  const RangeDirectory& ranges() const override { return ranges_; }
  Administration& administration() override { return administration_; }
  RangeHistory* range_history() override { return context_.holds ? this : nullptr; }
  PartReader* part_reader() override { return this; }
  std::vector<MemberAddress> members_of(GroupId group) const override;
  void write(const Caller& caller, GroupId group, SharedBytes command,
             Callback<void(Reply<WriteAnswer>)> done) override;
  void read(const Caller& caller, GroupId group, std::string key, const ReadOptions& options,
            Callback<void(Reply<ReadAnswer>)> done) override;
  void scan(const Caller& caller, GroupId group, ScanQuery query, const ReadOptions& options,
            Callback<void(Reply<ScanAnswer>)> done) override;
  void read_transaction(const Caller& caller, GroupId group, SharedBytes command,
                        Callback<void(Reply<WriteAnswer>)> done) override;
  void watch(const Caller& caller, GroupId group, WatchRequest request, Task wake,
             Callback<void(Reply<WatchAnswer>)> done) override;
  void list_groups(GroupId from, size_t limit, Callback<void(Reply<GroupPage>)> done) override;
  void group_info(GroupId group, Callback<void(Reply<GroupInfo>)> done) override;
  void measure_group(GroupId group, Callback<void(Reply<GroupInfo>)> done) override;
  void range_stats(GroupId range, NodeId leader, Callback<void(Result<RangeStats>)> done) override;
  void list_nodes(Callback<void(Reply<std::vector<NodeInfo>>)> done) override;
  void cluster_info(Callback<void(Reply<ClusterInfo>)> done) override;
  void create_group(const Caller& caller, GroupId group, std::vector<NodeId> nodes,
                    Callback<void(Reply<Done>)> done) override;
  void split_range(const Caller& caller, GroupId range, std::string key,
                   Callback<void(Reply<Done>)> done) override;
  void transfer_leadership(const Caller& caller, GroupId group, NodeId to,
                           Callback<void(Reply<GroupInfo>)> done) override;
  void remove_member(const Caller& caller, GroupId group, NodeId node,
                     Callback<void(Reply<Done>)> done) override;
  std::optional<std::string> version_wait() const override;
  std::vector<ReadinessCheck> readiness() override;
  void metrics(Callback<void(std::string)> done) override;

  /// Lets a command wait for its keys in the LockQueue of the range's leader.
  void write_in_turn(const admission::Account& account, GroupId range, SharedBytes command,
                     Callback<void(Reply<WriteAnswer>)> done, uint64_t reservation = 0);

 private:
  using Account = admission::Account;
  using WriteDone = Callback<void(Reply<WriteAnswer>)>;
  using WatchDone = Callback<void(Reply<WatchAnswer>)>;
  using PermitDone = Callback<void(host::ReadPermit)>;
  /// Where a read runs first, and in which queue of the worker it waits.
  enum class Effort : uint8_t { kOneKey, kSomeKeys, kPoolOnly };

  void take_part(CutRequest request, Callback<void(RoundReports)> done) override;
  uint64_t snapshot_bytes(uint64_t number) const override {
    return context_.snapshot_bytes(number);
  }
  void read_changes(const Caller& caller, GroupId range, kv::ChangesRequest request,
                    const ReadOptions& options, Callback<void(Reply<ChangesAnswer>)> done) override;

  /// The parts of write() and read() that follow the checks of the request.
  void propose(const Account& account, GroupId group, SharedBytes command, WriteDone done);
  void read_key(Account account, GroupId group, std::string key, const ReadOptions& options,
                Callback<void(Reply<ReadAnswer>)> done);
  /// For a command of a write fence other than the holder's writes.
  void change_fence(const Account& account, GroupId range, SharedBytes command, WriteDone done);
  /// For the holder's writes. If a disk or the range is full, the returned callback proposes them
  /// again on the condition that they need no space.
  WriteDone retrying_without_growth(const Account& account, GroupId range, SharedBytes command,
                                    WriteDone done);
  void answer_write(GroupId group, host::WriteResult result, WriteDone done);

  using Selectors = std::shared_ptr<const std::vector<kv::Selector>>;

  // -- Pages of scans.
  struct PageRead;
  using PageReadPtr = std::shared_ptr<PageRead>;
  using ScanDone = Callback<void(Reply<ScanAnswer>)>;
  /// Any thread.
  Result<ScanAnswer> fetch_page(const PageReadPtr& read, const Account& account,
                                const kv::KvReader& reader, kv::ReadTier tier) const;
  /// Any thread. The page may end before a lock.
  void read_page(const PageReadPtr& read, const ReadOptions& of_permit, ScanDone done);
  /// Reads the page again in a turn if a lock has cut off most of it.
  void read_whole_page(PageReadPtr read, ScanDone done);
  void expect_page_turns(GroupId range);
  void peek_at_page(PageReadPtr read, ScanDone done);
  void read_page_in_turn(PageReadPtr read, Selectors keys, ScanDone done);

  // -- Reads that wait at the leader.
  void read_part(const Caller& caller, GroupId range, std::shared_ptr<const PartRequest> request,
                 Callback<void(Reply<PartAnswer>)> done) override;
  /// Any thread. `feed` may be null.
  Result<PartAnswer> fetch_part(const Account& account, GroupId range, const PartRequest& request,
                                GroupFeed* feed, const kv::KvReader& reader,
                                kv::ReadTier tier) const;
  /// Like permit(), but fails with kWrongNode if another node leads.
  void permit_at_leader(const Account& account, GroupId range, PermitDone done);
  /// See LockQueue::take_turn(). `done` is called on the thread of the range's worker, and gets a
  /// permit for a state that has all earlier changes of the keys, and the id of the turn or 0.
  void take_turn(const Account& account, GroupId range, Selectors keys,
                 const Reservation& reservation, Callback<void(host::ReadPermit, uint64_t)> done);
  /// Any thread.
  void end_turn(GroupId range, uint64_t id) const;
  /// For a linearizable read that has had its permit, and has met a lock. Any thread.
  template <class T, class Fetch>
  void read_in_turn(const Account& account, GroupId range, Selectors keys, Effort effort,
                    Fetch fetch, Callback<void(Reply<T>)> done);
  Error at_leader(GroupId range, NodeId leader) const;

  /// `done` is called on the thread of the group's worker.
  void permit(const host::Patience& patience, GroupId group, const ReadOptions& options,
              PermitDone done);
  /// Like permit(), but fails if `is_closed(mark)` holds for the group's kv::RestoreMark.
  template <class IsClosed>
  void permit_open(const host::Patience& patience, GroupId group, const ReadOptions& options,
                   IsClosed is_closed, PermitDone done);
  void permit_recent(const host::Patience& patience, GroupId group, const ReadOptions& options,
                     PermitDone done);
  /// The state here has not reached the index yet: asks again when it has.
  void await_index(const host::Patience& patience, GroupId group, const ReadOptions& options,
                   const host::ReadPermit& permit, PermitDone done);
  /// Returns a callback that reads the state with a permit, or reports why there is none.
  /// `fetch(account, reader, tier)` returns a Result<T>. It is called again with kAny, perhaps
  /// several times, if the worker cannot read the data.
  template <class T, class Fetch>
  auto reading(Account account, GroupId group, const ReadOptions& options, Effort effort,
               Fetch fetch, Callback<void(Reply<T>)> done);
  template <class T, class Fetch>
  void read_on_pool(const Account& account, GroupId group,
                    std::shared_ptr<const kv::KvReader> reader, const Position& position,
                    Fetch fetch, Callback<void(Reply<T>)> done);
  template <class T>
  void answer(GroupId group, const Position& position, Result<T> value,
              Callback<void(Reply<T>)> done);
  // Runs on the thread of the group's worker; `done` is called on this one's.
  template <class T>
  void refuse_read(GroupId group, const ReadOptions& options, const host::ReadPermit& permit,
                   Callback<void(Reply<T>)> done);
  /// Any thread.
  Result<ReadAnswer> fetch_key(const Account& account, GroupId group, std::string_view key,
                               uint64_t snapshot, bool is_exact, const kv::KvReader& reader,
                               kv::ReadTier tier) const;
  /// Reports a read to the meter of this thread, and to the statistics of a range. Any thread.
  void count_read(GroupId group, std::string_view key, size_t bytes) const;
  /// Refuses a request for keys that the range has given away, after learning who has them now. Any
  /// thread; `done` is called on this one's.
  template <class T>
  void refuse_moved(GroupId range, const Position& position, Callback<void(Reply<T>)> done);
  /// Makes hints of the borders of the range and of its latest descendants here, at most `more` of
  /// them, and adds them to the text of `error`.
  void learn_borders(GroupId range, int more, Error error, Callback<void(Error)> done);
  /// `mode` is kLocal, unless the position is ahead of the replica here.
  void find_watch(const host::Patience& patience, host::ReadMode mode, GroupId group,
                  WatchRequest request, Task wake, WatchDone done);
  /// On the thread of the group's worker.
  void start_watch(const host::Patience& patience, host::ReadMode mode, GroupId group,
                   const host::ReadPermit& permit, WatchRequest request, Task wake, WatchDone done);
  /// The explicit groups of a node.
  struct NodeGroups {
    std::set<GroupId> all;
    std::set<GroupId> leaving;  ///< Those that the node is leaving.
  };
  using GroupsByNode = std::unordered_map<uint64_t, NodeGroups>;
  /// The groups of each node, according to `view`. Takes time only for changes since the last call.
  const GroupsByNode& groups_by_node(const std::shared_ptr<const registry::RegistryView>& view);

  /// Describes a group without a replica here. Asks its members who leads it.
  void describe_elsewhere(GroupId group, Callback<void(Reply<GroupInfo>)> done);
  /// The value of GroupInfo::state, once the leader is known.
  std::string_view state_of(const registry::RegistryView& view, const GroupInfo& info) const;
  GroupInfo describe(const registry::RegistryView& view, GroupId id) const;
  void add_status(const registry::RegistryView& view, const host::ReplicaStatus& status,
                  GroupInfo& info) const;

  const NodeServiceContext& context_;
  env::Executor& executor_;
  RegistryRanges ranges_;
  GroupFinder finder_{context_, executor_};
  NodeAdministration administration_{context_, executor_, finder_};
  /// The view on which groups_by_node_ is based.
  std::shared_ptr<const registry::RegistryView> indexed_view_ =
      std::make_shared<const registry::RegistryView>();
  GroupsByNode groups_by_node_;
  /// Until when the pages of these ranges expect to need a turn.
  std::map<GroupId, env::MonotonicTime> page_turns_;
};

}  // namespace multiraft::service
